package tests

// One side of the model: its machines, its bucket, and the manual's procedure for each loss.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket"
	"sluice/addon/bucket/backup"
	"sluice/addon/mirror/mirroring"
	"sluice/addon/recovery"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/broker/manage"
	"sluice/broker/node/datadir"
	"sluice/protocol/uuid"
)

const metadataDir = "/metadata"

// A region is a cluster of three nodes with production defaults.
type region struct {
	*brokertest.Separate
	bucket brokertest.Bucket
	// restored means that the disks have been lost, so only the bucket has the early tiered records.
	restored bool
	delayMs  int32 // of each request of a mirror
}

// newRegions starts two on one network.
func newRegions(t *testing.T, primaryDelayMs int32) (primary, standby *region) {
	primary = newRegion(brokertest.NewOnDisks(t, brokertest.NewDisks(3), 3), primaryDelayMs)
	return primary, newRegion(primary.Neighbor(brokertest.NewDisks(3)), 0)
}

func newRegion(s *brokertest.Separate, delayMs int32) *region {
	r := &region{Separate: s, bucket: brokertest.NewBucket(s.T), delayMs: delayMs}
	r.Patience = 3 * time.Second
	var servers, voters []string
	for _, id := range r.IDs() {
		servers = append(servers, brokertest.ControllerAddress(id))
		voters = append(voters, fmt.Sprintf("%d@%s:%s", id, brokertest.ControllerAddress(id), uuid.UUID{0: 1, 15: byte(id)}))
	}
	r.Configure(map[string]string{
		"controller.quorum.bootstrap.servers": strings.Join(servers, ","), "metadata.log.dir": metadataDir,
		"sluice.controls.enable": "true", "auto.create.topics.enable": "false", "default.replication.factor": "3", "min.insync.replicas": "2",
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
		"replica.fetch.wait.max.ms": "2000", "controller.quorum.retry.backoff.ms": "200", "metadata.max.idle.interval.ms": "0",
		"sluice.tiered.storage": r.bucket.URL(), "sluice.tiered.state.interval.ms": "10000", "log.initial.task.delay.ms": "0",
		"sluice.log.remote.upload.max.age.ms": "10000", "remote.log.manager.task.interval.ms": "5000",
	})
	for i, c := range r.Configs {
		r.Configs[i].Dev = false
		delete(c.Properties, "controller.quorum.voters")
		loaded, _, err := config.Load(config.Sources{File: c.Properties})
		r.Must(err)
		r.Must(datadir.Format(r.Disks[i], loaded, datadir.Formatting{ClusterID: c.ClusterID, InitialControllers: strings.Join(voters, ",")}))
	}
	r.start(r.IDs()...)
	return r
}

func (r *region) start(ids ...int32) {
	r.StartNodes(ids...)
	r.disturb()
}

// disturb replaces the faults for a mirror's requests on every node.
func (r *region) disturb(faults ...broker.Fault) {
	if r.delayMs > 0 { // last, because only the first fault that matches applies
		faults = append(faults, broker.Fault{DelayMs: r.delayMs})
	}
	for _, node := range r.Nodes {
		node.Controls().ClearFaults()
		for _, f := range faults {
			f.ClientID = mirroring.ClientID
			r.Must(node.Controls().AddFault(f))
		}
	}
}

func (r *region) awaitReplicas() {
	r.Converge()
	r.Eventually("all replicas", func() bool {
		for topic := range r.Internals(r.IDs()[0]).Image().Topics() {
			for _, p := range topic.Partitions {
				if len(p.ISR) < len(p.Replicas) {
					return false
				}
			}
		}
		return true
	})
}

// A loss takes the data disks of some nodes or, with none, the bucket.
type loss struct {
	name     string
	nodes    int
	metadata bool // of those nodes too
}

var (
	dataDisks  = loss{"all data disks", 3, false}
	everything = loss{"everything", 3, true}
	losses     = []loss{{"a disk", 1, false}, {"a node", 1, true}, {"the quorum", 2, true}, dataDisks, everything, {"the bucket", 0, false}}
)

// suffer strikes the first of the nodes.
func (r *region) suffer(l loss, nodes []int32) {
	r.Crash(nodes[:l.nodes]...)
	for _, id := range nodes[:l.nodes] {
		r.Must(r.Disk(id).RemoveAll(brokertest.DataDir))
		if l.metadata {
			r.Must(r.Disk(id).RemoveAll(metadataDir))
		}
	}
	if l.nodes == 0 {
		r.Quiesce() // or a broker could write between the two steps
		r.Must(errors.Join(os.RemoveAll(r.bucket.Dir), os.Mkdir(r.bucket.Dir, 0o755)))
	}
	r.restored = r.restored || l.nodes == len(nodes)
}

// recoverFrom runs `sluice recover --apply` on each struck node, and then for the cluster. The loss of one
// node gets no consent.
func (r *region) recoverFrom(l loss, nodes []int32) {
	options := recovery.Options{Apply: true, AcceptLoss: l.nodes != 1, MaxWait: 2 * time.Minute}
	run := func(subject recovery.Subject) *recovery.Outcome {
		outcome, err := recovery.Run(r.Context(), subject, options)
		if err != nil {
			r.Fatalf("recover from the loss of %s: %v", l.name, err)
		}
		return outcome
	}
	struck := slices.Sorted(slices.Values(nodes[:l.nodes])) // only the first controller begins a new cluster
	if l.nodes == 2 {                                       // the survivor begins the new quorum
		struck = slices.Concat(nodes[2:], struck)
	}
	for _, id := range struck {
		r.Halt(id)
		node, err := manage.OpenNodeRecovery(r.Context(), r.ConfigOnMachine(id), manage.NodeRecoveryOptions{})
		r.Must(err)
		run(node)
		r.Launch(id)
		r.Settle(5 * time.Second)
	}
	r.start(struck...)
	cluster := &recovery.Cluster{
		Connect: func(context.Context) (*kgo.Client, error) { return r.Client(), nil }, Timeout: 10 * time.Second,
		Restore: func(ctx context.Context, request backup.Request) (*backup.Report, error) {
			return bucket.Restore(ctx, r.Internals(nodes[0]), request, func(string) {})
		},
	}
	outcome := run(cluster)
	if outcome.Status == recovery.NeedsConsent { // for a loss that the first plan could not know
		outcome = run(cluster)
	}
	if outcome.Status != recovery.Healthy {
		r.Fatalf("after the loss of %s the cluster is %s: %+v", l.name, outcome.Status, outcome.Plan)
	}
	r.awaitReplicas()
}
