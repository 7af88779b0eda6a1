package tests

// Several clusters on one bucket, with disks that an operator can copy.

import (
	"context"
	"maps"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket/backup"
	"sluice/addon/doctor/health"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/memnet"
)

const (
	oldID = "b2xkLWNsdXN0ZXItMDAwMQ"
	// offloading is a tiered topic that inherits its retention, and keeps no record on its disks.
	offloading = "remote.storage.enable: true, sluice.remote.upload.max.age.ms: 1000, local.retention.ms: 1000"
)

// site is a bucket on which clusters start.
type site struct {
	*testing.T
	bucket brokertest.Bucket
	nodes  int
}

func atSite(t *testing.T, nodes int, test func(*site)) {
	t.Parallel()
	bucket := brokertest.NewBucket(t)
	synctest.Test(t, func(t *testing.T) {
		test(&site{T: t, bucket: bucket, nodes: nodes})
	})
}

// machine describes the brokers of a cluster.
type machine struct {
	dir, id  string
	settings map[string]string
	drill    bool
	at       time.Time       // of a drill
	network  *memnet.Network // nil for one of its own
}

func (s *site) try(m machine) (*restoreWorld, error) {
	w := &restoreWorld{Cluster: &brokertest.Cluster{T: s.T}, bucket: s.bucket, adjust: func(c *broker.Config) {
		c.DataDir, c.ClusterID = m.dir, m.id
		c.Overrides["log.retention.check.interval.ms"] = "1000"
		c.Overrides["log.initial.task.delay.ms"] = "0"
		c.Overrides["remote.log.manager.task.retry.backoff.max.ms"] = "1000"
		maps.Copy(c.Overrides, m.settings)
		if m.network != nil {
			c.Network = m.network
		}
		if m.drill {
			c.Drill, c.DrillAt = c.TieredStorage, m.at
		}
	}}
	return w, w.start(s.nodes, m.settings["sluice.tiered.previous.owner"])
}

func (s *site) start(m machine) *restoreWorld {
	s.Helper()
	w, err := s.try(m)
	w.Must(err)
	return w
}

func successorOf(id string) machine {
	return machine{settings: map[string]string{"sluice.tiered.previous.owner": id}}
}

// copyOf copies the disks of a stopped cluster.
func (s *site) copyOf(m machine) machine {
	from := m.dir
	m.dir = s.TempDir()
	if err := os.CopyFS(m.dir, os.DirFS(from)); err != nil {
		s.Fatal(err)
	}
	return m
}

func (w *restoreWorld) halt() {
	w.Disconnect()
	w.Stop()
}

// write produces records that are a month old, so that the default retention would delete them.
func (w *restoreWorld) write(topic string, values ...string) {
	w.Helper()
	for _, value := range values {
		w.Must(w.Kafka.ProduceSync(w.Context(), &kgo.Record{Topic: topic, Value: []byte(value), Timestamp: time.Now().AddDate(0, -1, 0)}).FirstErr())
	}
}

// fill writes and lets the cluster upload.
func (w *restoreWorld) fill(topic string, values ...string) {
	w.Helper()
	w.produce(topic, 0, values...)
	w.settle()
}

func (w *restoreWorld) offset(topic string, list func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)) int64 {
	w.Helper()
	offsets, err := list(w.Admin, w.Context(), topic)
	w.Must(err)
	w.Must(offsets.Error())
	return offsets[topic][0].Offset
}

func (w *restoreWorld) localStart(topic string) int64 {
	return w.offset(topic, (*kadm.Client).ListLocalLogStartOffsets)
}

// health returns what doctor knows about the cluster's brokers.
func (w *restoreWorld) health() health.Cluster {
	w.Helper()
	c := health.Cluster{HasController: true}
	for _, node := range w.Nodes {
		b, err := health.ReadBroker(w.Context(), w.Kafka.Broker(int(node.NodeID())), node.NodeID(), health.Reading{Configs: true})
		w.Must(err)
		c.Brokers = append(c.Brokers, b)
	}
	return c
}

// findings returns the codes of doctor's findings about tiered storage.
func (w *restoreWorld) findings() string {
	var codes []string
	for _, f := range health.Check(w.health()) {
		if !strings.HasSuffix(f.Code, "replication") && !strings.Contains(f.Code, "cap") && !strings.HasSuffix(f.Code, "-refused") {
			codes = append(codes, f.Code)
		}
	}
	return strings.Join(codes, " ")
}

func (w *restoreWorld) fenced() bool {
	return w.health().Brokers[0].Configs["sluice.tiered.fenced"] != ""
}

// refusal returns the error with which a command ends.
func (w *restoreWorld) refusal(request backup.Request) string {
	w.Helper()
	report, last := w.ask(w.Context(), "admin", request, "")
	if report != nil {
		w.Fatalf("the command has succeeded: %+v", report)
	}
	return last
}

func (w *restoreWorld) deleteTopic(topic string) {
	w.Helper()
	w.Must(w.Admin.DeleteTopic(w.Context(), topic))
	w.Kafka.PurgeTopicsFromClient(topic)
}

func (w *restoreWorld) remove(pattern string) {
	w.Helper()
	synctest.Wait() // No broker sees a part of the loss; TestLostBucket_ObjectByObject covers that.
	paths := w.objects(pattern)
	if len(paths) == 0 {
		w.Fatalf("the bucket has no %s", pattern)
	}
	for _, path := range paths {
		w.Must(os.RemoveAll(path))
	}
}
