package addresses

import (
	"os"
	"path/filepath"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// Docker Desktop's proxy connects from outside the container's subnet. So does a routed client of a
// pod or of a container on the host's network, which must still get the address that it dialled.
func TestAddresses_FromAnotherSubnet(t *testing.T) {
	install(t, programs[0])
	for _, test := range []struct {
		name, kernel string
		env          []string
		address      string // dialled, and expected back
	}{
		{"Docker Desktop", "6.10.14-linuxkit", nil, "localhost:9092"},
		{"published port given", "6.1.0", []string{"SLUICE_PUBLISHED_PORT=29092"}, "localhost:29092"},
		{"routed", "6.1.0", nil, brokerIP + ":9092"},
		{"pod", "6.10.14-linuxkit", []string{"KUBERNETES_SERVICE_HOST=127.0.0.1", "SLUICE_PUBLISHED_PORT=29092"}, brokerIP + ":9092"},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newNetwork(t)
			n.publish(t, 9092, 9092)
			n.publish(t, 29092, 9092)
			n.host.Run(t, "nft add table ip proxy")
			n.host.Run(t, "nft add chain ip proxy out { type nat hook postrouting priority 50 ; }")
			n.host.Run(t, "nft add rule ip proxy out ip daddr "+brokerIP+" ip saddr != "+peerIP+" snat to 192.168.65.1")
			release := filepath.Join(t.TempDir(), "osrelease")
			if err := os.WriteFile(release, []byte(test.kernel), 0o644); err != nil {
				t.Fatal(err)
			}
			p := sluicetest.New(t)
			p.Under = append(n.broker.Exec(), "unshare", "--mount", "sh", "-c", `mount --bind "$0" /proc/sys/kernel/osrelease && exec "$@"`, release)
			p.Env, p.Args = append(test.env, "container=oci"), []string{"--listen", "0.0.0.0:9092", "--ephemeral", "--admin", "off"}
			p.Launch()
			if out, err := command(t, n.broker, nil, "", sluicetest.Binary(t), "wait", "--timeout", "30s"); err != nil {
				t.Fatalf("%v\n%s\n%s", err, out, p.Output())
			}
			roundtrip(t, programs[0], n.host, test.address, test.address)
			roundtrip(t, programs[0], n.peer, brokerIP+":9092", brokerIP+":9092")
		})
	}
}

// A tunnel such as `kubectl port-forward 19092:9092` arrives on the broker's loopback interface.
func TestAddresses_ForwardedPort(t *testing.T) {
	install(t, programs[0])
	n := newNetwork(t)
	n.broker.Run(t, "nft add table ip tunnel")
	n.broker.Run(t, "nft add chain ip tunnel out { type nat hook output priority 0 ; }")
	n.broker.Run(t, "nft add rule ip tunnel out tcp dport 19092 redirect to 9092")
	start(t, n, []string{"SLUICE_FORWARDED_PORT=19092"}, "--listen", "0.0.0.0:9092", "--ephemeral")
	roundtrip(t, programs[0], n.broker, "localhost:19092", "localhost:19092")
	roundtrip(t, programs[0], n.peer, brokerIP+":9092", brokerIP+":9092")
}
