package tests

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/client/quorum"
)

// wantFindings waits for an evaluation, and compares the codes that a node exports.
func wantFindings(c *brokertest.Separate, id int32, want ...string) {
	c.Helper()
	time.Sleep(70 * time.Second)
	metrics := c.Get(id, "/metrics")
	var got []string
	for _, match := range regexp.MustCompile(`(?m)^sluice_findings\{code="([^"]+)"`).FindAllStringSubmatch(metrics, -1) {
		got = append(got, match[1])
	}
	if evaluated := strings.Contains(metrics, "\nsluice_findings_evaluated_timestamp_seconds "); !evaluated || !slices.Equal(got, want) {
		c.Errorf("node %d (evaluated: %v) exports %v, want %v", id, evaluated, got, want)
	}
}

func TestFindings_Metric(t *testing.T) {
	t.Parallel()
	brokertest.RunLeastPrivilege(t, nil, func(c *brokertest.Separate) {
		wantFindings(c, 1)
		if strings.Contains(c.Get(2, "/metrics"), "\nsluice_findings") {
			t.Error("a second broker evaluates")
		}
		c.StopNode(3)
		c.Configs[3].Properties["default.replication.factor"] = "9"
		c.Configs[3].Properties["sluice.cap.replication.factor"] = "false"
		c.StartNodes(3)
		wantFindings(c, 1, "default-replication")
		c.StopNode(1)
		wantFindings(c, 2, "broker-fenced", "default-replication")
		c.StartNodes(1)
		wantFindings(c, 1, "default-replication")
		if strings.Contains(c.Get(2, "/metrics"), "\nsluice_findings") {
			t.Error("the previous broker in charge still exports its findings")
		}
	})
}

// authority issues certificates for all nodes of a brokertest.Separate.
type authority struct {
	t    *testing.T
	key  ed25519.PrivateKey
	root *x509.Certificate
}

func newAuthority(t *testing.T, trustStore string) *authority {
	a := &authority{t: t}
	_, a.key, _ = ed25519.GenerateKey(rand.Reader)
	a.root = &x509.Certificate{Subject: pkix.Name{CommonName: "ca"}, NotAfter: time.Now().AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true}
	a.write(trustStore, a.root, nil)
	return a
}

func (a *authority) issue(keyStore string, validFor time.Duration) {
	key, _ := x509.MarshalPKCS8PrivateKey(a.key)
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: "node"}, NotAfter: time.Now().Add(validFor), DNSNames: []string{"node0", "node1", "node2"}}
	a.write(keyStore, leaf, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
}

func (a *authority) write(path string, c *x509.Certificate, key []byte) {
	der, err := x509.CreateCertificate(rand.Reader, c, a.root, a.key.Public(), a.key)
	if err == nil {
		err = os.WriteFile(path, append(key, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...), 0o600)
	}
	if err != nil {
		a.t.Fatal(err)
	}
}

func TestFindings_CertificateOfAController(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewSeparate(t, brokertest.Controller, brokertest.Broker)
		trustStore, keyStore := filepath.Join(t.TempDir(), "ca.pem"), filepath.Join(t.TempDir(), "node.pem")
		ca := newAuthority(t, trustStore)
		ca.issue(keyStore, 100*time.Second)
		c.UseDisks()
		c.Configure(map[string]string{"listener.security.protocol.map": "BROKER:PLAINTEXT,CONTROLLER:SSL", "ssl.truststore.type": "PEM", "ssl.truststore.location": trustStore})
		c.Configs[0].Properties["ssl.keystore.type"], c.Configs[0].Properties["ssl.keystore.location"] = "PEM", keyStore
		c.Configs[0].Admin, c.Configs[1].Admin = "localhost:0", "localhost:0"
		c.StartNodes()
		canStop := func(id int32, options, want string) {
			t.Helper()
			if got := c.Get(id, "/can-stop?allow-unavoidable=true"+options); !strings.Contains(got, want) {
				t.Errorf("node %d: got %q, want %q", id, got, want)
			}
		}
		wantFindings(c, 1, "certificate-expires")
		if want := `sluice_certificate_expiry_timestamp_seconds{listener="CONTROLLER",store="key"}`; !strings.Contains(c.Get(0, "/metrics"), want) {
			t.Errorf("the controller lacks %s", want)
		}
		canStop(1, "", "node 1 can stop")

		wantFindings(c, 1, "voter-unreachable") // no new connection can ask it
		canStop(1, "", "voter 0 cannot be reached at node0:9093")
		canStop(1, "&skip-restart-check=true", "node 1 can stop")

		ca.issue(keyStore, 300*24*time.Hour)
		wantFindings(c, 1)
		canStop(0, "", "node 0 can stop")

		c.Must(os.WriteFile(keyStore, []byte("half a file"), 0o600))
		wantFindings(c, 1, "renewal-ignored", "restart-would-fail")
		canStop(0, "", "node 0 might not return: listener CONTROLLER: ssl.keystore.location")
		canStop(1, "", "node 1 can stop")

		ca.issue(keyStore, 300*24*time.Hour)
		c.Must(os.Remove(filepath.Join(c.Configs[1].Properties["log.dirs"], "meta.properties")))
		wantFindings(c, 1, "restart-would-fail")
		canStop(1, "", "has no readable meta.properties")
	})
}

// newDynamicQuorum starts three nodes with both roles, whose voters are in the metadata log.
func newDynamicQuorum(t *testing.T) *brokertest.Separate {
	c := brokertest.NewSeparate(t, brokertest.Combined, brokertest.Combined, brokertest.Combined)
	c.UseDisks()
	c.Configure(map[string]string{"controller.quorum.bootstrap.servers": "node0:9093,node1:9093,node2:9093"})
	var voters []string
	for id := range c.Configs {
		voters = append(voters, fmt.Sprintf("%d@node%[1]d:9093:ZGlyZWN0b3J5LW9mLW5%[1]dZQ", id))
	}
	for id := range c.Configs {
		delete(c.Configs[id].Properties, "controller.quorum.voters")
		c.Configs[id].Admin = "localhost:0"
		c.Must(broker.Format(c.Configs[id], broker.Formatting{ClusterID: brokertest.ClusterID, InitialControllers: strings.Join(voters, ",")}))
	}
	c.StartNodes()
	return c
}

func TestFindings_LostVoter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newDynamicQuorum(t)
		wantFindings(c, 0)
		c.StopNode(2)
		wantFindings(c, 0, "broker-fenced", "voter-down")

		c.Configs[2].Properties["log.dirs"] = t.TempDir()
		if _, err := broker.Format(c.Configs[2], broker.Formatting{ClusterID: brokertest.ClusterID, Standalone: true}); err == nil || !strings.Contains(err.Error(), "already has a quorum") {
			t.Fatalf("a second --standalone: %v", err)
		}
		c.Must(broker.Format(c.Configs[2], broker.Formatting{ClusterID: brokertest.ClusterID, NoInitialControllers: true}))
		c.StartNodes(2)
		wantFindings(c, 0, "voter-replaced")

		// Neither another cluster ID nor a node that asks no other is refused.
		c.StopNode(2)
		cl := c.Client(kgo.SeedBrokers(c.Nodes[0].Address()))
		q, err := quorum.Describe(t.Context(), cl)
		c.Must(err)
		c.Must(cl.Request(t.Context(), &kmsg.RemoveRaftVoterRequest{VoterID: 2, VoterDirectoryID: q.CurrentVoters[2].ReplicaDirectoryID}))
		c.Configs[2].Properties["log.dirs"] = t.TempDir()
		c.Must(broker.Format(c.Configs[2], broker.Formatting{ClusterID: "YW5vdGhlci1jbHVzdGVyMQ", Standalone: true}))
		c.Configs[2].Properties["log.dirs"] = t.TempDir()
		c.Configs[2].Properties["controller.quorum.bootstrap.servers"] = "node2:9093"
		c.Must(broker.Format(c.Configs[2], broker.Formatting{ClusterID: brokertest.ClusterID, Standalone: true}))
		c.Must(c.TryStartNodes(2)) // two clusters do not converge
		wantFindings(c, 0, "broker-fenced", "two-clusters")
	})
}

func TestVoter_NewAddress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newDynamicQuorum(t)
		restart := func(listens, advertises string) (stored uint16) {
			c.StopNode(2)
			time.Sleep(10 * time.Second) // so that another node leads
			c.Configs[2].Properties["listeners"] = "BROKER://node2:9092,CONTROLLER://" + listens
			c.Configs[2].Properties["advertised.listeners"] = "BROKER://node2:9092,CONTROLLER://" + advertises
			c.StartNodes(2)
			time.Sleep(10 * time.Second)
			q, err := quorum.Describe(t.Context(), c.Client(kgo.SeedBrokers(c.Nodes[0].Address())))
			c.Must(err)
			return q.Nodes[2].Listeners[0].Port
		}
		for _, wrong := range []string{"node2:1", "node0:9093"} {
			if port := restart("node2:9093", wrong); port != 9093 {
				t.Errorf("the quorum has stored port %d", port)
			}
			wantFindings(c, 0, "voter-unreachable")
			if got := c.Get(1, "/can-stop"); !strings.Contains(got, "voter 2 cannot be reached at "+wrong) {
				t.Errorf("can-stop: %s", got)
			}
		}
		if port := restart("node2:9094", "node2:9094"); port != 9094 {
			t.Errorf("the quorum has kept port %d", port)
		}
		wantFindings(c, 0)
	})
}

func TestFindings_Backups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewSeparate(t, brokertest.Combined, brokertest.Broker, brokertest.Broker)
		c.UseDisks()
		store := "file:///" + filepath.ToSlash(t.TempDir())
		for id := range c.Configs {
			c.Configs[id].Dev, c.Configs[id].AutoFormat, c.Configs[id].Admin, c.Configs[id].TieredStorage = false, true, "localhost:0", store
		}
		c.Configure(map[string]string{"default.replication.factor": "3"})
		c.StartNodes()
		admin := kadm.NewClient(c.Client(kgo.SeedBrokers(c.Nodes[0].Address())))
		create := func(topic, key, value string) {
			c.Must(admin.CreateTopic(t.Context(), 1, 3, map[string]*string{key: &value}, topic))
		}
		create("tiered", "remote.storage.enable", "true")
		create("compacted", "cleanup.policy", "compact")
		create("declined", "sluice.backup.enable", "false")
		wantFindings(c, 0, "voters-too-few")

		create("plain", "retention.ms", "-1")
		c.StopNode(2)
		c.Configs[2].TieredStorage = ""
		c.StartNodes(2)
		wantFindings(c, 0, "store-not-configured", "topics-not-backed-up", "voters-too-few")
	})
}
