package restore_test

// Several clusters on one bucket, with disks that an operator can copy.

import (
	"context"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
	"sluice/broker/config"
	"sluice/internal/bucket/backup"
	"sluice/internal/client/health"
)

const (
	oldID = "b2xkLWNsdXN0ZXItMDAwMQ"
	// offloading is a tiered topic that inherits its retention, and keeps no record on its disks.
	offloading = "remote.storage.enable: true, sluice.remote.upload.max.age.ms: 1000, local.retention.ms: 1000"
)

// site is a bucket and the clusters that have been started on it.
type site struct {
	*testing.T
	bucket   string
	nodes    int
	clusters []*world
}

func atSite(t *testing.T, nodes int, test func(*site)) {
	t.Parallel()
	bucket := filepath.Join(t.TempDir(), "bucket")
	synctest.Test(t, func(t *testing.T) {
		s := &site{T: t, bucket: bucket, nodes: nodes}
		defer func() {
			for _, w := range s.clusters {
				w.halt()
			}
		}()
		test(s)
	})
}

// machine describes the brokers of a cluster.
type machine struct {
	dir, id  string
	settings map[string]string
	drill    bool
}

func (s *site) try(m machine) (*world, error) {
	w := &world{T: s.T, bucket: s.bucket, adjust: func(c *broker.Config) {
		c.Ephemeral, c.DataDir, c.ClusterID = m.dir == "", m.dir, m.id
		c.Overrides["log.retention.check.interval.ms"] = "1000"
		c.Overrides["log.initial.task.delay.ms"] = "0"
		c.Overrides["remote.log.manager.task.retry.backoff.max.ms"] = "1000"
		maps.Copy(c.Overrides, m.settings)
		if m.drill {
			c.Drill = c.TieredStorage
		}
	}}
	err := w.start(s.nodes, m.settings["sluice.tiered.previous.owner"])
	if err == nil {
		s.clusters = append(s.clusters, w)
	}
	return w, err
}

func (s *site) start(m machine) *world {
	s.Helper()
	w, err := s.try(m)
	w.must(err)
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

// contents returns every object of the bucket.
func (s *site) contents() map[string]string {
	objects := map[string]string{}
	_ = filepath.WalkDir(s.bucket, func(path string, _ fs.DirEntry, _ error) error {
		if content, err := os.ReadFile(path); err == nil {
			objects[path] = string(content)
		}
		return nil
	})
	return objects
}

func (w *world) halt() {
	w.kafka.Close()
	w.must(w.cluster.Stop(context.Background()))
}

// write produces records that are a month old, so that the default retention would delete them.
func (w *world) write(topic string, values ...string) {
	w.Helper()
	for _, value := range values {
		w.must(w.kafka.ProduceSync(w.Context(), &kgo.Record{Topic: topic, Value: []byte(value), Timestamp: time.Now().AddDate(0, -1, 0)}).FirstErr())
	}
}

// fill writes and lets the cluster upload.
func (w *world) fill(topic string, values ...string) {
	w.Helper()
	w.produce(topic, 0, values...)
	w.settle()
}

func (w *world) offset(topic string, list func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)) int64 {
	w.Helper()
	offsets, err := list(w.admin, w.Context(), topic)
	w.must(err)
	w.must(offsets.Error())
	return offsets[topic][0].Offset
}

func (w *world) localStart(topic string) int64 {
	return w.offset(topic, (*kadm.Client).ListLocalLogStartOffsets)
}

// health returns what doctor knows about the cluster's brokers.
func (w *world) health() health.Cluster {
	w.Helper()
	c := health.Cluster{HasController: true}
	for _, node := range w.cluster.Nodes() {
		b, err := health.ReadBroker(w.Context(), w.kafka.Broker(int(node.NodeID())), node.NodeID(), health.Reading{Configs: true})
		w.must(err)
		c.Brokers = append(c.Brokers, b)
	}
	return c
}

// findings returns the codes of doctor's findings about tiered storage.
func (w *world) findings() string {
	var codes []string
	for _, f := range health.Check(w.health()) {
		if !strings.HasSuffix(f.Code, "replication") && !strings.Contains(f.Code, "cap") {
			codes = append(codes, f.Code)
		}
	}
	return strings.Join(codes, " ")
}

func (w *world) fenced() bool { return w.health().Brokers[0].Configs[config.TieredFencedKey] != "" }

// refusal returns the error with which a command ends.
func (w *world) refusal(request backup.Request) string {
	w.Helper()
	report, last := w.ask(w.Context(), "admin", request, "")
	if report != nil {
		w.Fatalf("the command has succeeded: %+v", report)
	}
	return last
}

func (w *world) deleteTopic(topic string) {
	w.Helper()
	w.must(w.admin.DeleteTopic(w.Context(), topic))
	w.kafka.PurgeTopicsFromClient(topic)
}

func (w *world) remove(pattern string) {
	w.Helper()
	paths := w.objects(pattern)
	if len(paths) == 0 {
		w.Fatalf("the bucket has no %s", pattern)
	}
	for _, path := range paths {
		w.must(os.RemoveAll(path))
	}
}
