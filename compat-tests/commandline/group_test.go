package commandline

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// TestConsume_MemberThatIsGone joins a group one of whose members has gone without a word: until its session ends, longer than --until-end waits
// for a record that does not come, no partition is assigned. What is there is read all the same, and the command ends.
func TestConsume_MemberThatIsGone(t *testing.T) {
	t.Parallel()
	p := sluicetest.Start(t)
	env := []string{"SLUICE_BOOTSTRAP=" + p.Address}
	if out, code := sluicetest.Run(t, env, "produce", "orders", "tea"); code != 0 {
		t.Fatal(out)
	}
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = "readers", "consumer", 12_000, 60_000
	protocol := kmsg.NewJoinGroupRequestProtocol()
	protocol.Name, protocol.Metadata = "cooperative-sticky", []byte{0, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff}
	join.Protocols = append(join.Protocols, protocol)
	// Before version 4 a member need not ask for its id first.
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey = "readers"
	gone := sluicetest.Dial(t, p.Address)
	if code := sluicetest.Ask[*kmsg.FindCoordinatorResponse](gone, find, 1).ErrorCode; code != 0 {
		t.Fatalf("FindCoordinator: error %d", code)
	}
	if code := sluicetest.Ask[*kmsg.JoinGroupResponse](gone, join, 3).ErrorCode; code != 0 {
		t.Fatalf("JoinGroup: error %d", code)
	}
	gone.Close()
	out, code := sluicetest.Run(t, env, "consume", "orders", "--group", "readers", "--from", "beginning", "--until-end", "--format", "%v\n")
	if code != 0 || out != "tea\n" {
		t.Errorf("exit code %d: %s", code, out)
	}
}

// TestGroup_OfTheConsumerProtocol: a group whose members speak the protocol of KIP-848 is one as any other.
func TestGroup_OfTheConsumerProtocol(t *testing.T) {
	t.Run("kafka", func(t *testing.T) { manageConsumerGroup(t, sluicetest.StartKafka(t, "../reference/kafka")) })
	t.Run("sluice", func(t *testing.T) { manageConsumerGroup(t, sluicetest.Start(t)) })
}

func manageConsumerGroup(t *testing.T, broker sluicetest.Broker) {
	run := func(want int, says string, args ...string) {
		t.Helper()
		if out, code := sluicetest.Run(t, []string{"SLUICE_BOOTSTRAP=" + broker.Bootstrap()}, args...); code != want || !strings.Contains(out, says) {
			t.Errorf("%v: exit code %d, want %d and %q:\n%s", args, code, want, says, out)
		}
	}
	run(0, "created orders", "topic", "create", "orders")
	run(0, "2 records", "produce", "orders", "tea", "coffee")
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey = "readers"
	beat := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	beat.Group, beat.MemberID, beat.RebalanceTimeoutMillis = "readers", "the-only-member", 60_000
	beat.SubscribedTopicNames, beat.Topics = []string{"orders"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	member := sluicetest.Dial(t, broker.Bootstrap())
	sluicetest.Eventually(t, time.Minute, func(context.Context) error { // the topic of the offsets is made when it is first asked for
		sluicetest.Ask[*kmsg.FindCoordinatorResponse](member, find, 1)
		if joined := sluicetest.Ask[*kmsg.ConsumerGroupHeartbeatResponse](member, beat, 1); joined.ErrorCode != 0 {
			return fmt.Errorf("ConsumerGroupHeartbeat: error %d", joined.ErrorCode)
		}
		return nil
	})
	run(0, "  1 member  ", "group", "describe", "readers")
	run(1, "while it has 1 member", "group", "reset", "readers", "--to", "end")
	beat.MemberEpoch = -1 // it leaves
	if left := sluicetest.Ask[*kmsg.ConsumerGroupHeartbeatResponse](member, beat, 1); left.ErrorCode != 0 {
		t.Fatalf("ConsumerGroupHeartbeat: error %d", left.ErrorCode)
	}
	run(0, "orders          0  -           1", "group", "reset", "readers", "--to", "1", "--topic", "orders")
	run(0, "orders          0       1      2", "group", "reset", "readers", "--to", "end")
	run(0, "total lag 0", "group", "describe", "readers")
	run(4, "the group nobody does not exist", "group", "describe", "nobody")
}

func TestGroup_UnknownWhileTheConsumerProtocolIsDisabled(t *testing.T) {
	p := sluicetest.Start(t, "--set", "group.coordinator.rebalance.protocols=classic")
	out, code := sluicetest.Run(t, []string{"SLUICE_BOOTSTRAP=" + p.Address}, "group", "describe", "nobody")
	if code != 4 || !strings.Contains(out, "does not exist") {
		t.Errorf("exit code %d: %s", code, out)
	}
}
