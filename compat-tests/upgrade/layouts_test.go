package upgrade

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sluice/broker/brokertest/newwork"
	"sluice/compat-tests/sluicetest"
)

var settings = []string{
	"group.initial.rebalance.delay.ms=0",
	"log.cleaner.backoff.ms=100",
	"log.flush.start.offset.checkpoint.interval.ms=100",
	"offsets.topic.num.partitions=3",
	"transaction.state.log.num.partitions=3",
	// Makes recovery read a metadata snapshot as well as the log.
	"metadata.log.max.record.bytes.between.snapshots=2048",
}

// laterSettings are for the features that the first release lacks. The nodes and the test's own
// clients use the plaintext listeners, as super users.
var laterSettings = []string{
	"share.coordinator.state.topic.num.partitions=3",
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"super.users=User:ANONYMOUS",
	"sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512",
	"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
	"connection.failed.authentication.delay.ms=0",
}

// serviceSettings are for tiered storage, the schema registry and the SQS endpoint.
var serviceSettings = []string{
	"sluice.schema.registry.listener.name=PLAINTEXT",
	"sluice.sqs.listener.name=PLAINTEXT",
	"sluice.admin.listener.name=PLAINTEXT", // for a restore
	"rlmm.config.remote.log.metadata.topic.num.partitions=2",
	"remote.log.manager.task.interval.ms=200",
	"sluice.tiered.state.interval.ms=1000",
	"log.retention.check.interval.ms=200",
	"log.initial.task.delay.ms=0",
}

// These ports are free because each node of a cluster has an address of its own.
const loginPort, registryPort, sqsPort = ":23094", ":23095", ":23096"

// nodes are the processes of one test.
type nodes struct {
	*sluicetest.Cluster
	// logins are the addresses of the SASL listeners. A cluster without them has no authorizer either.
	logins []string
	// The rest is empty for a release that lacks the services.
	bucket             string   // its URL
	registries, queues []string // the addresses of each node's schema registry and SQS endpoint
}

// addServices must be called for the nodes in their order.
func (n *nodes) addServices(node *sluicetest.Process, registry, sqs string) {
	node.Args = slices.Concat(node.Args, setFlags(serviceSettings...), []string{"--tiered-storage", n.bucket, "--schema-registry", registry, "--sqs", sqs})
	n.registries = append(n.registries, registry)
	n.queues = append(n.queues, sqs)
}

// forWork describes the nodes to the audit of new work, which begins on a release.
func (n *nodes) forWork(r release) newwork.Cluster {
	target := sluicetest.Reach(n.Bootstrap()...)
	target.ClassicOnly = r.first()
	if len(n.queues) > 0 {
		target.SQS = n.queues[0]
		target.HTTP = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	}
	return target
}

func newBucket(t *testing.T) string { return "file://" + t.TempDir() }

func (n *nodes) bucketDir() string { return strings.TrimPrefix(n.bucket, "file://") }

func setFlags(settings ...string) []string {
	var flags []string
	for _, setting := range settings {
		flags = append(flags, "--set", setting)
	}
	return flags
}

func oneNode(t *testing.T, r release) *nodes { return oneNodeOn(t, r, newBucket(t)) }

func oneNodeOn(t *testing.T, r release, bucket string) *nodes {
	node := sluicetest.New(t)
	node.Binary = r.binary
	n := &nodes{Cluster: &sluicetest.Cluster{Nodes: []*sluicetest.Process{node}}}
	if r.first() {
		node.Args = append(node.Args, setFlags(settings...)...)
		return n
	}
	n.logins = []string{sluicetest.FreeAddress(t)}
	listeners := fmt.Sprintf("listeners=PLAINTEXT://%s,LOGIN://%s", node.Address, n.logins[0])
	node.Args = slices.Concat([]string{"--admin", node.Admin, "--data", node.DataDir},
		setFlags(settings...), setFlags(laterSettings...), setFlags(listeners))
	if !r.lacksServices() {
		n.bucket = bucket
		n.addServices(node, sluicetest.FreeAddress(t), sluicetest.FreeAddress(t))
	}
	return n
}

func threeNodes(dynamic bool) func(*testing.T, release) *nodes {
	return func(t *testing.T, r release) *nodes {
		hosts, bucket := sluicetest.LoopbackHosts(t, 3), newBucket(t) // it must outlast the nodes
		n := &nodes{Cluster: sluicetest.NewCluster(t, sluicetest.Layout{
			Hosts: hosts, Properties: settings, Dynamic: dynamic, Binary: r.binary,
		})}
		if r.first() {
			return n
		}
		for i, host := range hosts {
			login := host.IP + loginPort
			listeners := fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s,LOGIN://%s", host.Broker(), host.Controller(), login)
			n.Nodes[i].Args = slices.Concat(n.Nodes[i].Args, setFlags(laterSettings...), setFlags(listeners))
			n.logins = append(n.logins, login)
			if !r.lacksServices() {
				n.bucket = bucket
				n.addServices(n.Nodes[i], host.IP+registryPort, host.IP+sqsPort)
			}
		}
		return n
	}
}

// upgrade ends the release with a signal, and starts the current build on its data.
func (n *nodes) upgrade(t *testing.T, signal os.Signal) {
	t.Helper()
	for _, node := range n.Nodes {
		node.Signal(signal)
	}
	for _, node := range n.Nodes {
		if code := node.WaitEnd(timeout); signal == syscall.SIGTERM && code != 0 {
			t.Fatalf("the release exited with status %d", code)
		}
		node.Binary = sluicetest.Binary(t)
	}
	n.Launch()
	n.WaitReady()
}
