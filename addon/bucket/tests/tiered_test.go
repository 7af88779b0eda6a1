package tests

import (
	"cmp"
	"errors"
	"fmt"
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

	"sluice/addon/doctor/health"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func TestTiered_ReadsAcrossTheBoundaryAndARestart(t *testing.T) {
	inTierLab(t, 1, onDisk(t), "", func(l *tierLab) {
		l.Want("offsets -5 and -6 of an empty log", []int64{l.offset(-5), l.offset(-6)}, "[-1 -1]")
		began := time.Now()
		for i := range 60 {
			at := began.Add(time.Duration(i%50-60) * time.Millisecond)
			l.Produce(l.cl, &kgo.Record{Value: []byte(strconv.Itoa(i)), Timestamp: at})
			l.written++
		}
		l.awaitOffloaded()
		l.Must(l.alter("local.retention.ms=3600000"))
		for _, pending := range []string{"-1", "60"} {
			l.Want("offsets -2, -4, -5 and -6", []int64{l.offset(-2), l.offset(-4), l.offset(-5), l.offset(-6)}, "[0 60 59 "+pending+"]")
			l.Want("offsets by time", []int64{l.offset(0), l.offset(began.UnixMilli() - 23), l.offset(-3), l.offset(began.UnixMilli() + 1e6)}, "[0 37 49 -1]")
			if p := l.fetch(41); p.ErrorCode != 0 || len(p.RecordBatches) == 0 || p.LogStartOffset != 0 {
				l.Fatalf("a fetch without a wait: %+v", p)
			}
			l.Produce(l.cl, &kgo.Record{Value: []byte(strconv.Itoa(l.written)), Timestamp: began.Add(-time.Second)})
			l.written++
			l.wantValues(0)
			l.Must(errors.Join(l.Controls.StopNode(l.Ctx, 1), l.Controls.StartNode(l.Ctx, 1)))
			l.Eventually("the catalog", func() bool { return l.offset(-5) >= 0 })
		}
	})
}

func TestTiered_OldClientsReadRemoteRecords(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		l.write(30)
		l.awaitOffloaded()
		cl := l.Connect(kgo.ConsumeTopics("t"), kgo.MaxVersions(kversion.V0_10_0()))
		for next := 0; next < l.written; {
			fetches := cl.PollFetches(l.Ctx)
			l.Must(fetches.Err())
			for r := range fetches.RecordsAll() {
				l.Want("value", string(r.Value), strconv.Itoa(next))
				next++
			}
		}
	})
}

func TestTiered_ReadCommittedSkipsAbortsInLaterSegments(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		var want []string
		long, short := l.Connect(kgo.TransactionalID("long")), l.Connect(kgo.TransactionalID("short"))
		for round := range 3 {
			if round == 2 { // the last marker stays local, and the records before it do not
				l.awaitOffloaded()
				l.Must(l.alter("local.retention.ms=3600000 local.retention.bytes=200"))
			}
			l.Must(long.BeginTransaction())
			l.Produce(long, kgo.StringRecord("aborted"))
			for i := range 20 {
				value := fmt.Sprint(round, "-", i)
				l.Must(short.BeginTransaction())
				l.Produce(short, kgo.StringRecord(value))
				l.Must(short.EndTransaction(l.Ctx, i%3 > 0))
				if i%3 > 0 {
					want = append(want, value)
				}
			}
			l.idle()
			if round == 0 {
				l.Want("the last tiered offset behind an open transaction", l.offset(-5), "-1")
			}
			l.Must(long.EndTransaction(l.Ctx, kgo.TryAbort))
		}
		l.idle()
		if local, end := l.offset(-4), l.offset(-1); local < end-30 || local == end {
			l.Fatalf("local offsets %d to %d", local, end)
		}
		cl := l.Connect(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxPartitionBytes(200))
		var got []string
		for len(got) < len(want) && l.Ctx.Err() == nil {
			cl.PollFetches(l.Ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
		}
		l.Want("committed values", got, fmt.Sprint(want))
	})
}

func TestTiered_RetentionAndDeletion(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		l.write(100)
		l.awaitOffloaded()
		segments := len(l.objects(".log"))

		_, err := l.adm.DeleteRecords(l.Ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 20}}})
		l.Must(err)
		l.Eventually("the deletion of the first segment", func() bool { return len(l.objects("")) == 3*(segments-1) })
		l.wantValues(20)
		l.Want("a fetch below the log start", kerr.ErrorForCode(l.fetch(19).ErrorCode), kerr.OffsetOutOfRange.Error())

		l.Must(l.alter("retention.bytes=2500"))
		l.idle()
		if bytes := l.metric(`sluice_tiered_remote_bytes{partition="0",topic="t"}`); bytes < 2500 || bytes > 3500 {
			l.Fatalf("%v remote bytes", bytes)
		}
		l.wantValues(int(l.offset(-2)))

		l.Must(l.Controls.AdvanceClock(l.Ctx, 8*24*time.Hour))
		l.Want("after retention.ms", fmt.Sprint(l.offset(-2), l.objects("")), "100 []")

		l.write(30)
		l.awaitOffloaded()
		_, err = l.adm.DeleteTopic(l.Ctx, "t")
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
		if _, err := l.adm.DeleteTopic(l.Ctx, "__remote_log_metadata"); !errors.Is(err, kerr.PolicyViolation) {
			l.Errorf("deleting the metadata topic: %v", err)
		}
		altered, err := l.adm.AlterTopicConfigs(l.Ctx, []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "sluice.tiered.claim"}}, "__remote_log_metadata")
		if err != nil || altered[0].Err == nil {
			l.Errorf("deleting the claim: %v", err)
		}
		l.Must(l.alter("remote.log.copy.disable=true local.retention.ms=-2"))
		l.write(30)
		l.idle()
		l.Want("the last tiered offset while frozen", l.offset(-5), "29")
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
		l.Produce(l.cl, &kgo.Record{Timestamp: began.Add(time.Hour / 2)}) // the broker's clock counts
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
		synctest.Wait()                                       // or an upload in flight could create the directory again
		l.Must(os.Rename(l.bucket.Dir, l.bucket.Dir+".away")) // as if unmounted; a restart must not start again in its place
		l.Must(errors.Join(l.Controls.StopNode(l.Ctx, 1), l.Controls.StartNode(l.Ctx, 1)))
		l.write(30)
		l.idle()
		l.Want("the local log start", l.offset(-4), "30")
		for _, series := range []string{
			`sluice_tiered_lag_bytes{partition="0",topic="t"}`, `sluice_tiered_upload_stalled_seconds{partition="0",topic="t"}`, `sluice_tiered_errors_total{operation="upload"}`,
			`sluice_service_failing_seconds{service="tiering"}`,
		} {
			if l.metric(series) <= 0 {
				l.Errorf("%s is %v", series, l.metric(series))
			}
		}
		keys := []string{"sluice.tiered.lag.bytes", "sluice.tiered.stalled.ms"}
		b, err := health.ReadBroker(l.Ctx, l.cl.Broker(1), 1, health.Reading{Configs: true})
		l.Must(err)
		for _, key := range keys {
			if n, _ := strconv.Atoi(b.Configs[key]); n <= 0 {
				l.Errorf("the health checks see %s=%q", key, b.Configs[key])
			}
		}
		if !strings.Contains(b.Configs["sluice.tiered.lost"], "bucket") {
			l.Errorf("the health checks see the loss %q", b.Configs["sluice.tiered.lost"])
		}
		l.Want("a remote fetch", kerr.ErrorForCode(l.fetch(0).ErrorCode), kerr.KafkaStorageError.Error())
		l.Want("a local fetch", l.fetch(30).ErrorCode, "0")
		l.Must(os.Rename(l.bucket.Dir+".away", l.bucket.Dir))
		l.awaitOffloaded()

		last := slices.Max(l.objects(".log"))
		content, err := os.ReadFile(last)
		l.Must(errors.Join(err, os.WriteFile(last, append([]byte{1}, content[1:]...), 0o644)))
		l.Want("tiering after the bucket is back", l.metric(`sluice_service_failing_seconds{service="tiering"}`), "0")
		l.Want("a damaged object", kerr.ErrorForCode(l.fetch(59).ErrorCode), kerr.CorruptMessage.Error())
		l.Must(os.WriteFile(last, content, 0o644))
		l.idle()
		l.wantValues(0)
	})
}

func TestTiered_AnotherClusterIsFenced(t *testing.T) {
	inTierLab(t, 1, onDisk(t), "", func(l *tierLab) {
		other, err := brokertest.TryStart(l.T, 1, tieredConfig(l.bucket))
		l.Must(err)
		b, err := health.ReadBroker(l.Ctx, other.Kafka.Broker(1), 1, health.Reading{Configs: true})
		l.Must(err)
		l.Contains(b.Configs["sluice.tiered.fenced"], "sluice-owner")
	})
}

func TestTiered_AFollowerCopiesOnlyTheLocalTail(t *testing.T) {
	inTierLab(t, 3, nil, "", func(l *tierLab) {
		l.write(10)
		leader := l.Partition().Leader
		follower := leader%3 + 1
		l.Must(l.Controls.StopNode(l.Ctx, follower))
		l.write(50)
		l.awaitOffloaded()
		l.Must(l.alter("local.retention.ms=3600000"))
		l.Must(l.Controls.StartNode(l.Ctx, follower))
		l.Eventually("the ISR", func() bool { return len(l.Partition().ISR) == 3 })
		l.Must(l.Controls.MoveLeader(l.Ctx, "t", 0, follower))
		l.Want("the new leader's log starts", []int64{l.offset(-2), l.offset(-4)}, "[0 60]")
		producers, err := l.adm.DescribeProducers(l.Ctx, kadm.TopicsSet{"t": {0: {}}})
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
			response, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(l.Ctx, l.cl)
			l.Must(err)
			l.Must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
			cl, seen := l.Connect(kgo.ShareGroup(group), kgo.ConsumeTopics("t")), map[string]bool{}
			for len(seen) < l.written {
				fetches := cl.PollFetches(l.Ctx)
				l.Must(fetches.Err())
				fetches.EachRecord(func(r *kgo.Record) {
					seen[string(r.Value)] = true
					r.Ack(kgo.AckAccept)
				})
			}
			l.Must(cl.FlushAcks(l.Ctx))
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
		_, err := l.Controls.SaveSnapshot(l.Ctx, "before")
		l.Must(err)
		l.write(30)
		l.awaitOffloaded()
		l.Must(l.Nodes[0].Reset(l.Ctx))
		l.idle()
		l.Must(l.Controls.RestoreSnapshot(l.Ctx, "before"))
		l.written = 30
		l.cl = l.Connect()
		l.adm = kadm.NewClient(l.cl)
		l.wantValues(0)
		l.Must(l.Controls.DeleteSnapshot(l.Ctx, "before"))
		l.Eventually("the deletion of the later uploads", func() bool { return slices.Equal(l.objects(""), saved) })
		l.Must(l.Nodes[0].Reset(l.Ctx))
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
			b, err := health.ReadBroker(l.Ctx, l.cl.Broker(1), 1, health.Reading{Configs: true})
			l.Must(err)
			return b.Configs["sluice.tiered.restorable.topics"]
		}
		l.write(30)
		l.awaitOffloaded()
		l.Want("the topics before the loss", restorable(), "")
		l.Must(errors.Join(l.Controls.StopNode(l.Ctx, 1), os.RemoveAll(filepath.Join(dir, "t-0")), l.Controls.StartNode(l.Ctx, 1)))
		l.idle()
		_, err := l.adm.ElectLeaders(l.Ctx, kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		l.Must(err)
		l.Want("the topics after it", restorable(), "t")
	})
}

func TestTiered_TheAuditTellsLostSegmentsFromOffloadedOnes(t *testing.T) {
	dir := t.TempDir()
	inTierLab(t, 1, func(c *broker.Config) { c.Ephemeral, c.DataDir = false, dir }, "", func(l *tierLab) {
		l.write(30)
		l.awaitOffloaded()
		l.Must(l.alter("local.retention.ms=-2 remote.log.copy.disable=true"))
		l.write(30)
		l.Must(l.Controls.StopNode(l.Ctx, 1))
		files, err := filepath.Glob(filepath.Join(dir, "t-0", "00000000000000000030.*"))
		l.Must(err)
		for _, name := range files {
			l.Must(os.Remove(name))
		}
		l.Must(l.Controls.StartNode(l.Ctx, 1))
		l.Eventually("an offline partition", func() bool { return l.Partition().Leader == -1 })
		_, err = l.adm.ElectLeaders(l.Ctx, kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		l.Must(err)
		l.Eventually("a leader", func() bool { return l.Partition().Leader == 1 })
		values := l.Values("t")
		if len(values) >= 60 || values[29] != "29" || values[30] != fmt.Sprint(l.offset(-4)) || values[len(values)-1] != "59" {
			l.Fatalf("after accepting the loss: %v", values)
		}
	})
}
