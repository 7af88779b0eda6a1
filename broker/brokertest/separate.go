package brokertest

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"sluice/broker/assembly"
	"sluice/broker/assembly/broker"
	"sluice/broker/config"
	"sluice/broker/memnet"
	"sluice/broker/security/ssl"
	"sluice/broker/testhook/links"
	"sluice/storage/vfs"
)

// The values of process.roles.
const (
	Broker     = "broker"
	Controller = "controller"
	Combined   = "broker,controller"
)

// ClusterID is the id of every Separate cluster but a Neighbor.
const ClusterID = "c2hvcC1jbHVzdGVyLTAwMQ"

// Separate is a cluster whose nodes share only a network, as processes do, and so have no common
// Controls. Node i has the listeners BROKER on nodei:9092 and CONTROLLER on nodei:9093.
//
// Its methods take node ids, and only the test's goroutine may call them. Its slices are in order of
// id, and an entry of Nodes is nil until the node has started and after a method has stopped it.
type Separate struct {
	*Cluster

	// A change to these applies at a node's next start.
	Configs []broker.Config
	Disks   []*vfs.Mem                           // nil unless NewOnDisks has made the cluster
	Mount   func(id int32, disk *vfs.Mem) vfs.FS // wraps an entry of Disks; may be nil
	Route   func(ssl.Dialer) ssl.Dialer          // wraps a node's dialer for other nodes; may be nil

	// Patience is how long Halt and Crash let each node try to hand over its leadership.
	Patience time.Duration

	firstID  int32
	runs     []run
	links    *links.Network
	firewall *firewall // nil before UseFirewall
}

// NewSeparate configures a node for each role, in memory. It starts none. The ids begin at 0, so each
// is also the node's index.
func NewSeparate(t *testing.T, roles ...string) *Separate {
	s := newSeparate(t, 0, roles, new(memnet.Network), links.New(links.ByHost))
	s.Configure(cheapDefaults)
	return s
}

func newSeparate(t *testing.T, firstID int32, roles []string, network *memnet.Network, routes *links.Network) *Separate {
	s := &Separate{
		Cluster: newCluster(t, network), firstID: firstID, runs: make([]run, len(roles)), links: routes,
	}
	s.Nodes = make([]*broker.Broker, len(roles))
	log := s.observe()
	var voters []string
	for i, id := range s.IDs() {
		if roles[i] != Broker {
			voters = append(voters, fmt.Sprintf("%d@%s", id, ControllerAddress(id)))
		}
	}
	for i, id := range s.IDs() {
		s.links.Listening(id, BrokerAddress(id))
		listeners := strings.NewReplacer(Broker, "BROKER://"+BrokerAddress(id), Controller, "CONTROLLER://"+ControllerAddress(id))
		s.Configs = append(s.Configs, broker.Config{
			Dev: true, Ephemeral: true, ClusterID: ClusterID, Network: s.Network, Log: log.With(zap.Int32("node", id)),
			Properties: map[string]string{
				"node.id": fmt.Sprint(id), "process.roles": roles[i], "controller.quorum.voters": strings.Join(voters, ","),
				"listeners": listeners.Replace(roles[i]), "listener.security.protocol.map": "BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT",
				"inter.broker.listener.name": "BROKER", "controller.listener.names": "CONTROLLER",
			},
		})
	}
	s.ClientOptions = []kgo.Opt{kgo.Dialer(s.links.Dialer(noNode, s.Network.DialContext))}
	s.stop = s.haltAll
	s.connected = s.connectedNodes
	t.Cleanup(s.Stop)
	return s
}

func hostOf(id int32) string { return fmt.Sprint("node", id) }

// BrokerAddress is the HOST:PORT of the listener BROKER of a Separate cluster's node.
func BrokerAddress(id int32) string { return hostOf(id) + ":9092" }

// ControllerAddress is the HOST:PORT of the listener CONTROLLER of a Separate cluster's node.
func ControllerAddress(id int32) string { return hostOf(id) + ":9093" }

// IDs returns the ids of all nodes, in order.
func (s *Separate) IDs() (ids []int32) {
	for i := range s.runs {
		ids = append(ids, s.firstID+int32(i))
	}
	return ids
}

func (s *Separate) index(id int32) int { return int(id - s.firstID) }

// Node returns a node's entry of Nodes.
func (s *Separate) Node(id int32) *broker.Broker { return s.Nodes[s.index(id)] }

// Config returns a node's entry of Configs.
func (s *Separate) Config(id int32) broker.Config { return s.Configs[s.index(id)] }

// Disk returns a node's entry of Disks, once the nodes are idle.
func (s *Separate) Disk(id int32) *vfs.Mem {
	s.Quiesce()
	return s.Disks[s.index(id)]
}

// Internals returns the parts of a running node, for what no client can see.
func (s *Separate) Internals(id int32) *assembly.Node { return s.runs[s.index(id)].internals }

// ClientOf is Client with one running node as its only seed.
func (s *Separate) ClientOf(seed int32, options ...kgo.Opt) *kgo.Client {
	s.Helper()
	return s.Client(append(options, kgo.SeedBrokers(s.Node(seed).Address()))...)
}

// Get returns the body of a route on a node's admin port. It logs in as the super user of Secure.
func (s *Separate) Get(id int32, path string) string {
	s.Helper()
	request, err := http.NewRequestWithContext(s.Context(), http.MethodGet, "http://"+s.Node(id).AdminAddress()+path, nil)
	s.Must(err)
	request.SetBasicAuth("admin", "secret")
	response, err := s.HTTP().Transport.RoundTrip(request)
	s.Must(err)
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	s.Must(err)
	return string(body)
}

// Configure sets properties of every node.
func (s *Separate) Configure(properties map[string]string) {
	for _, c := range s.Configs {
		maps.Copy(c.Properties, properties)
	}
}

// UseDisks gives every node a directory, so that it keeps its data when it stops.
func (s *Separate) UseDisks() {
	for id := range s.Configs {
		s.Configs[id].Ephemeral = false
		s.Configs[id].Properties["log.dirs"] = filepath.ToSlash(filepath.Join(s.TempDir(), "data"))
	}
	s.Cleanup(s.Stop) // again, so that it precedes the removal of the directories
}

// StartEmpty starts a stopped node of UseDisks with an empty directory.
func (s *Separate) StartEmpty(id int32) {
	s.Helper()
	s.Config(id).Properties["log.dirs"] = s.TempDir()
	s.StartNodes(id)
}

// Secure enables ACLs, and SASL PLAIN on both listeners. There are the super user admin, as which
// Client logs in, and the given users. Nodes log in as nodeUser. Every password is "secret".
func (s *Separate) Secure(nodeUser string, users ...string) {
	var accounts []string
	for _, name := range slices.Compact(append([]string{"admin", nodeUser}, users...)) {
		s.users = append(s.users, broker.User{Name: name, Password: "secret"})
		accounts = append(accounts, fmt.Sprintf(`user_%s="secret"`, name))
	}
	jaas := fmt.Sprintf(`org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password="secret" %s;`, nodeUser, strings.Join(accounts, " "))
	s.Configure(map[string]string{
		"listener.security.protocol.map": "BROKER:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
		"sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
		"listener.name.broker.plain.sasl.jaas.config": jaas, "listener.name.controller.plain.sasl.jaas.config": jaas,
		"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:admin",
	})
}
