package tests

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/client/queue"
	"sluice/client/retention"
	"sluice/protocol/ext/queuewire"
)

const week = 7 * 24 * time.Hour

func startAfter(w *brokertest.Cluster, d time.Duration, topic string) int64 {
	w.Must(w.Controls.AdvanceClock(w.Context(), d))
	return w.SumOf(w.Admin.ListStartOffsets(w.Context(), topic))
}

func TestRetention_OfAnExistingTopic(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		topic   string
		configs []string
		start   string
	}{
		"a producer came first":        {"", nil, "1"},
		"a shared topic":               {"events", nil, "1"},
		"a chosen retention":           {"", []string{"retention.ms=604800000"}, "2"},
		"one that is told to wait":     {"events", []string{"retention.ms=3600000", queuewire.KeepUnfinished + "=true"}, "1"},
		"one that is told not to wait": {"", []string{queuewire.KeepUnfinished + "=false"}, "2"},
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 3, func(w *brokertest.Cluster) {
				topic := cmp.Or(test.topic, "q")
				w.CreateTopic(topic, 1, test.configs...)
				w.CreateQueue(queue.Spec{Name: "q", Topic: test.topic})
				w.Send(topic, "done")
				w.Must(w.Controls.AdvanceClock(w.Context(), time.Second)) // starts a segment
				w.Send(topic, fmt.Sprint("later delay-ms=", (3*week).Milliseconds()))
				w.Take(w.Worker("q", topic), "done", kgo.AckAccept)
				w.Pass(time.Second)
				w.Equal(startAfter(w, week+time.Hour, topic), test.start)
				if test.start == "1" {
					w.Counts("q", "delayed=1")
					w.Problems("q", "")
				}
			})
		})
	}
}

func TestRetention_OnlyTheTopicsOwnDeletesJobs(t *testing.T) {
	t.Parallel()
	for brokers, own := range map[string]string{"log.retention.hours=168": "retention.ms", "log.retention.bytes=0": "retention.bytes"} {
		brokertest.Run(t, 1, func(w *brokertest.Cluster) {
			w.CreateQueue(queue.Spec{Name: "q"})
			w.CreateQueue(queue.Spec{Name: "routed", Topic: "events", Delay: 3 * week, TTL: 4 * week})
			w.CreateQueue(queue.Spec{Name: "recreated"})
			w.Must(w.Admin.DeleteTopic(w.Context(), "recreated"))
			w.CreateTopic("recreated", 1)
			w.CreateTopic("plain", 1)
			topics := []string{"q", "events", "recreated", "plain"}
			for _, topic := range topics {
				w.Send(topic, "job")
			}
			starts := func(d time.Duration) (all []int64) {
				w.Must(w.Controls.AdvanceClock(w.Context(), d))
				for _, topic := range topics {
					all = append(all, startAfter(w, time.Second, topic))
				}
				return all
			}
			w.Equal(starts(2*week), "[0 0 0 1]")
			for _, topic := range topics {
				w.Set(kmsg.ConfigResourceTypeTopic, topic, own, "0")
			}
			w.Equal(starts(time.Second), "[1 1 1 1]")
		}, brokers)
	}
}

// Release 0.10 has stored these configs on the topics that its queues created, and on those that they found.
func TestRetention_ThatSomebodySetsAppliesOrWarns(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		warnings := func(topic, ms string) []string {
			return retention.Check(w.Context(), w.Kafka, retention.OfTopic(topic, map[string]string{"retention.ms": ms}, nil)).Warnings()
		}
		w.CreateTopic("created", 1, "retention.ms=-1", queuewire.KeepFinishedMs+"=604800000")
		w.CreateTopic("found", 1, queuewire.KeepUnfinished+"=true")
		w.Equal(warnings("found", "3600000"), "[]") // no queue reads it
		w.CreateQueue(queue.Spec{Name: "q", Topic: "found"})
		w.Contains(warnings("found", "3600000"), queuewire.KeepUnfinished+" of topic found still overrules its retention.ms")
		w.Contains(warnings("created", "-1"), queuewire.KeepFinishedMs+" of topic created still overrules its retention.ms")
		w.Equal(warnings("created", "2592000000"), "[]")
		w.Set(kmsg.ConfigResourceTypeTopic, "created", "retention.ms", "2592000000")
		w.Send("created", "record")
		w.Equal([]int64{startAfter(w, 4*week, "created"), startAfter(w, week, "created")}, "[0 1]")
	})
}

func TestRetention_IsExplained(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		explain := func(topic string, configs ...string) string {
			w.CreateTopic(topic, 1, configs...)
			return retention.Explain(w.Context(), w.Kafka, topic, "missing")[topic]
		}
		w.Equal(explain("a"), "A record goes 7d after both its timestamp and its first write (the built-in retention), once every queue has finished it.")
		w.Equal(explain("b", "retention.ms=3600000"), "A record goes 1h after its timestamp (the topic's retention.ms), even if a queue has not finished it.")
		w.Equal(explain("c", "retention.ms=-1"), "Records stay at any age (the topic's retention.ms).")
		w.Equal(explain("d", "cleanup.policy=compact"), "A record goes when a later one has its key (compaction).")
		w.Contains(explain("e", "retention.bytes=1024", queuewire.DeleteOnAck+"=true"), "(the topic's retention.bytes), even if a queue has not finished it; or once every group")
		w.Set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "604800000")
		w.Equal(explain("f"), "A record goes 7d after its timestamp (the brokers' default), once every queue has finished it.")
	})
}

func TestRetention_DeletingAQueueKeepsTheJobsOfOthersOnItsTopic(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("q", 1)
		w.CreateQueue(queue.Spec{Name: "q"})
		w.CreateQueue(queue.Spec{Name: "later", Topic: "q", Delay: 2 * week})
		w.Send("q", "job")
		w.Equal(startAfter(w, 3*week, "q"), "0")
		w.Must(w.Queues.Delete(w.Context(), "q"))
		w.Equal(startAfter(w, time.Second, "q"), "0")
		w.Must(w.Queues.Delete(w.Context(), "later"))
		w.Equal(startAfter(w, time.Second, "q"), "1")
	}, "log.retention.hours=168")
}

// Release 0.10 has stored a retention.ms of -1 beside delete on ack, and documented that an idle group keeps the jobs.
func TestRetention_AStoredOneOfDeleteOnAckHoldsUntilItIsRemoved(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", DeleteOnAck: true, TopicConfigs: map[string]string{"retention.ms": "-1"}})
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "stray", kadm.Offsets{"q": {0: {Topic: "q"}}}))
		w.Send("q", "done")
		w.Take(w.Worker("q", "q"), "done", kgo.AckAccept)
		w.Equal(startAfter(w, time.Hour, "q"), "0")
		w.Send("q", fmt.Sprint("later delay-ms=", (9*week).Milliseconds()))
		w.Equal(startAfter(w, 2*week, "q"), "0")
		w.Must(w.Admin.AlterTopicConfigs(w.Context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "retention.ms"}}, "q"))
		w.Converge()
		w.Equal(startAfter(w, time.Hour, "q"), "1")
		w.Counts("q", "delayed=1")
	})
}

// In each case the last sweep has found that no queue reads the topic.
func TestRetention_KeepsTheJobsOfANewQueue(t *testing.T) {
	t.Parallel()
	for name, expire := range map[string]func(*brokertest.Cluster){
		"old jobs arrive": func(w *brokertest.Cluster) {
			w.Must(w.Kafka.ProduceSync(w.Context(), &kgo.Record{Topic: "empty", Timestamp: time.Now().Add(-2 * week)}).FirstErr())
		},
		"the retention gets shorter": func(w *brokertest.Cluster) {
			w.Set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "1000")
		},
		"the clock advances": func(w *brokertest.Cluster) { w.Must(w.Controls.AdvanceClock(w.Context(), 2*week)) },
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 1, func(w *brokertest.Cluster) {
				w.CreateTopic("empty", 1, queuewire.KeepUnfinished+"=true")
				w.CreateTopic("filled", 1, queuewire.KeepUnfinished+"=true")
				w.Send("filled", "job")
				w.CreateQueue(queue.Spec{Name: "earlier"})
				w.Pass(31 * time.Second)
				for _, topic := range []string{"empty", "filled"} {
					w.CreateQueue(queue.Spec{Name: "on-" + topic, Topic: topic, FromBeginning: true})
				}
				expire(w)
				w.Pass(time.Minute)
				w.Equal(w.SumOf(w.Admin.ListStartOffsets(w.Context(), "empty", "filled")), "0")
			}, "log.retention.hours=168", "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", "sluice.queue.sweep.interval.ms=30000")
		})
	}
}

func TestRetention_AppliesAgainWithoutTheQueue(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"", "events"} {
		brokertest.Run(t, 1, func(w *brokertest.Cluster) {
			name := cmp.Or(topic, "q")
			w.CreateTopic(name, 1)
			w.CreateQueue(queue.Spec{Name: "q", Topic: topic})
			w.Send(name, "job")
			w.Equal(startAfter(w, 2*week, name), "0")
			w.Must(w.Queues.Delete(w.Context(), "q"))
			w.Equal(startAfter(w, time.Second, name), "1")
		})
	}
}

// The controller may be of release 0.10, and the caller need not own the topic.
func TestRetention_AQueueChangesNoConfigOfASharedTopic(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("events", 1)
		allow := kadm.NewACLs().Topics("events").Allow("User:ANONYMOUS").Operations(kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs)
		w.Must(w.Admin.CreateACLs(w.Context(), allow.ResourcePatternType(kadm.ACLPatternLiteral)))
		w.Converge()
		w.CreateQueue(queue.Spec{Name: "q", Topic: "events", TTL: 3 * week})
		w.Send("events", "job")
		w.Equal(startAfter(w, 2*week, "events"), "0")
	}, "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
}

func TestRetention_KeepsTheTopicOfAQueueWithoutItsGroup(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Send("q", "job")
		w.Must(w.Queues.DeleteProgress(w.Context(), "q"))
		w.Equal(startAfter(w, 2*week, "q"), "0")
	})
}

func TestRetention_OfATopicThatOnlyHasAQueuesName(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Topic: "events"})
		w.CreateTopic("q", 1)
		w.Send("q", "record")
		w.Equal(startAfter(w, 2*week, "q"), "1")
	})
}

func TestRetention_WarnsOfWaitingJobs(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("events", 1)
		w.Send("events", "skipped")
		w.CreateQueue(queue.Spec{Name: "q", Topic: "events"})
		w.Send("events", "first", "second")
		w.Pass(time.Minute)
		change := retention.Change{
			Source: kmsg.ConfigSourceDynamicTopicConfig, Topic: "events", Configs: []kadm.AlterConfig{{Name: "retention.ms", Value: new("1000")}},
		}
		w.Equal(retention.Check(w.Context(), w.Kafka, change).Warnings(),
			"[with this change, retention deletes 3 offsets of topic events, among them up to 2 waiting jobs]")
	})
}

// No job is old enough to go yet, but none would last until it is due.
func TestRetention_WarnsOfADelayThatItCutsShort(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Topic: "events", Delay: 2 * time.Hour})
		warnings := func(changes ...retention.Change) []string {
			return retention.Check(w.Context(), w.Kafka, changes...).Warnings()
		}
		keeps := func(ms string) retention.Change {
			return retention.OfTopic("events", map[string]string{"retention.ms": ms}, nil)
		}
		delays := func(ms string) retention.Change {
			return retention.OfQueue("q", map[string]string{queuewire.DelayMs: ms})
		}
		const warning = "[with this change, topic events deletes jobs before the delay of queue q ends, unless it gets " + queuewire.KeepUnfinished + "=true]"
		w.Equal(warnings(keeps("3600000")), warning)
		w.Equal(warnings(keeps("10800000")), "[]")
		w.Equal(warnings(keeps("3600000"), retention.OfTopic("events", map[string]string{queuewire.KeepUnfinished: "true"}, nil)), "[]")
		w.Equal(warnings(retention.Change{Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig, Configs: []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("1")}}}), "[]")

		w.Set(kmsg.ConfigResourceTypeTopic, "events", "retention.ms", "10800000")
		w.Equal(warnings(delays("14400000")), warning)
		w.Equal(warnings(delays("14400000"), keeps("18000000")), "[]")
		w.Set(kmsg.ConfigResourceTypeTopic, "events", "retention.ms", "3600000")
		w.Equal(warnings(keeps("5400000")), "[]") // no worse than before

		create := func(s queue.Spec) string {
			s.Topic = "events"
			created, err := w.Queues.Create(w.Context(), s)
			w.Must(err)
			return created.Warning
		}
		w.Contains(create(queue.Spec{Name: "late", Delay: 2 * time.Hour}), "may lose jobs: the topic's retention.ms")
		w.Equal(create(queue.Spec{Name: "patient", MaxBackoff: 2 * time.Hour}), "")
	})
}

func TestRetention_AStrayFetchCostsNoJobAndNoWorker(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 1})
		w.Send("q", "job")
		w.CreateTopic("other", 1)
		w.Send("other", "record")
		w.Must(w.Queues.DeleteProgress(w.Context(), "q"))
		stray := w.Worker("q", "other")
		w.Take(stray, "record", kgo.AckAccept)
		stray.Close()
		w.Equal(startAfter(w, 2*week, "q"), "0")
		worker := w.Worker("q", "q")
		w.Take(worker, "job", kgo.AckRelease)
		worker.Close()
		w.Equal(startAfter(w, 2*week, "q"), "0")
	})
}
