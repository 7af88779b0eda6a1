package tests

// What drills, rehearsals, fences and the way back must not leave behind.

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/addon/registry/schemas"
	"sluice/broker/assembly/broker"
	"sluice/client/access"
	"sluice/client/queue"
	"sluice/internal/auth/acl"
	"sluice/internal/retry"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

func TestMirrorDrill_AForcedStopNamesATopicWithoutACopy(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("in", 1)
		l.source.CreateTopic("out", 1)
		sendEach(l.source, "in", "a", "b")
		commitOffset(l.source, "g", "in", 1)
		l.create(".*")
		l.Pass(20 * time.Second)
		l.switchOver(mirrors.Stop{Force: true})
		l.Send("out", "drill")
		commitOffset(l.Cluster, "g", "in", 2)
		l.Equal(l.rejoin().State, "would-discard") // the empty log has no marker, so its one offset is a record
		l.source.Send("in", "c")
		sendEach(l.source, "out", "b", "c")
		commitOffset(l.source, "g", "in", 3)
		l.Pass(20 * time.Second)
		m := l.switchOver(mirrors.Stop{Force: true})
		l.Equal(committedOffset(l.Cluster, "g", "in"), "3")
		l.Equal(m.Audit.Findings, "[topic out was not being copied, so it may lack any of the source's records]")
		l.Equal([]int64{m.Partitions[0].SourceEnd, m.Partitions[1].SourceEnd}, "[3 -1]")
	})
}

func TestMirrorDrill_AGroupThatOnlyCountsAsMoved(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		for _, topic := range []string{"shop", "orders"} {
			l.source.CreateTopic(topic, 1)
			sendEach(l.source, topic, "a", "b")
			commitOffset(l.source, "billing", topic, 1)
		}
		l.create(".*")
		l.awaitCopy("shop", "orders")
		l.switchOver(mirrors.Stop{Topics: []string{"shop"}})
		l.Contains(l.supervised().Notes, "never set back: billing")
		commitOffset(l.Cluster, "billing", "orders", 2)
		l.Contains(mirrors.Acceptable(l.verify(false)), "would skip offsets 1 to 1 of orders-0")
		commitOffset(l.Cluster, "billing", "shop", 2) // now it has shown that it runs here
		l.Equal(l.verify(false).Loses, "false")
		l.Pass(10 * time.Second)
		l.Contains(l.switchOver(mirrors.Stop{Force: true}).Audit.Findings, "keeps its offset 2 of orders-0")
	})
}

func TestMirrorDrill_LeftoversAreNamed(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateQueue(queue.Spec{Name: "jobs", Partitions: 1, DeleteOnAck: true})
		sendEach(l.source, "jobs", "a")
		l.createWith(definition.Source{Registry: &definition.Registry{URL: "http://old:8081"}}, mirror.Spec{Topics: []string{"jobs.*"}})
		l.Pass(20 * time.Second)
		l.switchOver(mirrors.Stop{Force: true})
		l.CreateTopic("scratch", 1)
		commitOffset(l.Cluster, "my tool", "scratch", 0)
		registry, err := schemas.New(schemas.Options{URL: "http://new:8081", HTTP: l.HTTP()})
		l.Must(err)
		l.Must(registry.Register(l.Context(), "s", schemas.Definition{Text: `"int"`}, false))
		worker := l.Worker("jobs", "jobs")
		l.Take(worker, "a", kgo.AckAccept)
		worker.Close()
		l.Pass(2 * time.Minute)
		l.Contains(l.rejoin().Failures(), "partition 0 lacks offsets 0 to")
		left := slices.DeleteFunc(l.verify(false).Findings, func(f status.Finding) bool { return !f.OnlyHere })
		for _, command := range []string{"topic delete scratch", "group delete 'my tool'", "schema delete --permanent --version 1 s"} {
			l.Contains(left, "`sluice "+command+"`")
		}
		l.Equal(len(left), "3")
	}, func(source, destination *broker.Config) {
		source.SchemaRegistry, destination.SchemaRegistry = "old:8081", "new:8081"
	})
}

func TestMirrorDrill_GoingBackFollowsTheStandby(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1, "retention.ms=60000")
		l.source.CreateTopic("gone", 1)
		l.source.CreateQueue(queue.Spec{Name: "jobs", Partitions: 1, MaxDeliveries: 3})
		l.source.Send("t", "expired there")
		l.Must(access.CreateACLs(l.Context(), l.source.Kafka, []acl.Binding{mirrorACL("eve", acl.Topic, "t", acl.Allow)}))
		spec := mirror.Spec{Topics: []string{".*"}, ACLs: true}
		l.createWith(definition.Source{}, spec)
		l.awaitCopy("t")
		l.switchOver(mirrors.Stop{})
		l.Set(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "86400000")
		l.Set(kmsg.ConfigResourceTypeGroupConfig, "jobs", "share.delivery.count.limit", "9")
		revokeAll(l.Cluster, "eve")
		l.Must(l.Admin.DeleteTopic(l.Context(), "gone"))
		l.Send("t", "kept")
		l.Pass(2 * time.Minute)

		back := l.back()
		back.createWith(definition.Source{}, spec)
		back.awaitCopy("t")
		l.Pass(time.Minute)
		l.Equal(committedValues(l.source, "t"), "2:kept")
		l.Equal(queue.SpecOf(l.source.Counts("jobs", "")).MaxDeliveries, "9")
		audit := back.verify(false)
		l.Contains(audit.Findings, "t-0 has deleted offsets 0 to 0, which the source retains")
		l.Contains(audit.Findings, "TOPIC:LITERAL:t exists only here")
		l.Contains(audit.Findings, "topic gone exists only here")
	}, withAuthorizers, func(source, _ *broker.Config) { source.Overrides["log.retention.check.interval.ms"] = "10000" })
}

func TestMirrorACLs_AFailedCopyOpensNoNewTopic(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		wide := mirrorACL("eve", acl.Topic, "hr", acl.Allow)
		wide.Pattern = acl.Prefixed
		l.Must(access.CreateACLs(l.Context(), l.source.Kafka, []acl.Binding{wide}))
		l.source.CreateTopic("hr", 1)
		l.createWith(definition.Source{}, mirror.Spec{Topics: []string{".*"}, ACLs: true})
		l.awaitCopy("hr")

		l.Must(l.source.Controls.AddFault(broker.Fault{API: "DescribeACLs", Error: "CLUSTER_AUTHORIZATION_FAILED"}))
		l.Must(access.CreateACLs(l.Context(), l.source.Kafka, []acl.Binding{mirrorACL("eve", acl.Topic, "hr-pay", acl.Deny)}))
		l.source.CreateTopic("hr-pay", 1)
		l.source.CreateTopic("shop", 1)
		l.Pass(time.Minute)
		topics, err := l.Admin.ListTopics(l.Context())
		l.Must(err)
		l.Equal(topics.Names(), "[__sluice_state hr shop]") // no copied right reaches shop
		l.Contains(l.supervised().Notes, "hr-pay")

		l.source.Controls.ClearFaults()
		l.awaitCopy("hr-pay")
		l.Equal(len(aclsOf(l.Cluster, "eve")), "2")
	}, withAuthorizers)
}

func TestMirrorDrill_ADeliberateDenyHolds(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		deny := func(topic string) {
			l.Must(access.CreateACLs(l.Context(), l.source.Kafka, []acl.Binding{mirrorACL("*", acl.Topic, topic, acl.Deny)}))
		}
		l.source.CreateTopic("t", 1)
		l.createWith(definition.Source{}, mirror.Spec{Topics: []string{"t.*"}, ACLs: true})
		l.awaitCopy("t")
		for i := range 2 { // the periodic copy of the ACLs can precede only one of them
			topic := fmt.Sprint("t", i)
			deny(topic)
			l.source.CreateTopic(topic, 1)
			l.awaitCopy(topic)
			l.Equal(len(aclsOf(l.Cluster, "*")), fmt.Sprint(i+1))
		}

		l.source.Send("t", "a")
		commitOffset(l.source, "g", "t", 0)
		l.source.Poll(l.source.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t")))
		l.stopWaitsFor("group g")
		l.Equal(len(aclsOf(l.Cluster, "*")), "2") // a stop that only waits has lifted nothing
	}, withAuthorizers)
}

func TestMirrorDrill_AStopLiftsTheFenceOnlyOnRequest(t *testing.T) {
	t.Parallel()
	for _, stop := range []mirrors.Stop{{}, {LiftFences: true}, {Force: true}} {
		runMirror(t, 1, func(l mirrorLink) {
			deny := func(kind acl.ResourceType) {
				l.Must(access.CreateACLs(l.Context(), l.source.Kafka, []acl.Binding{mirrorACL("*", kind, "t", acl.Deny)}))
				l.Pass(time.Minute)
			}
			l.source.CreateTopic("t", 1)
			deny(acl.Group)
			l.createWith(definition.Source{}, mirror.Spec{Topics: []string{"t"}, ACLs: true})
			l.awaitCopy("t")
			deny(acl.Topic)
			l.Equal(len(aclsOf(l.Cluster, "*")), "2")
			if !stop.LiftFences { // the consent of an abandoned stop does not cover this one
				l.Must(mirrors.Stop{LiftFences: true}.Begin(l.Context(), l.Kafka, l.supervised()))
				l.Pass(time.Second)
			}
			stopped := l.switchOver(stop)
			l.Equal(slices.ContainsFunc(aclsOf(l.Cluster, "*"), func(b acl.Binding) bool { return b.Type == acl.Topic }), fmt.Sprint(!stop.LiftFences))
			l.Equal(mirrors.Stop{LiftFences: true}.Check(stopped) == nil, fmt.Sprint(stop.LiftFences))
			l.Contains(aclsOf(l.Cluster, "*"), "GROUP")
		}, withAuthorizers)
	}
}

// A rejoin works on fewer partitions at a time.
func TestMirrorRejoin_ManyTopics(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		topics := []string{"a", "b", "c"}
		for _, topic := range topics {
			l.source.CreateTopic(topic, 15)
			l.source.SendTo(topic, 0, "copied")
		}
		l.create(".*")
		l.awaitCopy(topics...)
		l.switchOver(mirrors.Stop{})
		for _, topic := range topics {
			l.SendTo(topic, 0, "drill")
			commitOffset(l.Cluster, "all", topic, 3)
			commitOffset(l.Cluster, "only "+topic, topic, 3)
			l.source.SendTo(topic, 0, "later")
			l.source.SendTo(topic, 14, "later")
		}
		l.accept(l.rejoin())
		l.awaitCopy(topics...)
		l.Pass(10 * time.Second)
		l.sameRecords(topics...)
		for _, topic := range topics {
			l.Equal([]int64{committedOffset(l.Cluster, "all", topic), committedOffset(l.Cluster, "only "+topic, topic)}, "[1 1]")
		}
	})
}

func TestMirrorDrill_GoingBackLateRevivesNoKey(t *testing.T) {
	t.Parallel()
	runMirror(t, 3, func(l mirrorLink) {
		l.source.CreateTopic("t", 1, "cleanup.policy=compact", "delete.retention.ms=20000", "max.compaction.lag.ms=1000")
		sendEach(l.source, "t", "deleted:1", "kept:1", "kept:2")
		l.create("t")
		l.awaitCopy("t")
		l.switchOver(mirrors.Stop{Force: true})
		l.Must(l.Kafka.ProduceSync(l.Context(), &kgo.Record{Topic: "t", Key: []byte("deleted")}).FirstErr())
		for i := range 5 {
			l.Pass(20 * time.Second)
			l.Send("t", fmt.Sprint("other", i, ":1"))
		}
		commitOffset(l.source, "only here", "t", 3)

		back := l.back()
		back.create("t")
		back.awaitCopy("t")
		back.switchOver(mirrors.Stop{})
		l.Equal(committedValues(l.source, "t"), committedValues(l.Cluster, "t"))
		l.Equal(committedOffset(l.source, "only here", "t"), "3")
	})
}

func TestMirrorDrill_RecordsThatItHasPurgedAreMissing(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		sendEach(l.source, "t", "a", "b")
		l.create("t")
		l.awaitCopy("t")
		l.switchOver(mirrors.Stop{Force: true})
		purgeBefore(l.Cluster, "t", 1)
		l.rejoin()
		l.awaitCopy("t")
		l.Contains(mirrors.Acceptable(l.verify(false)), "t-0 has deleted offsets 0 to 0")
	})
}

func TestMirrorDrill_AForcedStageGivesUpOnlyItsOwnRewind(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		for _, topic := range []string{"copied", "forced"} {
			l.source.CreateTopic(topic, 1)
			l.source.Send(topic, "a")
		}
		l.create(".*")
		l.awaitCopy("copied", "forced")
		l.switchOver(mirrors.Stop{Force: true})
		l.Send("copied", "drill")
		l.Send("forced", "drill")
		m := l.rejoin()
		l.Must(mirrors.Alter(l.Context(), l.Kafka, m, m.Resumption(true)))
		// In virtual time, this ends before the pass that would confirm the rewind.
		often := retry.Policy{First: time.Millisecond, Max: time.Millisecond, Patience: time.Minute}
		l.Must(often.Until(l.Context(), func() bool { return topicConfig(l.Cluster, "forced", mirror.MarkKey) != "" }))
		l.switchOver(mirrors.Stop{Topics: []string{"forced"}, Force: true})
		l.awaitCopy("copied")
		l.Equal(committedValues(l.Cluster, "forced"), "0:a 2:drill")
		l.Equal(committedValues(l.Cluster, "copied"), "0:a")
	})
}
