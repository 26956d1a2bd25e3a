// This client survives the loss of a member, a renewal of its certificate and a restore. It keeps
// a leased key alive, or follows /app/config when given the argument watch. It uses etcd3 1.1, and
// its dependencies @grpc/grpc-js and cockatiel.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { InterceptingCall } from "@grpc/grpc-js";
import { noop } from "cockatiel";
import { Etcd3 } from "etcd3";

const requireLeader = (options, call) => new InterceptingCall(call(options), {
  start(metadata, listener, next) {
    metadata.set("hasleader", "true");
    next(metadata, listener);
  },
});

const connect = () => new Etcd3({
  hosts: "https://prod.etcd-prod.internal:2379",
  credentials: { rootCertificate: readFileSync("ca.pem"), certChain: readFileSync("app.pem"), privateKey: readFileSync("app.key") },
  grpcOptions: { "grpc.keepalive_time_ms": 7000, "grpc.keepalive_timeout_ms": 2000, interceptors: [requireLeader] },
  defaultCallOptions: ({ method }) => (method === "watch" ? {} : { deadline: Date.now() + 2000 }),
  faultHandling: { global: noop, host: () => noop }, // a circuit breaker would take all members for one host
});

let lease = "0";

async function write(etcd) {
  for (; ; await sleep(250)) {
    const stream = await etcd.leaseClient.leaseKeepAlive();
    const [{ TTL }] = await once(stream.end({ ID: lease }), "data");
    if (TTL <= 0) lease = (await etcd.leaseClient.leaseGrant({ TTL: 30 })).ID;
    await etcd.put("/app/alive/node").value("yes").lease(lease);
    console.log("lease", lease);
  }
}

async function watch(etcd) {
  const now = await etcd.get("/app/config").exec();
  for (const kv of now.kvs) console.log(String(kv.value));
  const stream = await etcd.watchClient.watch();
  stream.write({ create_request: { key: Buffer.from("/app/config"), start_revision: String(BigInt(now.header.revision) + 1n) } });
  for await (const response of stream) {
    if (response.canceled) return stream.cancel();
    for (const event of response.events) console.log(String(event.kv.value));
  }
}

for (; ; await sleep(250)) { // a new client reads the certificate and resolves the name again
  const etcd = connect();
  await (process.argv.includes("watch") ? watch : write)(etcd).catch((error) => console.error(error.message));
  etcd.close();
}
