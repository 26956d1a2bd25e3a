"""This client survives the loss of a member, a renewal of its certificate and a restore.

It keeps a leased key alive, or follows /app/config when given the argument watch. It uses etcd3 0.12 (Debian's
python3-etcd3). With gRPC 1.51, refresh_lease can ignore its timeout and hang when the last member that the client
trusts restarts with a new CA. The alarm ends that call.
"""
import logging
import signal
import sys
import time

import etcd3
import grpc
from etcd3 import etcdrpc

lease = 0


def connect() -> etcd3.Etcd3Client:
    return etcd3.client(
        "prod.etcd-prod.internal", 2379, timeout=2,
        ca_cert="ca.pem", cert_cert="app.pem", cert_key="app.key",
        grpc_options=[
            ("grpc.keepalive_time_ms", 7000),
            ("grpc.keepalive_timeout_ms", 2000),
            ("grpc.http2.max_pings_without_data", 0),
            ("grpc.lb_policy_name", "round_robin"),  # waits for no dead address
        ])


def write(etcd: etcd3.Etcd3Client) -> None:
    global lease
    while True:
        signal.alarm(5)
        if list(etcd.refresh_lease(lease))[0].TTL <= 0:
            lease = etcd.lease(30).id
        etcd.put("/app/alive/python", "yes", lease=lease)
        print("lease", lease, flush=True)
        time.sleep(0.25)


def watch(etcd: etcd3.Etcd3Client) -> None:
    now = etcd.get_response("/app/config")
    for kv in now.kvs:
        print(kv.value.decode(), flush=True)
    request = etcdrpc.WatchRequest(create_request={"key": b"/app/config", "start_revision": now.header.revision + 1})
    for response in etcdrpc.WatchStub(etcd.channel).Watch(iter([request]), metadata=[("hasleader", "true")]):
        if response.canceled:
            return
        for event in response.events:
            print(event.kv.value.decode(), flush=True)


def give_up(*_: object) -> None:
    raise TimeoutError


signal.signal(signal.SIGALRM, give_up)
while True:  # a new client reads the certificate and resolves the name again
    try:
        with connect() as client:
            (watch if "watch" in sys.argv else write)(client)
    except (etcd3.exceptions.Etcd3Exception, grpc.RpcError, TimeoutError) as error:
        signal.alarm(0)
        logging.warning("%r", error)
    time.sleep(0.25)
