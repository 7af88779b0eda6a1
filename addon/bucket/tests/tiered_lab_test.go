package tests

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// tierLab is a Lab whose topic "t" has one tiered partition with tiny segments.
type tierLab struct {
	brokertest.Lab
	bucket  brokertest.Bucket
	adm     *kadm.Client
	cl      *kgo.Client
	written int
}

func tieredConfig(bucket brokertest.Bucket) broker.Config {
	return broker.Config{TieredStorage: bucket.URL(), Overrides: map[string]string{
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "2", "remote.log.manager.task.interval.ms": "200",
		"log.retention.check.interval.ms": "200", "log.initial.task.delay.ms": "0", "sluice.tiered.timeout.ms": "2000", "sluice.tiered.delete.grace.ms": "0",
	}}
}

func inTierLab(t *testing.T, nodes int, adjust func(*broker.Config), configs string, f func(l *tierLab)) {
	t.Parallel()
	bucket := brokertest.NewBucket(t)
	synctest.Test(t, func(t *testing.T) {
		c := tieredConfig(bucket)
		if adjust != nil {
			adjust(&c)
		}
		l := &tierLab{Lab: brokertest.StartLab(t, nodes, c), bucket: bucket}
		l.cl = l.Connect(kgo.ProducerLinger(0))
		l.adm = kadm.NewClient(l.cl)
		_, err := l.adm.CreateTopic(l.Ctx, 1, int16(nodes), settings("remote.storage.enable=true internal.segment.bytes=1000 local.retention.ms=1000 "+configs), "t")
		l.Must(err)
		f(l)
	})
}

func onDisk(t *testing.T) func(*broker.Config) {
	dir := t.TempDir()
	return func(c *broker.Config) { c.DataDir = dir }
}

func settings(text string) map[string]*string {
	configs := map[string]*string{}
	for setting := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(setting, "=")
		configs[key] = &value
	}
	return configs
}

func (l *tierLab) alter(text string) error {
	var changes []kadm.AlterConfig
	for key, value := range settings(text) {
		changes = append(changes, kadm.AlterConfig{Name: key, Value: value})
	}
	results, err := l.adm.AlterTopicConfigs(l.Ctx, changes, "t")
	l.Must(err)
	return results[0].Err
}

// write produces n batches of one record, whose values count up.
func (l *tierLab) write(n int) {
	for range n {
		l.Produce(l.cl, kgo.StringRecord(strconv.Itoa(l.written)))
		l.written++
	}
}

func (l *tierLab) wantValues(from int) {
	l.Helper()
	var want []string
	for i := from; i < l.written; i++ {
		want = append(want, strconv.Itoa(i))
	}
	l.Want("values", l.Values("t"), fmt.Sprint(want))
}

func (l *tierLab) offset(timestampMs int64) int64 {
	l.Helper()
	request := kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestampMs}},
	}}}
	var result kmsg.ListOffsetsResponseTopicPartition
	l.Eventually("a leader's response", func() bool { // after an election, some brokers name the old leader
		response, err := request.RequestWith(l.Ctx, l.cl)
		l.Must(err)
		result = response.Topics[0].Partitions[0]
		return !kerr.IsRetriable(kerr.ErrorForCode(result.ErrorCode))
	})
	l.Must(kerr.ErrorForCode(result.ErrorCode))
	return result.Offset
}

// awaitOffloaded waits until the leader has no local record.
func (l *tierLab) awaitOffloaded() {
	l.Helper()
	l.Eventually("the offload", func() bool { return l.offset(-4) == l.offset(-1) })
}

// fetch sends one Fetch that does not wait.
func (l *tierLab) fetch(offset int64) kmsg.FetchResponseTopicPartition {
	l.Helper()
	topics, err := l.adm.ListTopics(l.Ctx, "t")
	l.Must(err)
	request, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := request.RequestWith(l.Ctx, l.cl.Broker(int(topics["t"].Partitions[0].Leader)))
	l.Must(err)
	return response.Topics[0].Partitions[0]
}

// objects lists the files of segments in the bucket.
func (l *tierLab) objects(suffix string) []string {
	names, _ := fs.Glob(os.DirFS(l.bucket.Dir), "*/*/*"+suffix)
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, "sluice-") })
	for i := range names {
		names[i] = filepath.Join(l.bucket.Dir, names[i])
	}
	return names
}

func (l *tierLab) metric(series string) float64 {
	for line := range strings.Lines(l.Request("GET /metrics", "")) {
		if text, ok := strings.CutPrefix(line, series+" "); ok {
			value, _ := strconv.ParseFloat(strings.TrimSpace(text), 64)
			return value
		}
	}
	return -1
}

// idle lets several reviews and retention checks pass.
func (l *tierLab) idle() {
	until := time.Now().Add(3 * time.Second)
	l.Eventually("time", func() bool { return time.Now().After(until) })
}
