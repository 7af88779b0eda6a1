package upgrade

import (
	"flag"
	"net"
	"net/http"
	"slices"
	"testing"

	"sluice/client/queue/lifecycletest"
	"sluice/compat-tests/sluicetest"
)

var queueSeeds = flag.Uint64("queue-seeds", 10, "rounds of TestQueueLifecycle for each release of the controller")

// Node 1 runs the current build and node 2 the release. Both are coordinators, leaders and SQS endpoints.
func TestQueueLifecycle(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.isTooOldAPeer) {
		for _, controller := range []release{r, current(t)} {
			t.Run(r.revision+"/controller "+controller.revision, func(t *testing.T) {
				t.Parallel()
				hosts := sluicetest.LoopbackHosts(t, 3)
				hosts[0].Roles, hosts[1].Roles, hosts[2].Roles = "broker", "broker", "controller"
				n := &nodes{Cluster: sluicetest.NewCluster(t, sluicetest.Layout{Hosts: hosts, Binary: r.binary, Properties: []string{
					"offsets.topic.num.partitions=4", "offsets.topic.replication.factor=2", "default.replication.factor=2", "min.insync.replicas=1",
					"share.coordinator.state.topic.num.partitions=4", "share.coordinator.state.topic.replication.factor=2",
				}})}
				n.Nodes[0].Binary, n.Nodes[2].Binary = sluicetest.Binary(t), controller.binary
				for i, host := range hosts[:2] {
					n.queues = append(n.queues, host.IP+sqsPort)
					n.Nodes[i].Args = append(n.Nodes[i].Args, "--sqs", n.queues[i])
				}
				n.Launch()
				n.WaitReady()
				cluster := lifecycletest.Cluster{
					NewClient: connect(t, n).newClient, Dial: new(net.Dialer).DialContext, HTTP: http.DefaultClient, SQS: n.queues,
				}
				for seed := range *queueSeeds {
					cluster.Run(t, seed)
				}
			})
		}
	}
}
