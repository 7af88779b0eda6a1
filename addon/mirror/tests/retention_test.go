package tests

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/mirrors"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/client"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

func backfill(c *brokertest.Cluster, topic string) {
	c.Helper()
	c.Must(c.Kafka.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Value: []byte("old"), Timestamp: time.Now().AddDate(-1, 0, 0)}).FirstErr())
}

func setRetention(c *brokertest.Cluster, topic string, ms *string) {
	c.Helper()
	change := client.ConfigChange{Name: "retention.ms", Value: ms}
	if ms == nil {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	c.Must(client.AlterConfigs(c.Context(), c.Kafka, kmsg.ConfigResourceTypeTopic, topic, change))
}

func ownConfigs(c *brokertest.Cluster, topic string) map[string]string {
	described, err := c.Admin.DescribeTopicConfigs(c.Context(), topic)
	c.Must(err)
	configs := map[string]string{}
	for _, config := range described[0].Configs {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			configs[config.Key] = config.MaybeValue()
		}
	}
	return configs
}

func checksRetentionOften(_, destination *broker.Config) {
	destination.Overrides["log.retention.check.interval.ms"] = "1000"
}

// The copy is created before its queue, and the source describes the topic as read by a queue only after its next sweep.
func TestMirrorRetention_KeepsTheOldJobsOfARoutedQueue(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.Set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "86400000")
		l.source.CreateQueue(queue.Spec{Name: "earlier", Partitions: 1})
		l.source.CreateTopic("events", 1) // with the producers' timestamps
		l.Pass(11 * time.Minute)
		l.source.CreateQueue(queue.Spec{Name: "jobs", Topic: "events"})
		backfill(l.source, "events")
		l.create(".*")
		l.Pass(time.Minute)
		l.Equal(l.SumOf(l.Admin.ListStartOffsets(l.Context(), "events")), "0")
		l.switchOver(mirrors.Stop{})
	}, checksRetentionOften, func(source, _ *broker.Config) { source.Overrides["sluice.queue.sweep.interval.ms"] = "600000" })
}

func TestMirrorRetention_KeepsABackfill(t *testing.T) {
	t.Parallel()
	for _, hours := range []string{"", "24", "168"} {
		runMirror(t, 1, func(l mirrorLink) {
			l.source.CreateTopic("new", 1)
			l.source.CreateTopic("existing", 1, "retention.ms=604800000") // its copy is as that of an earlier release
			l.source.CreateTopic("chosen", 1)
			backfill(l.source, "new")
			l.create(".*")
			l.awaitCopy("new", "existing", "chosen")
			setRetention(l.source, "existing", nil)
			setRetention(l.source, "chosen", new("604800000"))
			l.Pass(40 * time.Second)
			backfill(l.source, "existing")
			backfill(l.source, "chosen")
			l.Pass(10 * time.Second)
			l.Equal(l.verify(false).Findings, "[]")
			l.switchOver(mirrors.Stop{})
			l.Pass(5 * time.Second)
			starts := logRanges(l.Cluster, "new", "existing", "chosen")
			l.Equal([]int64{starts["new"][0].Start, starts["existing"][0].Start, starts["chosen"][0].Start}, "[0 0 1]")

			setRetention(l.Cluster, "new", new("86400000")) // has Kafka's meaning
			l.Pass(5 * time.Second)
			l.Equal(logRanges(l.Cluster, "new")["new"][0].Start, "1")
		}, checksRetentionOften, func(_, destination *broker.Config) {
			if hours != "" {
				destination.Overrides["log.retention.hours"] = hours
			}
		})
	}
}

func TestMirrorStop_LeavesNoValueThatTheSourceOnlyInherited(t *testing.T) {
	t.Parallel()
	const day, month = "86400000", "2592000000"
	for name, test := range map[string]struct{ there, here, want string }{
		"built in on both":  {"", "", "map[]"},
		"longer here":       {"", month, "map[]"},
		"shorter there":     {day, "", "map[]"},
		"longer there":      {month, "", "map[retention.ms:" + month + " sluice.retention.waits.for.queues:true]"},
		"shorter here only": {"", day, "map[retention.ms:604800000 sluice.retention.from.write:true]"},
	} {
		t.Run(name, func(t *testing.T) {
			runMirror(t, 1, func(l mirrorLink) {
				for c, ms := range map[*brokertest.Cluster]string{l.source: test.there, l.Cluster: test.here} {
					if ms != "" {
						c.Set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", ms)
					}
				}
				l.source.CreateTopic("t", 1)
				l.source.CreateTopic("chosen", 1, "retention.ms="+day)
				sendEach(l.source, "t", "a")
				l.create(".*")
				l.awaitCopy("t", "chosen")
				l.switchOver(mirrors.Stop{})
				l.Equal(ownConfigs(l.Cluster, "t"), test.want)
				l.Equal(ownConfigs(l.Cluster, "chosen"), "map[retention.ms:"+day+"]")
			})
		})
	}
}

func TestMirrorStop_ByForceLeavesNoValueThatTheSourceOnlyInherited(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		there    []string
		restarts bool
		want     string
	}{
		"built in":             {nil, false, "map[]"},
		"set":                  {[]string{"log.retention.hours", "log.retention.bytes"}, false, "map[]"},
		"built in, restarted":  {nil, true, "map[cleanup.policy:delete retention.bytes:-1]"},
		"set, after a restart": {[]string{"log.retention.hours", "log.retention.bytes"}, true, "map[cleanup.policy:delete retention.ms:360000000 sluice.retention.waits.for.queues:true]"},
	} {
		t.Run(name, func(t *testing.T) {
			runMirror(t, 1, func(l mirrorLink) {
				l.source.CreateTopic("t", 1)
				l.source.CreateQueue(queue.Spec{Name: "q", Topic: "t"})
				l.source.CreateTopic("chosen", 1, "retention.ms=86400000", "retention.bytes=1000", "cleanup.policy=delete")
				l.create("t|chosen")
				l.awaitCopy("t", "chosen")
				l.source.Stop()
				if test.restarts {
					l.Restart(1)
				}
				l.switchOver(mirrors.Stop{Force: true})
				l.Equal(ownConfigs(l.Cluster, "t"), test.want)
				l.Equal(ownConfigs(l.Cluster, "chosen"), "map[cleanup.policy:delete retention.bytes:1000 retention.ms:86400000]")
			}, func(source, _ *broker.Config) {
				for _, key := range test.there {
					source.Overrides[key] = "100"
				}
			})
		})
	}
}

func TestMirrorRetention_AnInheritedSizeDeletesNoJobOfACopy(t *testing.T) {
	t.Parallel()
	for _, here := range []string{"-1", "0"} {
		runMirror(t, 1, func(l mirrorLink) {
			start := func(topic string) int64 {
				l.Pass(time.Minute)
				return l.SumOf(l.Admin.ListStartOffsets(l.Context(), topic))
			}
			l.source.CreateTopic("t", 1, "segment.ms=1000", "retention.ms=86400000")
			l.source.CreateQueue(queue.Spec{Name: "q", Topic: "t"})
			for _, job := range []string{"a", "b delay-ms=3600000", "c delay-ms=3600000"} {
				l.source.Send("t", job)
				l.Pass(2 * time.Second)
			}
			l.create("t")
			l.Equal(start("t"), "0")
			worker := l.source.Worker("q", "t")
			l.source.Take(worker, "a", kgo.AckAccept)
			worker.Close()
			l.Pass(time.Minute)
			l.Equal(start("t"), "1") // as on the source
			l.switchOver(mirrors.Stop{Force: true})
			l.Equal(start("t"), "1")
			l.Counts("q", "delayed=2")
			l.Equal(ownConfigs(l.Cluster, "t")[queuewire.KeepUnfinished], "")
		}, func(source, destination *broker.Config) {
			source.Overrides["log.retention.bytes"], destination.Overrides["log.retention.bytes"] = "1", here
			source.Overrides["log.retention.check.interval.ms"] = "1000"
		}, checksRetentionOften)
	}
}

func TestMirrorRetention_AuditFindsADeletedBackfill(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1, "retention.ms=604800000")
		backfill(l.source, "t")
		l.create("t")
		l.Pass(40 * time.Second)
		setRetention(l.source, "t", nil)
		l.Pass(40 * time.Second)
		l.Contains(l.verify(false).Findings, "which the source retains: to copy them again")
	}, checksRetentionOften, func(source, _ *broker.Config) { source.Overrides["log.initial.task.delay.ms"] = "3600000" })
}

func TestMirrorStop_IsWithdrawnSoonWhileTheSourceIsFrozen(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		l.create("t")
		before := l.awaitCopy("t")
		l.Must(l.source.Controls.AddFault(broker.Fault{API: "Metadata", DelayMs: 60_000}))
		l.Must(mirrors.Stop{}.Begin(l.Context(), l.Kafka, before))
		l.Pass(8 * time.Second)
		ctx, cancel := context.WithTimeout(l.Context(), 10*time.Second) // of the simulated clock
		defer cancel()
		m, err := mirrors.Stop{}.Withdraw(ctx, l.Kafka, before)
		l.Must(err)
		l.Equal([]bool{mirrors.Stop{}.Decided(m), m.Settled()}, "[false false]")
	})
}

func TestMirrorCreate_ReportsOnlyAfterTheFirstContact(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.Must(l.source.Controls.AddFault(broker.Fault{API: "Metadata", DelayMs: 60_000}))
		l.create("t")
		l.Equal(l.await("a report", func(m mirrors.Mirror) bool { return m.Supervised }).State, "unreachable")
	})
}
