// Package addresses shows that clients reach a broker that nobody has told its address, in the network of a container engine: from the
// container's host through a published port, from another container, from inside, and from everywhere at once.
package addresses

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// program is a client that does a round trip with nothing but a bootstrap address, and prints "told HOST:PORT" for the broker.
type program struct {
	name, dir    string
	install, run []string
}

var programs = []program{
	{
		name: "librdkafka", dir: "kcat",
		install: []string{"sh", "-c", "command -v kcat >/dev/null || apt-get install -y -q kcat"},
		run:     []string{"./roundtrip.sh"},
	},
	{
		name: "kafkajs", dir: "kafkajs",
		install: []string{"sh", "-c", "[ -d node_modules/kafkajs ] || npm install --silent --no-audit --no-fund"},
		run:     []string{"node", "roundtrip.js"},
	},
	{
		name: "java", dir: "java",
		install: []string{"sh", "-c", "set -e; [ -f out/.done ] || { mvn -q -B dependency:copy-dependencies -DoutputDirectory=out; javac -nowarn -cp 'out/*' -d out Roundtrip.java; touch out/.done; }"},
		run:     []string{"java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-cp", "out:out/*", "Roundtrip"},
	},
}

// TestAddresses runs every client from every place against one broker, first one after the other and then all at once.
func TestAddresses(t *testing.T) {
	n := newNetwork(t)
	for _, p := range programs {
		install(t, p)
	}
	n.publish(t, 9092, 9092)
	n.publish(t, 29092, 9094)
	start(t, n, nil, "--listen", "0.0.0.0:9092", "--ephemeral")
	start(t, n, []string{"SLUICE_PUBLISHED_PORT=29092"}, "--listen", "0.0.0.0:9094", "--ephemeral")

	type way struct {
		name            string
		from            sluicetest.Namespace
		bootstrap, told string
	}
	ways := []way{
		{"from the host through a published port", n.host, "localhost:9092", "localhost:9092"},
		{"from the host through a port published under another number", n.host, "127.0.0.1:29092", "localhost:29092"},
		{"from another container", n.peer, brokerIP + ":9092", brokerIP + ":9092"},
		{"from another container, past the port of the host", n.peer, brokerIP + ":9094", brokerIP + ":9094"},
		{"from inside", n.broker, "localhost:9092", "localhost:9092"},
		{"from inside, past the port of the host", n.broker, "127.0.0.1:9094", "localhost:9094"},
	}
	for _, w := range ways {
		t.Run(w.name, func(t *testing.T) { roundtrip(t, programs[0], w.from, w.bootstrap, w.told) })
	}
	t.Run("all at once", func(t *testing.T) {
		var running sync.WaitGroup
		for _, w := range ways[:4] {
			for _, p := range programs {
				running.Go(func() { roundtrip(t, p, w.from, w.bootstrap, w.told) })
			}
		}
		running.Wait()
	})
}

// TestAddresses_ConfiguredOnesWin asks from everywhere for the address of a broker that has been told its own.
func TestAddresses_ConfiguredOnesWin(t *testing.T) {
	n := newNetwork(t)
	install(t, programs[0])
	n.publish(t, 9092, 9092)
	start(t, n, []string{"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://" + brokerIP + ":9092", "SLUICE_PUBLISHED_PORT=29092"}, "--listen", "0.0.0.0:9092", "--ephemeral")
	roundtrip(t, programs[0], n.host, "localhost:9092", brokerIP+":9092")
	roundtrip(t, programs[0], n.peer, brokerIP+":9092", brokerIP+":9092")
	roundtrip(t, programs[0], n.broker, "localhost:9092", brokerIP+":9092")
}

// TestAddresses_ServerName: clients that speak TLS are told the name by which they have asked for the broker, and on which port it serves them.
func TestAddresses_ServerName(t *testing.T) {
	const name = "broker.test" // what the certificate is for
	certificates, err := filepath.Abs("../../broker/security/ssl/testdata")
	if err != nil {
		t.Fatal(err)
	}
	n := newNetwork(t)
	for _, p := range programs {
		install(t, p)
	}
	n.publish(t, 9093, 9093)
	n.host.Resolve(t, name, "127.0.0.1")
	n.peer.Resolve(t, name, brokerIP)
	n.broker.Resolve(t, name, "127.0.0.1")
	start(t, n, nil, "--set", "listeners=SSL://0.0.0.0:9093,PLAINTEXT://0.0.0.0:9092", "--ephemeral",
		"--set", "ssl.keystore.type=PEM", "--set", "ssl.keystore.location="+filepath.Join(certificates, "broker.pem"))
	t.Setenv("CA", filepath.Join(certificates, "authority.pem"))
	for place, from := range map[string]sluicetest.Namespace{"host": n.host, "another container": n.peer, "inside": n.broker} {
		for _, p := range programs {
			t.Run(p.name+" from "+place, func(t *testing.T) { roundtrip(t, p, from, name+":9093", name+":9093") })
		}
	}
	t.Run("localhost", func(t *testing.T) { roundtrip(t, programs[0], n.broker, "localhost:9093", "localhost:9093") })
}

// start runs a broker in the network's container and returns when it is ready. The port at the end of the second argument is for plaintext.
func start(t *testing.T, n *network, env []string, args ...string) {
	t.Helper()
	p := sluicetest.New(t)
	p.Under, p.Env = n.broker.Exec(), append(env, "container=oci")
	p.Args = append(args, "--admin", "off")
	p.Launch()
	port := args[1][strings.LastIndex(args[1], ":")+1:]
	if out, err := command(t, n.broker, nil, "", sluicetest.Binary(t), "wait", "--timeout", "30s", "-b", "localhost:"+port); err != nil {
		t.Fatalf("the broker was not ready: %v\n%s\n%s", err, out, p.Output())
	}
}

func install(t *testing.T, p program) {
	t.Helper()
	sluicetest.Install(t, p.name, p.dir, p.install...)
}

// topics counts the topics of all round trips.
var topics struct {
	sync.Mutex
	made int
}

// roundtrip runs a client, which must be told that address and no other.
func roundtrip(t *testing.T, p program, from sluicetest.Namespace, bootstrap, told string) {
	topics.Lock()
	topics.made++
	name := fmt.Sprintf("roundtrip-%d", topics.made)
	topics.Unlock()
	began := time.Now()
	out, err := command(t, from, []string{"BOOTSTRAP=" + bootstrap, "TOPIC=" + name, "GROUP=" + name}, p.dir, p.run...)
	if lines := strings.Fields(out); err != nil || !slices.Equal(lines, []string{"told", told, "OK"}) {
		t.Errorf("%s at %s, in %s, should have been told %s, and done: %v after %v\n%s", p.name, bootstrap, from, told, err, time.Since(began).Round(time.Millisecond), out)
	}
}

// command runs a program in a network namespace, for four minutes at most, and returns what it printed.
func command(t *testing.T, from sluicetest.Namespace, env []string, dir string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	line := slices.Concat(from.Exec(), args)
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	var complaints strings.Builder // some clients say there what they have tried again
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, complaints.String())
	}
	return string(out), err
}
