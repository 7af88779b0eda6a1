package tests

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

type heartbeat = kmsg.ConsumerGroupHeartbeatRequest

// beat sends a heartbeat for group g and topic t, and checks its error.
func beat(t *testing.T, cl *kgo.Client, member string, epoch int32, want error, edits ...func(*heartbeat)) *kmsg.ConsumerGroupHeartbeatResponse {
	t.Helper()
	req := &heartbeat{
		Group: "g", MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	for _, edit := range edits {
		edit(req)
	}
	resp, err := req.RequestWith(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	if got := kerr.ErrorForCode(resp.ErrorCode); !errors.Is(got, want) {
		t.Fatalf("%s at epoch %d: %v, want %v", member, epoch, got, want)
	}
	return resp
}

func TestV23_ConsumerProtocolBasics(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zap.InfoLevel)
	configs := map[string]string{"group.consumer.assignment.interval.ms": "0", "offsets.topic.segment.bytes": "1100000"} // which limits one write
	cl := brokertest.StartOnLoopback(t, 1, broker.Config{Log: zap.New(core), Overrides: configs}).Client()
	adm := kadm.NewClient(cl)
	topic, err := adm.CreateTopic(t.Context(), 4, 1, nil, "t")
	if err != nil {
		t.Fatal(err)
	}
	assigned := func(want string, resp *kmsg.ConsumerGroupHeartbeatResponse) {
		t.Helper()
		got := fmt.Sprint(resp.MemberEpoch)
		for _, topic := range resp.Assignment.Topics {
			got += fmt.Sprint(topic.Partitions)
		}
		if got != want || resp.HeartbeatIntervalMillis <= 0 {
			t.Fatalf("epoch and partitions %s, want %s; interval %d", got, want, resp.HeartbeatIntervalMillis)
		}
	}
	owns := func(partitions ...int32) func(*heartbeat) {
		return func(r *heartbeat) {
			r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topic.ID, Partitions: partitions})
		}
	}
	static := func(r *heartbeat) { r.InstanceID = new("i") }

	beat(t, cl, "a", 5, kerr.UnknownMemberID)
	beat(t, cl, "a", 0, kerr.InvalidRequest, func(r *heartbeat) { r.SubscribedTopicNames = nil })
	beat(t, cl, "a", 0, kerr.UnsupportedAssignor, func(r *heartbeat) { r.ServerAssignor = new("unknown") })
	beat(t, cl, "a", 0, kerr.InvalidRegularExpression, func(r *heartbeat) { r.SubscribedTopicRegex = new("([") })
	assigned("2[0 1 2 3]", beat(t, cl, "a", 0, nil))
	beat(t, cl, "a", 9, kerr.FencedMemberEpoch)
	beat(t, cl, "oversized", 0, kerr.UnknownServerError, func(r *heartbeat) {
		for i := range 5000 {
			r.SubscribedTopicNames = append(r.SubscribedTopicNames, fmt.Sprint(strings.Repeat("x", 240), i))
		}
	})

	assigned("3", beat(t, cl, "b", 0, nil, static))
	assigned("2[0 1]", beat(t, cl, "a", 2, nil, owns(0, 1, 2, 3)))
	assigned("3", beat(t, cl, "b", 3, nil, static))
	assigned("3[0 1]", beat(t, cl, "a", 2, nil, owns(0, 1)))
	assigned("3[2 3]", beat(t, cl, "b", 3, nil, static))

	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group, commit.MemberID, commit.Generation = "g", "a", 2
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", TopicID: topic.ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 3}}}}
	if resp, err := commit.RequestWith(t.Context(), cl); err != nil || resp.Topics[0].Partitions[0].ErrorCode != kerr.StaleMemberEpoch.Code {
		t.Errorf("commit of a revoked partition: %+v, %v", resp, err)
	}

	beat(t, cl, "b", -2, nil, static)
	assigned("3[2 3]", beat(t, cl, "c", 0, nil, static))
	beat(t, cl, "c", -1, nil, static)
	assigned("4[0 1 2 3]", beat(t, cl, "a", 3, nil, owns(0, 1)))
	assigned("5", beat(t, cl, "a", 4, nil, func(r *heartbeat) { r.SubscribedTopicNames = []string{"missing"} }))
	if topics, err := adm.ListTopics(t.Context()); err != nil || topics.Has("missing") {
		t.Errorf("topics %v, %v", topics.Names(), err)
	}

	var causes string
	for _, line := range logs.FilterMessage("rebalancing group").All() {
		causes += fmt.Sprintf("%s: %s; ", line.ContextMap()["member_id"], line.ContextMap()["cause"])
	}
	if want := "a: member joined; b: member joined; c: member left; a: subscription changed; "; causes != want {
		t.Errorf("logged %q, want %q", causes, want)
	}
}

func TestConsumerGroups_DevProfileEnablesTheFeature(t *testing.T) {
	t.Parallel()
	c := broker.Config{DataDir: t.TempDir()}
	b := brokertest.StartOnLoopback(t, 1, c)
	downgrade := kmsg.NewPtrUpdateFeaturesRequest()
	downgrade.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "group.version", UpgradeType: 2}}
	if resp, err := downgrade.RequestWith(t.Context(), b.Client()); err != nil || resp.ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	beat(t, b.Client(), "a", 0, kerr.UnsupportedVersion)
	b.Stop()
	beat(t, brokertest.StartOnLoopback(t, 1, c).Client(), "a", 0, nil)
}

func TestConsumerGroups_SurviveTheirCoordinator(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := brokertest.Start(t, 3, broker.Config{Overrides: map[string]string{
			"offsets.topic.num.partitions": "1", "group.consumer.heartbeat.interval.ms": "100", "group.consumer.session.timeout.ms": "60000",
		}})
		adm := kadm.NewClient(cluster.Client())
		if _, err := adm.CreateTopic(t.Context(), 6, 3, nil, "t"); err != nil {
			t.Fatal(err)
		}
		for _, opts := range [][]kgo.Opt{{kgo.ServerSideBalancer()}, {kgo.ServerSideBalancer(), kgo.ConsumeRegex(), kgo.ConsumeTopics("^t$")}, nil} {
			common := []kgo.Opt{kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.HeartbeatInterval(100 * time.Millisecond)}
			// franz-go's ConsumerGroupHeartbeat keeps dialing a stopped coordinator until a metadata
			// refresh removes that broker.
			common = append(common, kgo.MetadataMaxAge(time.Second))
			cluster.Client(append(common, opts...)...)
		}
		balanced := func(each int) (coordinator int32, members string) {
			t.Helper()
			brokertest.Until(t, "three balanced members", func(ctx context.Context) (bool, error) {
				described, err := adm.DescribeConsumerGroups(ctx, "g")
				g := described["g"]
				coordinator, members = g.Coordinator.NodeID, ""
				done := g.State == "Stable" && len(g.Members) == 3
				for _, m := range g.Members {
					members, done = members+" "+m.MemberID, done && len(m.Assignment["t"]) == each
				}
				return done, err
			})
			return coordinator, members
		}
		coordinator, before := balanced(2)
		stop(t, cluster.Nodes[coordinator-1])
		brokertest.Until(t, "more partitions", func(ctx context.Context) (bool, error) {
			resp, err := adm.UpdatePartitions(ctx, 9, "t")
			return resp.Error() == nil || errors.Is(resp.Error(), kerr.InvalidPartitions), err
		})
		adm = kadm.NewClient(cluster.Client()) // the first one has cached the stopped coordinator
		if next, after := balanced(3); next == coordinator || after != before {
			t.Errorf("broker %d has members%s; broker %d had%s", next, after, coordinator, before)
		}
	})
}
