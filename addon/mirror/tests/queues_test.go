package tests

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/addon/mirror/mirrors"
	"sluice/broker/assembly/broker"
	"sluice/client"
	"sluice/client/queue"
	"sluice/client/retention"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/protocol/ext/queuewire"
)

// A rehearsal finishes jobs on the copy. That must neither delete them nor count after the stop.
func TestMirrorAudit_Queues(t *testing.T) {
	t.Parallel()
	for _, force := range []bool{false, true} {
		runMirror(t, 1, func(l mirrorLink) {
			l.source.CreateQueue(queue.Spec{Name: "jobs", Partitions: 1, DeleteOnAck: true, MaxDeliveries: 7})
			sendEach(l.source, "jobs", "a", "b")
			l.create(".*")
			l.Pass(time.Minute)
			l.Equal(l.verify(false).Findings, "[group jobs has unfinished records, whose delivery counts begin again here]")
			l.Equal(topicConfig(l.Cluster, "jobs", queuewire.DeleteOnAck), "true")
			l.Equal(queue.SpecOf(l.Counts("jobs", "ready=2")).MaxDeliveries, "7")
			rehearsal := l.Worker("jobs", "jobs")
			l.Take(rehearsal, "a b", kgo.AckAccept)
			l.Pass(time.Minute)
			rehearsal.Close()
			l.Pass(time.Minute)
			l.switchOver(mirrors.Stop{Force: force})
			l.Take(l.Worker("jobs", "jobs"), "a b", kgo.AckAccept)
		})
	}
}

func TestMirror_ACopyKeepsJobsUntilItGetsARetention(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		startAfter := func(d time.Duration) int64 {
			l.Must(l.Controls.AdvanceClock(l.Context(), d))
			return l.SumOf(l.Admin.ListStartOffsets(l.Context(), "events"))
		}
		l.source.CreateQueue(queue.Spec{Name: "jobs", Topic: "events", Partitions: 1})
		sendEach(l.source, "events", "a")
		l.Pass(time.Minute)
		l.create(".*")
		l.Pass(time.Minute)
		l.Equal(startAfter(8*24*time.Hour), "0")
		l.switchOver(mirrors.Stop{Force: true})
		l.Equal(startAfter(time.Hour), "0")
		l.Set(kmsg.ConfigResourceTypeTopic, "events", "retention.ms", "1000")
		l.Equal(startAfter(time.Hour), fmt.Sprint(l.SumOf(l.Admin.ListEndOffsets(l.Context(), "events"))))
	})
}

// A delayed job holds the start offset, so the later ones are finished only in the share coordinator's state.
func TestMirrorAudit_FinishedJobsStayFinished(t *testing.T) {
	t.Parallel()
	for _, force := range []bool{false, true} {
		runMirror(t, 3, func(l mirrorLink) {
			l.source.CreateQueue(queue.Spec{Name: "jobs", Partitions: 1})
			sendEach(l.source, "jobs", "later delay-ms=3600000", "a", "b")
			l.create(".*")
			l.Pass(20 * time.Second)
			l.Counts("jobs", "ready=2 delayed=1") // the leader has now loaded the state
			worker := l.source.Worker("jobs", "jobs")
			l.source.Take(worker, "a b", kgo.AckAccept)
			worker.Close()
			l.source.Send("jobs", "c")
			l.Pass(time.Minute)
			rehearsal := l.Worker("jobs", "jobs")
			l.Take(rehearsal, "c", kgo.AckAccept)
			rehearsal.Close()
			l.Pass(20 * time.Second)
			l.Equal(l.verify(false).Findings, "[group jobs has unfinished records, whose delivery counts begin again here]")
			l.source.Counts("jobs", "ready=1 delayed=1")
			l.switchOver(mirrors.Stop{Force: force})
			l.Take(l.Worker("jobs", "jobs"), "c", kgo.AckAccept)
			l.Counts("jobs", "delayed=1")
		})
	}
}

// A queue's configs under that name must not keep the mirror from copying the group.
func TestMirror_AClassicGroupWithAQueuesName(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateQueue(queue.Spec{Name: "other", Partitions: 1})
		sendEach(l.source, "other", "a", "b")
		var offsets kadm.Offsets
		offsets.AddOffset("other", 0, 1, -1)
		l.Must(l.source.Admin.CommitAllOffsets(l.Context(), "jobs", offsets))
		asQueue := client.ConfigChange{Name: queuewire.Enable, Value: new("true")}
		l.Must(client.AlterConfigs(l.Context(), l.source.Kafka, kmsg.ConfigResourceTypeGroupConfig, "jobs", asQueue))
		l.create(".*")
		l.Pass(time.Minute)
		copied, err := l.Admin.FetchOffsets(l.Context(), "jobs")
		l.Must(err)
		l.Equal(copied["other"][0].At, "1")
	})
}

// The copy gets the brokers' time as its own retention.ms, which alone would delete the jobs.
func TestMirror_AnInheritedTimeDeletesNoJobOfACopy(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.Set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "86400000")
		l.Set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "3600000") // so the stop keeps the source's
		l.source.CreateQueue(queue.Spec{Name: "own", Partitions: 1})
		l.source.CreateQueue(queue.Spec{Name: "jobs", Topic: "events", Partitions: 1})
		l.source.CreateTopic("read-here", 1)
		l.source.CreateTopic("plain", 1)
		topics := []string{"own", "events", "read-here", "plain"}
		for _, topic := range topics {
			sendEach(l.source, topic, "a")
		}
		l.Pass(time.Minute)
		l.create(".*")
		l.Pass(time.Minute)
		l.CreateQueue(queue.Spec{Name: "audit", Topic: "read-here", FromBeginning: true})
		l.Pass(time.Minute)
		l.switchOver(mirrors.Stop{Force: true})
		l.Must(l.Controls.AdvanceClock(l.Context(), 48*time.Hour))
		var kept []bool
		for _, topic := range topics {
			kept = append(kept, l.SumOf(l.Admin.ListStartOffsets(l.Context(), topic)) == 0)
		}
		l.Equal(kept, "[true true true false]")
	})
}

func TestMirror_ACopyOfAQueueExpiresWhatTheSourceHasDeleted(t *testing.T) {
	t.Parallel()
	const minutes = "600000"
	for name, test := range map[string]struct {
		brokersMs string
		spec      queue.Spec
		starts    string
	}{
		"no purges":                 {minutes, queue.Spec{}, "[0 0 0]"},
		"the brokers' time":         {minutes, queue.Spec{}, "[0 1 2]"},
		"the time of finished jobs": {"-1", queue.Spec{TopicConfigs: map[string]string{queuewire.KeepFinishedMs: minutes}}, "[0 1 2]"},
		"no time":                   {"-1", queue.Spec{}, "[0 0 0]"},
		"a shared topic":            {minutes, queue.Spec{Name: "jobs", Topic: "q"}, "[0 1 2]"},
		"the producers' timestamps": {minutes, queue.Spec{TopicConfigs: map[string]string{"message.timestamp.type": "CreateTime"}}, "[0 1 2]"},
	} {
		t.Run(name, func(t *testing.T) {
			runMirror(t, 1, func(l mirrorLink) {
				l.source.Set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", test.brokersMs)
				test.spec.Name, test.spec.Partitions = cmp.Or(test.spec.Name, "q"), 1
				l.source.CreateQueue(test.spec)
				l.source.Set(kmsg.ConfigResourceTypeTopic, "q", "segment.ms", "60000")
				sendEach(l.source, "q", "old", "old")
				l.Pass(11 * time.Minute)
				sendEach(l.source, "q", "young", "young")
				copied := mirror.Spec{Topics: []string{".*"}}
				if name == "no purges" {
					copied.FollowPurges = mirror.NoPurges
				}
				l.createWith(definition.Source{}, copied)
				l.Pass(time.Minute)
				var starts []int64
				for _, deleted := range []int64{0, 1, 3} { // the last may be a purge by mistake
					purgeBefore(l.source, "q", deleted)
					l.Pass(2 * time.Minute)
					starts = append(starts, l.SumOf(l.Admin.ListStartOffsets(l.Context(), "q")))
				}
				l.Equal(starts, test.starts)
			}, checksRetentionOften)
		})
	}
}

func TestMirror_ACopyKeepsTheJobsOfAQueueThatTheSourceLacks(t *testing.T) {
	t.Parallel()
	for _, onAck := range []bool{false, true} {
		runMirror(t, 1, func(l mirrorLink) {
			startAfterAWhile := func() int64 {
				l.Pass(2 * time.Minute)
				return l.SumOf(l.Admin.ListStartOffsets(l.Context(), "q"))
			}
			l.source.Set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "600000")
			l.source.CreateQueue(queue.Spec{Name: "q", Partitions: 1, DeleteOnAck: onAck})
			sendEach(l.source, "q", "a", "b")
			l.create(".*")
			l.Pass(time.Minute)
			l.CreateQueue(queue.Spec{Name: "audit", Topic: "q", FromBeginning: true})
			l.Pass(11 * time.Minute)
			purgeBefore(l.source, "q", 2)
			l.Equal(startAfterAWhile(), "0")
			l.Take(l.Worker("audit", "q"), "a b", kgo.AckAccept)
			l.Equal(startAfterAWhile(), "2")
		}, checksRetentionOften)
	}
}

func TestMirror_AQueueThatTheSourceLacksKeepsItsJobsBeforeAGap(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateQueue(queue.Spec{Name: "q", Partitions: 1, DeleteOnAck: true})
		sendEach(l.source, "q", "a", "b")
		l.create(".*")
		l.awaitCopy("q")
		l.CreateQueue(queue.Spec{Name: "audit", Topic: "q", FromBeginning: true})
		l.pause()
		sendEach(l.source, "q", "missed", "c")
		purgeBefore(l.source, "q", 3)
		l.resume()
		l.Pass(time.Minute)
		l.Equal(l.awaitCopy("q").Notes, "[queue audit exists only here, and misses the jobs that the source deletes from topic q before they are copied]")
		l.Take(l.Worker("audit", "q"), "a b c", kgo.AckAccept)
		l.Pass(time.Minute)
		l.Equal(l.SumOf(l.Admin.ListStartOffsets(l.Context(), "q")), "3")
	})
}

func TestMirror_DeletesAQueueThatTheSourceHasDeletedWithoutItsTopic(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("events", 1)
		l.source.CreateQueue(queue.Spec{Name: "own", Partitions: 1})
		for _, name := range []string{"deleted", "unstarted"} {
			l.source.CreateQueue(queue.Spec{Name: name, Topic: "events"})
		}
		l.create(".*")
		l.Pass(20 * time.Second)
		l.CreateQueue(queue.Spec{Name: "here", Topic: "events"})
		l.Must(l.source.Queues.Delete(l.Context(), "deleted"))
		l.Must(l.source.Queues.Delete(l.Context(), "own"))
		l.Must(l.source.Queues.DeleteProgress(l.Context(), "unstarted"))
		l.Pass(20 * time.Second)
		listed, err := l.Admin.ListGroups(l.Context())
		l.Must(err)
		l.Equal(listed.Groups(), "[here own unstarted]")
		l.switchOver(mirrors.Stop{Force: true})
		l.CreateQueue(queue.Spec{Name: "deleted", Topic: "events"})
	})
}

func TestMirror_DeletesAQueueOnceItsWorkersHereHaveLeft(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("events", 1)
		for _, name := range []string{"q", "unstarted"} {
			l.source.CreateQueue(queue.Spec{Name: name, Topic: "events"})
		}
		l.source.Send("events", "a")
		l.create(".*")
		l.Pass(20 * time.Second)
		worker := l.Worker("q", "events")
		l.Take(worker, "a", kgo.AckAccept)
		l.Must(l.source.Queues.Delete(l.Context(), "q"))
		l.Must(l.source.Queues.DeleteProgress(l.Context(), "unstarted"))
		l.Pass(time.Minute)
		findings := l.verify(false).Findings
		l.Contains(findings, "`sluice queue delete q`")
		l.Contains(findings, "`sluice group delete unstarted`")
		worker.Close()
		l.Pass(time.Minute)
		listed, err := l.Admin.ListGroups(l.Context())
		l.Must(err)
		l.Equal(listed.Groups(), "[unstarted]")
	})
}

func TestMirror_AForcedStopGivesAQueueNoOffsetOfItsPredecessor(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		spec := queue.Spec{Name: "q", Topic: "events"}
		l.source.CreateTopic("events", 1)
		l.source.CreateTopic("halted", 1)
		l.source.CreateQueue(spec)
		l.source.Send("events", "a", "b", "c")
		l.create(".*")
		l.Pass(20 * time.Second)
		l.Must(l.source.Admin.DeleteTopic(l.Context(), "halted"))
		l.source.CreateTopic("halted", 1)
		l.source.Send("halted", "second")
		l.Must(l.source.Queues.Delete(l.Context(), "q"))
		l.Pass(20 * time.Second)
		l.source.CreateQueue(spec)
		l.source.Send("events", "d")
		l.Pass(time.Minute)
		l.switchOver(mirrors.Stop{Force: true})
		l.Take(l.Worker("q", "events"), "d", kgo.AckAccept)
	})
}

func TestMirror_TheSizeLimitOfAQueuesCopyIsSaidToWait(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.Set(kmsg.ConfigResourceTypeBroker, "", "log.retention.bytes", "50000000")
		l.source.CreateQueue(queue.Spec{Name: "q", Partitions: 1})
		l.create(".*")
		l.Pass(time.Minute)
		l.Contains(retention.Explain(l.Context(), l.Kafka, "q")["q"], "retention.bytes), once every queue has finished it")
	})
}

func TestMirror_TheDoctorNamesAQueueThatHoldsACopy(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		findings := func() string {
			l.Pass(2 * time.Minute)
			b, err := health.ReadBroker(l.Context(), l.Kafka.Broker(1), 1, health.Reading{Configs: true})
			l.Must(err)
			return fmt.Sprint(health.Check(health.Cluster{Brokers: []health.Broker{b}}))
		}
		l.source.Set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "600000")
		l.source.CreateQueue(queue.Spec{Name: "q", Partitions: 1})
		l.source.Send("q", "a")
		l.create(".*")
		l.awaitCopy("q")
		l.CreateQueue(queue.Spec{Name: "audit", Topic: "q", FromBeginning: true})
		l.Must(l.source.Queues.Purge(l.Context(), "q"))
		l.Pass(10 * time.Minute)
		l.Contains(findings(), "1 expired record for queue audit, which has unfinished jobs in topic q a mirror copies the topic")
		l.Must(l.Queues.Purge(l.Context(), "audit"))
		l.Equal(strings.Contains(findings(), "queue-holds-records"), "false")
		l.Equal(l.SumOf(l.Admin.ListStartOffsets(l.Context(), "q")), "1")
	}, checksRetentionOften, func(source, _ *broker.Config) { source.Overrides["log.retention.check.interval.ms"] = "1000" })
}
