package machine_test

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

var partitionCases = []testCase{
	{"leader is isolated", cutsLeader},
	{"follower sheds its clients", shedsClients},
	{"one is isolated from AWS", cutsFromAWS},
	{"unknown address connects", refusesStranger},
}

// cutsLeader checks that the others elect a leader and serve.
func cutsLeader(t *testing.T, c *cluster) {
	m := c.leader(t)
	client := c.client(t)
	partition(t, m, machine.FromAll)
	put(t, client, "during", "partition")
	heal(t, m)
}

// shedsClients checks that the sandbox of the unit lets the daemon reset connections.
func shedsClients(t *testing.T, c *cluster) {
	m := c.follower(t)
	partition(t, m, machine.FromPeers)
	defer heal(t, m)
	eventually(t, patience, m, "curl -s http://127.0.0.1:2381/status | grep '\"shed\": true\\|command_failing'")
	connection, err := net.Dial("tcp", m.Address+":2379") // only now: etcd itself closes one that stays without TLS
	if err == nil {
		defer connection.Close()
		connection.SetDeadline(time.Now().Add(time.Minute))
		_, err = connection.Read([]byte{0})
	}
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the connection is not reset: %v\n%s", err, sh(t, m, "journalctl --no-pager -u etcd-appliance | grep 'disconnect the clients'"))
	}
}

// cutsFromAWS checks that a member serves without the API and the metadata service.
func cutsFromAWS(t *testing.T, c *cluster) {
	m := c.follower(t)
	etcd := sh(t, m, "pgrep -o -x etcd")
	partition(t, m, machine.FromCloud)
	time.Sleep(10 * time.Second) // long enough for all requests of the daemon to fail
	sh(t, m, "cd /var/lib/etcd-appliance/tls && /opt/etcd/bin/etcdctl --cacert ca.pem --cert root.pem --key instance.key --endpoints https://"+m.Address+":2379 --dial-timeout 30s --command-timeout 30s endpoint health")
	if now := sh(t, m, "pgrep -o -x etcd"); now != etcd {
		t.Errorf("etcd was restarted")
	}
	heal(t, m)
}

// refusesStranger checks that the security group of the template allows clients to reach ports 2379 and 2383, and only members to reach 2380 and 2381.
func refusesStranger(t *testing.T, c *cluster) {
	m, other := c.follower(t), c.leader(t)
	sh(t, m, "ip address add 10.0.9.9/16 dev eth0")
	// Without TLS, because curl reports no connection time if the handshake fails.
	connects := func(from, port string) bool {
		const try = "curl --silent --output /dev/null --max-time 2 --write-out '%{time_connect}' "
		return sh(t, m, try+"--interface "+from+" http://"+other.Address+":"+port+" || true") != "0.000000"
	}
	for port, isForClients := range map[string]bool{"2379": true, "2380": false, "2381": false, "2383": true} {
		if !connects(m.Address, port) {
			t.Errorf("a member cannot connect to port %s", port)
		}
		if got := connects("10.0.9.9", port); got != isForClients {
			t.Errorf("another address connects to port %s: %t, want %t", port, got, isForClients)
		}
	}
	sh(t, m, "ip address delete 10.0.9.9/16 dev eth0")
}

func partition(t *testing.T, m *machine.Machine, side machine.Side) {
	t.Helper()
	if err := m.Partition(side); err != nil {
		t.Fatal(err)
	}
}

func heal(t *testing.T, m *machine.Machine) {
	t.Helper()
	if err := m.Heal(); err != nil {
		t.Fatal(err)
	}
}
