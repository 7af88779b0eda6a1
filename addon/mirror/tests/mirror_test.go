package tests

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest/newwork"
	"sluice/client"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

func (l mirrorLink) refused(err, want error) {
	l.Helper()
	if !errors.Is(err, want) {
		l.Fatalf("got %v, want %v", err, want)
	}
}

func TestMirror_FollowsTopicsPartitionsConfigsAndGroups(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("shop.orders", 1, "retention.ms=123456789", "max.message.bytes=2000000")
		l.source.CreateTopic("shop.secret", 1)
		l.source.CreateTopic("other", 1)
		l.source.Send("shop.orders", "a:1 h=v", "b:2")
		commitOffset(l.source, "billing", "shop.orders", 1)
		l.createWith(definition.Source{}, mirror.Spec{Topics: []string{`shop\..*`}, Exclude: []string{".*secret"}})
		l.awaitCopy("shop.orders")
		l.refused(writeError(l.Cluster, "shop.orders"), kerr.PolicyViolation)

		l.Set(kmsg.ConfigResourceTypeTopic, "shop.orders", "retention.bytes", "5000000")
		l.source.Set(kmsg.ConfigResourceTypeTopic, "shop.orders", "retention.ms", "987654321")
		l.source.CreateTopic("shop.later", 2)
		l.source.AddPartitions("shop.orders", 3)
		l.source.SendTo("shop.orders", 2, "c:3")
		l.source.SendTo("shop.later", 1, "d:4")
		l.Pass(time.Minute)
		m := l.awaitCopy("shop.orders", "shop.later")
		l.sameRecords("shop.orders", "shop.later")
		l.Equal(fmt.Sprint(m.State, len(m.Topics), m.Groups, m.LagRecords, m.LagMs), "running2 1 0 0")
		for key, want := range map[string]string{"retention.ms": "987654321", "max.message.bytes": "2000000", "retention.bytes": "5000000"} {
			l.Equal(topicConfig(l.Cluster, "shop.orders", key), want)
		}
		fetched, err := l.Admin.FetchOffsets(l.Context(), "billing")
		l.Must(err)
		o := fetched["shop.orders"][0]
		l.Equal([]any{o.At, o.LeaderEpoch, o.Metadata}, "[1 -1 at 1]")
	})
}

// The two clusters hand out the same producer IDs. Without the reset, a first batch here would pass for a retry.
func TestMirror_PlannedStop(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		l.source.Send("t", "first")
		l.Must(openTransaction(l.source, "a", "t", "aborted").EndTransaction(l.Context(), kgo.TryAbort))
		open := openTransaction(l.source, "b", "t", "late")
		consumer := l.source.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
		l.source.Poll(consumer)
		l.Must(consumer.CommitUncommittedOffsets(l.Context()))
		l.create("t")
		l.awaitCopy("t")
		l.change(mirrors.Change{Goal: mirror.Stop})
		l.Pass(time.Minute)
		l.Equal(l.awaitState(status.Stopping).Waiting, "[group g has members on the source t-0 has an open transaction on the source]")

		l.Must(open.EndTransaction(l.Context(), kgo.TryCommit))
		consumer.Close()
		commitOffset(l.source, "g", "t", 2)
		m := l.awaitState(status.Stopped)
		l.Equal(fmt.Sprint(m.Switch.Forced, m.Partitions[0].End, m.Partitions[0].SourceEnd, committedOffset(l.Cluster, "g", "t")), "false 5 5 2")
		l.Send("t", "second")
		l.Must(openTransaction(l.Cluster, "a", "t", "third").EndTransaction(l.Context(), kgo.TryCommit))
		l.Equal(committedValues(l.Cluster, "t"), "0:first 3:late 6:second 7:third")

		l.refused(mirrors.Alter(l.Context(), l.Kafka, m, mirrors.Change{Goal: mirror.Run}), mirrors.ErrStopped)
		l.source.Send("t", "ignored")
		l.resume() // as a client that does not look first
		l.Restart(1)
		l.Pass(time.Minute)
		l.awaitState(status.Stopped)
		l.Must(mirrors.Delete(l.Context(), l.Kafka, l.name))
		l.Equal(committedValues(l.Cluster, "t"), "0:first 3:late 6:second 7:third")
	})
}

func TestMirror_ForcedStopAndBack(t *testing.T) {
	t.Parallel()
	runMirror(t, 3, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		sendEach(l.source, "t", "a", "b")
		open := openTransaction(l.source, "x", "t", "open")
		l.create("t")
		l.awaitCopy("t")
		l.pause()
		l.Must(open.EndTransaction(l.Context(), kgo.TryCommit))
		sendEach(l.source, "t", "lost1", "lost2", "lost3", "lost4")
		commitOffset(l.source, "only-there", "t", 8)
		p := l.stop(mirror.Force).Partitions[0]
		l.Equal(fmt.Sprint(p.End, p.Aborted), "3 1")
		l.Send("t", "new")
		l.Equal(committedValues(l.Cluster, "t"), "0:a 1:b 5:new")

		back := l.back()
		back.create("t")
		m := back.awaitState(status.Discards)
		l.Contains(m.Failures()[0].Detail, "offsets 3 to 7 of partition 0")
		l.source.Send("t", "lost5") // consent to one loss covers no other
		back.accept(m)
		m = back.awaitState(status.Discards)
		l.Contains(m.Failures()[0].Detail, "offsets 3 to 8 of partition 0")
		back.accept(m)
		back.awaitCopy("t")
		back.sameRecords("t")
		l.Equal(committedOffset(l.source, "only-there", "t"), "2") // where the transaction is open again
		back.stop(mirror.Stop)
		l.source.Send("t", "home")
		for node := range int32(3) {
			l.Must(l.source.Controls.MoveLeader(l.Context(), "t", 0, node+1))
			l.Equal(committedValues(l.source, "t"), "0:a 1:b 5:new 7:home")
		}
	})
}

// The application moves with its producers, groups and queue. A forced stop loses its last round.
func TestMirror_NewWorkAfterEachSwitch(t *testing.T) {
	t.Parallel()
	for _, goal := range []mirror.Goal{mirror.Stop, mirror.Force} {
		t.Run(fmt.Sprint(goal), func(t *testing.T) {
			runMirror(t, 1, func(l mirrorLink) {
				work := l.source.BeginWork()
				l.create("audit.*")
				l.awaitCopy(newwork.Topic, newwork.Queue)
				l.Pass(time.Minute) // for the groups and the queue
				if goal == mirror.Force {
					l.pause()
				}
				l.source.Audit(work)
				l.stop(goal)
				l.Audit(work)

				back := l.back()
				back.create("audit.*")
				if goal == mirror.Force {
					back.accept(back.await("both losses", func(m mirrors.Mirror) bool { return len(m.Losses()) == 2 }))
				}
				back.awaitCopy(newwork.Topic, newwork.Queue)
				back.stop(mirror.Stop)
				back.Audit(work)
			})
		})
	}
}

func TestMirror_StartTime(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		what  string
		start time.Duration // after the first record
		want  string
	}{{"between two records", time.Minute, "2:new 3:live"}, {"after the last record", time.Hour, "3:live"}} {
		runMirror(t, 1, func(l mirrorLink) {
			l.source.CreateTopic("t", 1, "cleanup.policy=compact")
			first := time.Now()
			sendEach(l.source, "t", "k:old", "l:older")
			commitOffset(l.source, "g", "t", 1)
			l.Pass(2 * time.Minute)
			l.source.Send("t", "m:new")
			l.createWith(definition.Source{}, mirror.Spec{Topics: []string{"t"}, StartMs: first.Add(test.start).UnixMilli()})
			l.awaitCopy("t")
			l.source.Send("t", "n:live")
			l.Pass(10 * time.Second)
			l.Equal(committedValues(l.Cluster, "t"), test.want)
			l.Equal(logRanges(l.Cluster, "t")["t"][0].Start, test.want[:1])
			l.Equal(committedOffset(l.Cluster, "g", "t"), test.want[:1])
		})
	}
}

func TestMirror_RetentionOutrunsIt(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		l.source.Send("t", "a")
		open := openTransaction(l.source, "x", "t", "cut")
		l.create("t")
		l.awaitCopy("t")
		l.pause()
		l.Must(open.EndTransaction(l.Context(), kgo.TryCommit))
		sendEach(l.source, "t", "gone", "kept")
		purgeBefore(l.source, "t", 4)
		l.resume()
		m := l.awaitState(status.Gap)
		l.Contains(m.Failures()[0].Detail, "offsets 2 to 3")
		l.change(mirrors.Change{Goal: mirror.Stop})
		l.Pass(time.Minute)
		l.awaitState(status.Gap)

		l.accept(m)
		l.Equal(l.awaitCopy("t").Partitions[0].Skipped, "[2 to 3]")
		l.Equal(committedValues(l.Cluster, "t"), "0:a 4:kept")
	})
}

func TestMirror_SourceChangesItsHistory(t *testing.T) {
	t.Parallel()
	recreate := func(l mirrorLink) {
		l.Must(l.source.Admin.DeleteTopic(l.Context(), "t"))
		l.source.CreateTopic("t", 1)
		l.source.SendTo("t", 0, "x", "y", "z")
	}
	restore := func(jobs ...string) func(mirrorLink) {
		return func(l mirrorLink) {
			l.Must(l.source.Controls.RestoreSnapshot(l.Context(), "early"))
			for _, job := range jobs {
				l.source.SendTo("t", 0, job)
			}
		}
	}
	for what, test := range map[string]struct {
		change func(mirrorLink)
		want   status.State
	}{
		"deleted":        {func(l mirrorLink) { l.Must(l.source.Admin.DeleteTopic(l.Context(), "t")) }, status.Deleted},
		"created again":  {recreate, status.Recreated},
		"shorter":        {restore(), status.Diverged},
		"of equal size":  {restore("x", "y"), status.Diverged},
		"already longer": {restore("x", "y", "z"), status.Diverged},
	} {
		t.Run(what, func(t *testing.T) {
			runMirror(t, 1, func(l mirrorLink) {
				l.source.CreateTopic("t", 1)
				l.source.Send("t", "a")
				l.Must(l.source.Controls.SaveSnapshot(l.Context(), "early"))
				l.source.SendTo("t", 0, "b")
				l.source.SendTo("t", 0, "c")
				l.create("t")
				l.awaitCopy("t")
				l.pause()
				test.change(l)
				l.resume()
				l.awaitState(test.want)
				l.Restart(1)
				l.awaitState(test.want)
				l.Equal(committedValues(l.Cluster, "t"), "0:a 1:b 2:c")

				if test.want != status.Deleted { // the next step that the state names
					l.Must(l.Admin.DeleteTopic(l.Context(), "t"))
					l.awaitCopy("t")
					l.sameRecords("t")
				}
				l.stop(mirror.Stop)
			})
		})
	}
}

func TestMirror_AddressLeadsToAnotherCluster(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		l.create("t")
		l.awaitCopy("t")
		l.change(mirrors.Change{Source: &definition.Source{Seeds: l.Addresses()}})
		l.awaitState(status.OtherCluster)
		l.change(mirrors.Change{Source: &definition.Source{Seeds: []string{"nowhere:9092"}}})
		l.awaitState(status.Unreachable)
		described, err := health.ReadBroker(l.Context(), l.Kafka, 1, health.Reading{Configs: true})
		l.Must(err)
		l.Contains(described.Configs["sluice.services"], `"name":"mirror-supervisor","error":"mirror old: the source: `)
		l.stop(mirror.Force)
		l.Must(writeError(l.Cluster, "t"))
	})
}

// The source's configs decide, whatever the operator sets on the copy.
func TestMirror_MissedTombstones(t *testing.T) {
	t.Parallel()
	for key, value := range map[string]string{"retention.ms": "-1", "delete.retention.ms": "86400000", "cleanup.policy": "delete"} {
		t.Run(key, func(t *testing.T) {
			runMirror(t, 1, func(l mirrorLink) {
				l.source.CreateTopic("t", 1, "cleanup.policy=compact", "delete.retention.ms=60000", "max.compaction.lag.ms=1000")
				l.source.Send("t", "k:old")
				l.create("t")
				l.awaitCopy("t")
				l.Pass(time.Minute)
				l.Set(kmsg.ConfigResourceTypeTopic, "t", key, value)
				l.pause()
				l.Must(l.source.Kafka.ProduceSync(l.Context(), &kgo.Record{Topic: "t", Key: []byte("k")}).FirstErr())
				for i := range 5 {
					l.Pass(time.Minute)
					l.source.Send("t", fmt.Sprint("other:", i))
				}
				l.resume()
				keepsHistory := key == "cleanup.policy" // which a new copy would lose
				if keepsHistory {
					l.accept(l.awaitState(status.Stale))
				}
				l.awaitCopy("t")
				_, kept := recordsByOffset(l.Cluster, "t", 0)[0]
				l.Equal(kept, fmt.Sprint(keepsHistory))
			})
		})
	}
}

func TestMirror_ExistingTopics(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		for _, topic := range []string{"empty", "used", "wide"} {
			l.source.CreateTopic(topic, 2)
			l.source.SendTo(topic, 1, "theirs")
		}
		l.CreateTopic("empty", 1)
		l.CreateTopic("wide", 3)
		l.CreateTopic("used", 2)
		l.SendTo("used", 0, "ours")
		l.create(".*")
		m := l.awaitCopy("empty")
		l.sameRecords("empty")
		l.Equal(m.Failures(), "[the topic exists here with records, and the source has no stopped mirror that has copied it the topic exists here with 3 partitions, and the source's has 2]")
		l.Equal(committedValues(l.Cluster, "used"), "0:ours")
		l.Must(writeError(l.Cluster, "used"))

		second := mirrorLink{l.Cluster, l.source, "second"}
		second.create("empty")
		l.Contains(second.awaitState(status.Claimed).Failures(), "mirror old copies the topic")
		loop := l.back()
		loop.create("empty")
		l.Contains(loop.awaitState(status.Claimed).Failures(), "stop that one first")
	})
}

func TestMirror_ClientsCannotLiftTheMark(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		l.source.Send("t", "a")
		l.create("t")
		l.awaitCopy("t")
		remove := func(kind kmsg.ConfigResourceType, name, key string) error {
			return client.AlterConfigs(l.Context(), l.Kafka, kind, name, client.ConfigChange{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete})
		}
		l.refused(remove(kmsg.ConfigResourceTypeTopic, "t", mirror.MarkKey), kerr.PolicyViolation)
		l.refused(remove(kmsg.ConfigResourceTypeBroker, "", mirror.SpecPart.Key(l.name)), kerr.PolicyViolation)
		l.refused(remove(kmsg.ConfigResourceTypeBroker, "", mirror.SourcePart.Key(l.name)), kerr.InvalidConfig)
		grown, err := l.Admin.UpdatePartitions(l.Context(), 2, "t")
		l.Must(err)
		l.refused(grown.Error(), kerr.PolicyViolation)
		_, err = l.Admin.CreateTopic(l.Context(), 1, 1, map[string]*string{mirror.MarkKey: new("{}")}, "forged")
		l.refused(err, kerr.PolicyViolation)
		l.Must(l.Admin.AlterTopicConfigsState(l.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "t"))
		l.Must(l.Admin.AlterBrokerConfigsState(l.Context(), []kadm.AlterConfig{{Name: "min.insync.replicas", Value: new("1")}}))

		// A transaction that has been refused must still end.
		producer := l.Client(kgo.TransactionalID("x"))
		l.Must(producer.BeginTransaction())
		l.refused(producer.ProduceSync(l.Context(), &kgo.Record{Topic: "t"}).FirstErr(), kerr.PolicyViolation)
		l.Must(producer.EndTransaction(l.Context(), kgo.TryAbort))
		l.CreateTopic("own", 1)
		l.Must(openTransaction(l.Cluster, "x", "own", "next").EndTransaction(l.Context(), kgo.TryCommit))
		l.source.Send("t", "b")
		l.awaitCopy("t")
		l.sameRecords("t")
	})
}

func TestMirror_GroupsThatReadTheCopy(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		sendEach(l.source, "t", "a", "b", "c")
		commitOffset(l.source, "moved", "t", 1)
		var start kadm.Offsets
		start.Add(kadm.Offset{Topic: "t", At: 1})
		l.Must(l.source.Admin.AlterShareGroupOffsets(l.Context(), "workers", start))
		l.create("t")
		l.Pass(20 * time.Second)
		worker := l.Worker("workers", "t")
		l.Take(worker, "b c", kgo.AckAccept)
		worker.Close()
		commitOffset(l.Cluster, "moved", "t", 3)
		l.Pass(20 * time.Second)
		l.Equal(committedOffset(l.Cluster, "moved", "t"), "1") // it may have been a rehearsal
		l.Contains(l.supervised().Notes, "group moved was set back from offset 3 of t-0 to 1")
		l.Must(l.source.Admin.DeleteGroup(l.Context(), "moved"))
		l.Pass(20 * time.Second)
		commitOffset(l.Cluster, "moved", "t", 3)
		l.stop(mirror.Stop)
		l.Equal(committedOffset(l.Cluster, "moved", "t"), "3")
	})
}

func TestMirror_Throttle(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		producer := l.source.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 40 {
			l.Must(producer.ProduceSync(l.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 100_000)}).FirstErr())
		}
		l.createWith(definition.Source{}, mirror.Spec{Topics: []string{"t"}, BytesPerSecond: 100_000})
		l.Pass(20 * time.Second) // of virtual time
		m := l.awaitState(status.Running)
		if end := m.Partitions[0].End; end < 18 || end > 22 || m.LagRecords != 40-end || m.LagMs < 18_000 {
			l.Errorf("after 20 s: %+v", m.Partitions[0])
		}
		l.awaitCopy("t")
	})
}

func TestMirror_AnAbandonedStopOnlyCopies(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		open := openTransaction(l.source, "x", "t", "a")
		l.create("t")
		dying, cancel := context.WithTimeout(l.Context(), time.Minute)
		defer cancel()
		_, err := mirrors.Stop{}.Conduct(dying, l.Kafka, l.name, func(mirrors.Mirror) {})
		l.refused(err, context.DeadlineExceeded)
		l.Must(open.EndTransaction(l.Context(), kgo.TryCommit))
		l.Pass(time.Minute)
		l.source.Send("t", "b")
		l.awaitCopy("t")
		m, err := mirrors.Stop{}.Conduct(l.Context(), l.Kafka, l.name, func(mirrors.Mirror) {})
		l.Must(err)
		l.Equal([]any{m.State, m.Partitions[0].End}, "[stopped 3]")
	})
}

func TestMirror_ASilentSourceCountsAsLag(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		l.create("t")
		l.awaitCopy("t")
		l.Must(l.source.Controls.AddFault(broker.Fault{API: "Fetch", DelayMs: 60_000}))
		l.Pass(20 * time.Second)
		if m := l.awaitState(status.Running); m.LagMs < 19_000 {
			l.Errorf("the lag is %d ms", m.LagMs)
		}
	})
}
