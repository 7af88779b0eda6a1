package broker_test

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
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
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/broker"
	"sluice/broker/config"
	"sluice/internal/addon/doctor/health"
	"sluice/internal/brokertest"
)

// tierLab is a lab whose topic "t" has one tiered partition with tiny segments.
type tierLab struct {
	lab
	bucket  string
	adm     *kadm.Client
	cl      *kgo.Client
	written int
}

func tieredConfig(bucket string) broker.Config {
	return broker.Config{TieredStorage: "file:///" + strings.TrimPrefix(filepath.ToSlash(bucket), "/"), Overrides: map[string]string{
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "2", "remote.log.manager.task.interval.ms": "200",
		"log.retention.check.interval.ms": "200", "log.initial.task.delay.ms": "0", "sluice.tiered.timeout.ms": "2000", "sluice.tiered.delete.grace.ms": "0",
	}}
}

func inTierLab(t *testing.T, nodes int, adjust func(*broker.Config), configs string, f func(l *tierLab)) {
	t.Parallel()
	bucket := filepath.Join(t.TempDir(), "bucket")
	synctest.Test(t, func(t *testing.T) {
		c := tieredConfig(bucket)
		if adjust != nil {
			adjust(&c)
		}
		l := &tierLab{lab: startLab(t, nodes, c), bucket: bucket}
		l.cl = l.client(kgo.ProducerLinger(0))
		l.adm = kadm.NewClient(l.cl)
		_, err := l.adm.CreateTopic(l.ctx, 1, int16(nodes), settings("remote.storage.enable=true internal.segment.bytes=1000 local.retention.ms=1000 "+configs), "t")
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
	results, err := l.adm.AlterTopicConfigs(l.ctx, changes, "t")
	l.Must(err)
	return results[0].Err
}

// write produces n batches of one record, whose values count up.
func (l *tierLab) write(n int) {
	for range n {
		l.send(l.cl, kgo.StringRecord(strconv.Itoa(l.written)))
		l.written++
	}
}

func (l *tierLab) wantValues(from int) {
	l.Helper()
	var want []string
	for i := from; i < l.written; i++ {
		want = append(want, strconv.Itoa(i))
	}
	l.want("values", l.values("t"), fmt.Sprint(want))
}

func (l *tierLab) offset(timestampMs int64) int64 {
	l.Helper()
	request := kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestampMs}},
	}}}
	var result kmsg.ListOffsetsResponseTopicPartition
	l.Eventually("a leader's response", func() bool { // after an election, some brokers name the old leader
		response, err := request.RequestWith(l.ctx, l.cl)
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
	topics, err := l.adm.ListTopics(l.ctx, "t")
	l.Must(err)
	request, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := request.RequestWith(l.ctx, l.cl.Broker(int(topics["t"].Partitions[0].Leader)))
	l.Must(err)
	return response.Topics[0].Partitions[0]
}

// objects lists the files of segments in the bucket.
func (l *tierLab) objects(suffix string) []string {
	names, _ := fs.Glob(os.DirFS(l.bucket), "*/*/*"+suffix)
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, "sluice-") })
	for i := range names {
		names[i] = filepath.Join(l.bucket, names[i])
	}
	return names
}

func (l *tierLab) metric(series string) float64 {
	for line := range strings.Lines(l.http("GET /metrics", "")) {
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

func TestTiered_ReadsAcrossTheBoundaryAndARestart(t *testing.T) {
	inTierLab(t, 1, onDisk(t), "", func(l *tierLab) {
		l.want("offsets -5 and -6 of an empty log", []int64{l.offset(-5), l.offset(-6)}, "[-1 -1]")
		began := time.Now()
		for i := range 60 {
			at := began.Add(time.Duration(i%50-60) * time.Millisecond)
			l.send(l.cl, &kgo.Record{Value: []byte(strconv.Itoa(i)), Timestamp: at})
			l.written++
		}
		l.awaitOffloaded()
		l.Must(l.alter("local.retention.ms=3600000"))
		for _, pending := range []string{"-1", "60"} {
			l.want("offsets -2, -4, -5 and -6", []int64{l.offset(-2), l.offset(-4), l.offset(-5), l.offset(-6)}, "[0 60 59 "+pending+"]")
			l.want("offsets by time", []int64{l.offset(0), l.offset(began.UnixMilli() - 23), l.offset(-3), l.offset(began.UnixMilli() + 1e6)}, "[0 37 49 -1]")
			if p := l.fetch(41); p.ErrorCode != 0 || len(p.RecordBatches) == 0 || p.LogStartOffset != 0 {
				l.Fatalf("a fetch without a wait: %+v", p)
			}
			l.send(l.cl, &kgo.Record{Value: []byte(strconv.Itoa(l.written)), Timestamp: began.Add(-time.Second)})
			l.written++
			l.wantValues(0)
			l.Must(errors.Join(l.Controls.StopNode(l.ctx, 1), l.Controls.StartNode(l.ctx, 1)))
			l.Eventually("the catalog", func() bool { return l.offset(-5) >= 0 })
		}
	})
}

func TestTiered_OldClientsReadRemoteRecords(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		l.write(30)
		l.awaitOffloaded()
		cl := l.client(kgo.ConsumeTopics("t"), kgo.MaxVersions(kversion.V0_10_0()))
		for next := 0; next < l.written; {
			fetches := cl.PollFetches(l.ctx)
			l.Must(fetches.Err())
			for r := range fetches.RecordsAll() {
				l.want("value", string(r.Value), strconv.Itoa(next))
				next++
			}
		}
	})
}

func TestTiered_ReadCommittedSkipsAbortsInLaterSegments(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		var want []string
		long, short := l.client(kgo.TransactionalID("long")), l.client(kgo.TransactionalID("short"))
		for round := range 3 {
			if round == 2 { // the last marker stays local, and the records before it do not
				l.awaitOffloaded()
				l.Must(l.alter("local.retention.ms=3600000 local.retention.bytes=200"))
			}
			l.Must(long.BeginTransaction())
			l.send(long, kgo.StringRecord("aborted"))
			for i := range 20 {
				value := fmt.Sprint(round, "-", i)
				l.Must(short.BeginTransaction())
				l.send(short, kgo.StringRecord(value))
				l.Must(short.EndTransaction(l.ctx, i%3 > 0))
				if i%3 > 0 {
					want = append(want, value)
				}
			}
			l.idle()
			if round == 0 {
				l.want("the last tiered offset behind an open transaction", l.offset(-5), "-1")
			}
			l.Must(long.EndTransaction(l.ctx, kgo.TryAbort))
		}
		l.idle()
		if local, end := l.offset(-4), l.offset(-1); local < end-30 || local == end {
			l.Fatalf("local offsets %d to %d", local, end)
		}
		cl := l.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxPartitionBytes(200))
		var got []string
		for len(got) < len(want) && l.ctx.Err() == nil {
			cl.PollFetches(l.ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
		}
		l.want("committed values", got, fmt.Sprint(want))
	})
}

func TestTiered_RetentionAndDeletion(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		l.write(100)
		l.awaitOffloaded()
		segments := len(l.objects(".log"))

		_, err := l.adm.DeleteRecords(l.ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 20}}})
		l.Must(err)
		l.Eventually("the deletion of the first segment", func() bool { return len(l.objects("")) == 3*(segments-1) })
		l.wantValues(20)
		l.want("a fetch below the log start", kerr.ErrorForCode(l.fetch(19).ErrorCode), kerr.OffsetOutOfRange.Error())

		l.Must(l.alter("retention.bytes=2500"))
		l.idle()
		if bytes := l.metric(`sluice_tiered_remote_bytes{partition="0",topic="t"}`); bytes < 2500 || bytes > 3500 {
			l.Fatalf("%v remote bytes", bytes)
		}
		l.wantValues(int(l.offset(-2)))

		l.Must(l.Controls.AdvanceClock(l.ctx, 8*24*time.Hour))
		l.want("after retention.ms", fmt.Sprint(l.offset(-2), l.objects("")), "100 []")

		l.write(30)
		l.awaitOffloaded()
		_, err = l.adm.DeleteTopic(l.ctx, "t")
		l.Must(err)
		l.Eventually("an empty bucket", func() bool { return len(l.objects("")) == 0 })
	})
}

func TestTiered_TurningItOff(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		l.write(30)
		l.awaitOffloaded()
		for _, invalid := range []string{"remote.storage.enable=false", "cleanup.policy=compact", "retention.ms=10", "remote.log.copy.disable=true", "remote.copy.lag.ms=2000"} {
			if err := l.alter(invalid); !errors.Is(err, kerr.InvalidConfig) {
				l.Errorf("%s: %v", invalid, err)
			}
		}
		if _, err := l.adm.DeleteTopic(l.ctx, "__remote_log_metadata"); !errors.Is(err, kerr.PolicyViolation) {
			l.Errorf("deleting the metadata topic: %v", err)
		}
		altered, err := l.adm.AlterTopicConfigs(l.ctx, []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "sluice.tiered.claim"}}, "__remote_log_metadata")
		if err != nil || altered[0].Err == nil {
			l.Errorf("deleting the claim: %v", err)
		}
		l.Must(l.alter("remote.log.copy.disable=true local.retention.ms=-2"))
		l.write(30)
		l.idle()
		l.want("the last tiered offset while frozen", l.offset(-5), "29")
		l.wantValues(0)

		l.Must(l.alter("remote.log.copy.disable=false"))
		l.Eventually("more uploads", func() bool { return l.offset(-5) > 29 })
		l.Must(l.alter("remote.storage.enable=false remote.log.delete.on.disable=true"))
		l.Eventually("an empty bucket", func() bool { return len(l.objects("")) == 0 })
		l.wantValues(30)

		l.Must(l.alter("remote.storage.enable=true local.retention.ms=1000"))
		l.awaitOffloaded()
		l.wantValues(30)
	})
}

func TestTiered_BoundsTheAgeBeforeUpload(t *testing.T) {
	inTierLab(t, 1, nil, "local.retention.ms=-2 sluice.remote.upload.max.age.ms=5000", func(l *tierLab) {
		l.idle()
		began := time.Now()
		l.send(l.cl, &kgo.Record{Timestamp: began.Add(time.Hour / 2)}) // the broker's clock counts
		l.Eventually("the upload", func() bool { return l.offset(-5) == 0 })
		if took := time.Since(began); took < 4*time.Second || took > 5500*time.Millisecond {
			l.Fatalf("uploaded after %v of virtual time", took)
		}
	})
}

func TestTiered_AFailingBucketLosesNothing(t *testing.T) {
	inTierLab(t, 1, onDisk(t), "", func(l *tierLab) {
		l.write(30)
		l.awaitOffloaded()
		synctest.Wait()                               // or an upload in flight could create the directory again
		l.Must(os.Rename(l.bucket, l.bucket+".away")) // as if unmounted; a restart must not start again in its place
		l.Must(errors.Join(l.Controls.StopNode(l.ctx, 1), l.Controls.StartNode(l.ctx, 1)))
		l.write(30)
		l.idle()
		l.want("the local log start", l.offset(-4), "30")
		for _, series := range []string{
			`sluice_tiered_lag_bytes{partition="0",topic="t"}`, `sluice_tiered_upload_stalled_seconds{partition="0",topic="t"}`, `sluice_tiered_errors_total{operation="upload"}`,
			`sluice_service_failing_seconds{service="tiering"}`,
		} {
			if l.metric(series) <= 0 {
				l.Errorf("%s is %v", series, l.metric(series))
			}
		}
		keys := []string{"sluice.tiered.lag.bytes", "sluice.tiered.stalled.ms"}
		b, err := health.ReadBroker(l.ctx, l.cl.Broker(1), 1, health.Reading{Configs: true})
		l.Must(err)
		for _, key := range keys {
			if n, _ := strconv.Atoi(b.Configs[key]); n <= 0 {
				l.Errorf("the health checks see %s=%q", key, b.Configs[key])
			}
		}
		if !strings.Contains(b.Configs[config.TieredLostKey], "bucket") {
			l.Errorf("the health checks see the loss %q", b.Configs[config.TieredLostKey])
		}
		l.want("a remote fetch", kerr.ErrorForCode(l.fetch(0).ErrorCode), kerr.KafkaStorageError.Error())
		l.want("a local fetch", l.fetch(30).ErrorCode, "0")
		l.Must(os.Rename(l.bucket+".away", l.bucket))
		l.awaitOffloaded()

		last := slices.Max(l.objects(".log"))
		content, err := os.ReadFile(last)
		l.Must(errors.Join(err, os.WriteFile(last, append([]byte{1}, content[1:]...), 0o644)))
		l.want("tiering after the bucket is back", l.metric(`sluice_service_failing_seconds{service="tiering"}`), "0")
		l.want("a damaged object", kerr.ErrorForCode(l.fetch(59).ErrorCode), kerr.CorruptMessage.Error())
		l.Must(os.WriteFile(last, content, 0o644))
		l.idle()
		l.wantValues(0)
	})
}

func TestTiered_AnotherClusterIsFenced(t *testing.T) {
	inTierLab(t, 1, onDisk(t), "", func(l *tierLab) {
		other, err := brokertest.TryStart(l.T, 1, tieredConfig(l.bucket))
		l.Must(err)
		b, err := health.ReadBroker(l.ctx, other.Kafka.Broker(1), 1, health.Reading{Configs: true})
		l.Must(err)
		l.Contains(b.Configs[config.TieredFencedKey], "sluice-owner")
	})
}

func TestTiered_AFollowerCopiesOnlyTheLocalTail(t *testing.T) {
	inTierLab(t, 3, nil, "", func(l *tierLab) {
		l.write(10)
		leader := l.partition().Leader
		follower := leader%3 + 1
		l.Must(l.Controls.StopNode(l.ctx, follower))
		l.write(50)
		l.awaitOffloaded()
		l.Must(l.alter("local.retention.ms=3600000"))
		l.Must(l.Controls.StartNode(l.ctx, follower))
		l.Eventually("the ISR", func() bool { return len(l.partition().ISR) == 3 })
		l.Must(l.Controls.MoveLeader(l.ctx, "t", 0, follower))
		l.want("the new leader's log starts", []int64{l.offset(-2), l.offset(-4)}, "[0 60]")
		producers, err := l.adm.DescribeProducers(l.ctx, kadm.TopicsSet{"t": {0: {}}})
		l.Must(err)
		active := slices.Collect(maps.Values(producers["t"].Partitions[0].ActiveProducers))
		if len(active) != 1 || active[0].LastSequence != 59 {
			l.Fatalf("producers: %+v", active)
		}
		l.write(30)
		l.wantValues(0)
	})
}

func TestTiered_ShareGroupsAndQueuesReadRemoteRecords(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		l.write(40)
		l.awaitOffloaded()
		for _, configs := range []string{"", "sluice.share.queue.enable=true"} {
			group := cmp.Or(configs, "plain")
			resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
			for key, value := range settings("share.auto.offset.reset=by_duration:PT1H " + configs) {
				resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: value})
			}
			response, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(l.ctx, l.cl)
			l.Must(err)
			l.Must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
			cl, seen := l.client(kgo.ShareGroup(group), kgo.ConsumeTopics("t")), map[string]bool{}
			for len(seen) < l.written {
				fetches := cl.PollFetches(l.ctx)
				l.Must(fetches.Err())
				fetches.EachRecord(func(r *kgo.Record) {
					seen[string(r.Value)] = true
					r.Ack(kgo.AckAccept)
				})
			}
			l.Must(cl.FlushAcks(l.ctx))
		}
		l.Must(l.alter("sluice.delete.on.ack.enable=true"))
		l.Eventually("the deletion of finished records", func() bool { return len(l.objects("")) == 0 })
	})
}

func TestTiered_SnapshotsAndReset(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		l.write(30)
		l.awaitOffloaded()
		saved := l.objects("")
		_, err := l.Controls.SaveSnapshot(l.ctx, "before")
		l.Must(err)
		l.write(30)
		l.awaitOffloaded()
		l.Must(l.Nodes[0].Reset(l.ctx))
		l.idle()
		l.Must(l.Controls.RestoreSnapshot(l.ctx, "before"))
		l.written = 30
		l.cl = l.client()
		l.adm = kadm.NewClient(l.cl)
		l.wantValues(0)
		l.Must(l.Controls.DeleteSnapshot(l.ctx, "before"))
		l.Eventually("the deletion of the later uploads", func() bool { return slices.Equal(l.objects(""), saved) })
		l.Must(l.Nodes[0].Reset(l.ctx))
		l.Eventually("an empty bucket", func() bool { return len(l.objects("")) == 0 })
	})
}

func TestTiered_TheScrubberRepairsFromTheBucket(t *testing.T) {
	dir := t.TempDir()
	inTierLab(t, 1, func(c *broker.Config) {
		c.Ephemeral, c.DataDir = false, dir
		c.Overrides["sluice.scrub.interval.ms"] = "1000"
	}, "local.retention.ms=-2", func(l *tierLab) {
		l.write(40)
		l.Eventually("the upload", func() bool { return l.offset(-5) > 20 })
		name := filepath.Join(dir, "t-0", "00000000000000000000.log")
		content, err := os.ReadFile(name)
		l.Must(err)
		damaged := slices.Clone(content)
		damaged[300]++
		l.Must(os.WriteFile(name, damaged, 0o644))
		l.Eventually("the repair", func() bool {
			now, _ := os.ReadFile(name)
			return slices.Equal(now, content)
		})
		l.wantValues(0)
	})
}

func TestTiered_HealthChecksNameATopicThatCanBeRestored(t *testing.T) {
	dir := t.TempDir()
	inTierLab(t, 1, func(c *broker.Config) { c.Ephemeral, c.DataDir = false, dir }, "", func(l *tierLab) {
		restorable := func() string {
			l.idle()
			b, err := health.ReadBroker(l.ctx, l.cl.Broker(1), 1, health.Reading{Configs: true})
			l.Must(err)
			return b.Configs[config.TieredRestorableKey]
		}
		l.write(30)
		l.awaitOffloaded()
		l.want("the topics before the loss", restorable(), "")
		l.Must(errors.Join(l.Controls.StopNode(l.ctx, 1), os.RemoveAll(filepath.Join(dir, "t-0")), l.Controls.StartNode(l.ctx, 1)))
		l.idle()
		_, err := l.adm.ElectLeaders(l.ctx, kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		l.Must(err)
		l.want("the topics after it", restorable(), "t")
	})
}

func TestTiered_TheAuditTellsLostSegmentsFromOffloadedOnes(t *testing.T) {
	dir := t.TempDir()
	inTierLab(t, 1, func(c *broker.Config) { c.Ephemeral, c.DataDir = false, dir }, "", func(l *tierLab) {
		l.write(30)
		l.awaitOffloaded()
		l.Must(l.alter("local.retention.ms=-2 remote.log.copy.disable=true"))
		l.write(30)
		l.Must(l.Controls.StopNode(l.ctx, 1))
		files, err := filepath.Glob(filepath.Join(dir, "t-0", "00000000000000000030.*"))
		l.Must(err)
		for _, name := range files {
			l.Must(os.Remove(name))
		}
		l.Must(l.Controls.StartNode(l.ctx, 1))
		l.Eventually("an offline partition", func() bool { return l.partition().Leader == -1 })
		_, err = l.adm.ElectLeaders(l.ctx, kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		l.Must(err)
		l.Eventually("a leader", func() bool { return l.partition().Leader == 1 })
		values := l.values("t")
		if len(values) >= 60 || values[29] != "29" || values[30] != fmt.Sprint(l.offset(-4)) || values[len(values)-1] != "59" {
			l.Fatalf("after accepting the loss: %v", values)
		}
	})
}
