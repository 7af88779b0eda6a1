package tests

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// streamsJoin joins group g with a topology that reads topic t and has one store.
func streamsJoin(replicationFactor int16) *kmsg.StreamsGroupHeartbeatRequest {
	none := []kmsg.TaskIDs{}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: "g", MemberID: "a", RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
			SubtopologyID: "0", SourceTopics: []string{"t"},
			StateChangelogTopics: []kmsg.TopicInfo{{Topic: "changelog", ReplicationFactor: replicationFactor}},
		}}},
	}
}

// beatUntil sends heartbeats until the active tasks or statuses contain want.
func beatUntil(t *testing.T, cl *kgo.Client, req *kmsg.StreamsGroupHeartbeatRequest, want string) (coordinator int32) {
	t.Helper()
	brokertest.Until(t, want, func(ctx context.Context) (bool, error) {
		found := kadm.NewClient(cl).FindGroupCoordinators(ctx, req.Group)[req.Group]
		if coordinator = found.NodeID; found.Err != nil {
			return false, found.Err
		}
		resp, err := req.RequestWith(ctx, cl.Broker(int(coordinator)))
		if err != nil {
			return false, err
		}
		if resp.ErrorCode == 0 {
			req.MemberEpoch, req.Topology = resp.MemberEpoch, nil
		}
		return strings.Contains(fmt.Sprint(resp.ActiveTasks, resp.Status), want), kerr.ErrorForCode(resp.ErrorCode)
	})
	return coordinator
}

func TestStreamsGroups_CreateTopicsAndSurviveTheirCoordinator(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := brokertest.Start(t, 3, broker.Config{Overrides: map[string]string{
			"offsets.topic.num.partitions": "1", "group.streams.session.timeout.ms": "60000", "auto.create.topics.enable": "false",
		}})
		cl, req := cluster.Client(), streamsJoin(3)
		beatUntil(t, cl, req, "Source topics t are missing")
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 3, 3, nil, "t"); err != nil {
			t.Fatal(err)
		}
		coordinator := beatUntil(t, cl, req, "[0 1 2]")
		epoch := req.MemberEpoch
		stop(t, cluster.Nodes[coordinator-1])
		if next := beatUntil(t, cluster.Client(), req, "[0 1 2]"); next == coordinator || req.MemberEpoch != epoch {
			t.Errorf("broker %d has epoch %d; broker %d had %d", next, req.MemberEpoch, coordinator, epoch)
		}
	})
}

func TestStreamsGroups_ReportAFailedCreation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cl := brokertest.Start(t, 1, broker.Config{}).Client()
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		beatUntil(t, cl, streamsJoin(-5), "Creation failed: changelog (Replication factor")
	})
}
