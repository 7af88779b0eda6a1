// Package tiered tests tiered storage against a real S3 server, and compares it with Kafka's.
package tiered

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

const patience = 3 * time.Minute

// The special timestamps of ListOffsets.
const (
	latest        = -1
	earliest      = -2
	maxTimestamp  = -3
	earliestLocal = -4
	latestTiered  = -5
	pendingUpload = -6
)

// prompt makes a broker upload and delete without its usual delays.
var prompt = []string{
	"remote.log.manager.task.interval.ms=200", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=0",
	"rlmm.config.remote.log.metadata.topic.replication.factor=1", "rlmm.config.remote.log.metadata.topic.min.isr=1",
	"rlmm.config.remote.log.metadata.topic.num.partitions=2", "transaction.state.log.num.partitions=1",
}

// server is Sluice or Kafka.
type server interface {
	sluicetest.Broker
	PID() int
}

// session is a broker and a client of it.
type session struct {
	testing.TB
	server
	cl  *kgo.Client
	adm *kadm.Client
}

func connect(t testing.TB, to server) *session {
	s := &session{TB: t, server: to}
	s.cl = s.client()
	s.adm = kadm.NewClient(s.cl)
	return s
}

func startSluice(t testing.TB, url string, settings ...string) *session {
	args := []string{"--tiered-storage", url}
	for _, setting := range slices.Concat(prompt, settings) {
		args = append(args, "--set", setting)
	}
	return connect(t, sluicetest.Start(t, args...))
}

// kafkaPlugin returns the settings that give Kafka LocalTieredStorage, the plugin of its own tests.
func kafkaPlugin(t testing.TB) []string {
	_, jars, _ := strings.Cut(sluicetest.InstallJava(t, "java/pom.xml", "out/java"), ":")
	return []string{
		"remote.log.storage.system.enable=true", "remote.log.metadata.manager.listener.name=PLAINTEXT", "rsm.config.dir=" + t.TempDir(),
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"remote.log.storage.manager.class.path=" + jars,
	}
}

func startKafka(t testing.TB) *session {
	return connect(t, sluicetest.StartKafka(t, "../reference/kafka", slices.Concat(prompt, kafkaPlugin(t))...))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *session) client(options ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(s.Bootstrap()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100 * time.Millisecond),
	}, options...)...)
	must(s, err)
	s.Cleanup(cl.Close)
	return cl
}

func (s *session) restart() {
	s.Stop()
	s.Launch()
	s.WaitReady()
}

func configs(text string) map[string]*string {
	all := map[string]*string{}
	for setting := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(setting, "=")
		all[key] = &value
	}
	return all
}

// create makes a tiered topic that keeps everything, and only its active segments locally.
func (s *session) create(topic string, partitions int32, segmentBytes int) {
	s.Helper()
	settings := fmt.Sprint("remote.storage.enable=true retention.ms=-1 local.retention.bytes=1 internal.segment.bytes=", segmentBytes)
	_, err := s.adm.CreateTopic(s.Context(), partitions, 1, configs(settings), topic)
	must(s, err)
}

func (s *session) listOffset(topic string, partition int32, timestamp int64) (result kmsg.ListOffsetsResponseTopicPartition) {
	s.Helper()
	request := kmsg.ListOffsetsRequest{ReplicaID: -1, TimeoutMillis: 30_000, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: timestamp}},
	}}}
	sluicetest.Eventually(s, patience, func(ctx context.Context) error {
		response, err := request.RequestWith(ctx, s.cl)
		if err != nil {
			return err
		}
		result = response.Topics[0].Partitions[0]
		return kerr.ErrorForCode(result.ErrorCode)
	})
	return result
}

// awaitOffset waits until a special timestamp gives at least an offset.
func (s *session) awaitOffset(topic string, partition int32, timestamp, least int64) {
	s.Helper()
	sluicetest.Until(s, patience, fmt.Sprintf("offset %d of %s-%d for the timestamp %d", least, topic, partition, timestamp), func() bool {
		return s.listOffset(topic, partition, timestamp).Offset >= least
	})
}

// read passes the first n records of a topic to f.
func (s *session) read(topic string, n int, f func(*kgo.Record), options ...kgo.Opt) {
	s.Helper()
	cl := s.client(append(options, kgo.ConsumeTopics(topic))...)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	for n > 0 {
		fetches := cl.PollRecords(ctx, n)
		must(s, fetches.Err())
		fetches.EachRecord(f)
		n -= fetches.NumRecords()
	}
}
