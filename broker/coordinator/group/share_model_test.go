package group

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// Members come and go while topics change, writes fail and the coordinator reloads. Replay always
// rebuilds the group, and in the end every member has work and every partition has a member.
func TestShare_Model(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h, rng := newConsumerHarness(t), rand.New(rand.NewPCG(seed, 0))
			h.skipReplayLaw = true
			beat := func(member int, epoch int32, failed map[uuid.UUID]error) *kmsg.ShareGroupHeartbeatResponse {
				resp, change, effects := h.m.ShareHeartbeat(h.nowMs, &ShareHeartbeatRequest{ShareGroupHeartbeatRequest: &kmsg.ShareGroupHeartbeatRequest{
					GroupID: "g", MemberID: fmt.Sprint(member), MemberEpoch: epoch, SubscribedTopicNames: []string{topicA, topicB}[:2-member%2],
				}})
				if h.apply(effects); change != nil {
					effects, _ = h.m.FinishShareChange(h.nowMs, change, failed)
					h.apply(effects)
				}
				return resp
			}
			for range 80 {
				h.logRefuses = rng.IntN(6) == 0
				switch rng.IntN(12) {
				case 0:
					h.reload()
				case 1:
					h.setTopic(topicA, idA, h.layouts[topicA].Partitions+rng.Int32N(2))
				case 2, 3:
					h.sleep(rng.Int64N(20_000))
				default:
					beat(rng.IntN(9), pick[int32](rng, 0, 0, -1, 3), pick(rng, nil, map[uuid.UUID]error{idA: kerr.NotCoordinator}))
				}
				state := func(m *Machine) string {
					return fmt.Sprint(m.DescribeShareGroup("g").Members, m.DescribeShareGroup("g").GroupEpoch, m.SharePartitions("g"))
				}
				if got, want := state(h.replayed()), state(h.m); got != want {
					t.Fatalf("replayed %s\nlive %s", got, want)
				}
			}
			h.logRefuses = false
			covered := map[string]bool{}
			for round := range 6 {
				h.sleep(20_000)
				for member := range 1 + int(seed%9) {
					assigned := beat(member, 0, nil).Assignment.TopicPartitions // a known member may rejoin
					if round < 5 {
						continue
					}
					if len(assigned) == 0 {
						t.Errorf("member %d is idle", member)
					}
					for _, topic := range assigned {
						for _, index := range topic.Partitions {
							covered[fmt.Sprint(topic.TopicID, index)] = true
						}
					}
				}
			}
			if want := int(h.layouts[topicA].Partitions + 2); len(covered) != want {
				t.Errorf("%d of %d partitions are assigned", len(covered), want)
			}
			h.sleep(60_000 + h.cfg.OffsetsRetentionCheckMs)
			h.wantCode(h.deleteGroup("g"), kerr.NonEmptyGroup) // it has not expired, and has state
		})
	}
}

// The handler can know a new topic before the coordinator does, which then stores it without a name.
func TestShare_NamesATopicThatItLearnsOfLate(t *testing.T) {
	h, id := newConsumerHarness(t), uuid.UUID{77}
	h.skipReplayLaw = true
	change, effects, err := h.m.AlterShareOffsets(h.nowMs, "g", map[logrecord.ShareKey]int64{{Group: "g", Topic: id}: 0})
	if err != nil {
		t.Fatal(err)
	}
	h.apply(effects)
	effects, _ = h.m.FinishShareChange(h.nowMs, change, nil)
	h.apply(effects)
	if got := h.m.SharePartitions("g"); len(got) != 0 {
		t.Errorf("before the topic is known: %v", got)
	}
	h.setTopic("late", id, 1)
	if got := h.m.SharePartitions("g"); len(got) != 1 || got[0].Name != "late" {
		t.Errorf("once the topic is known: %v", got)
	}
}

// KAFKA-20910
func TestShare_ResetRaisesTheStateEpochIfALeaderMayHaveState(t *testing.T) {
	reset := func(h *consumerHarness, want int32) {
		t.Helper()
		change, effects, err := h.m.AlterShareOffsets(h.nowMs, "g", map[logrecord.ShareKey]int64{{Group: "g", Topic: idA}: 0})
		h.wantErr(err, nil)
		h.apply(effects)
		effects, _ = h.m.FinishShareChange(h.nowMs, change, nil)
		h.apply(effects)
		if change.StateEpoch != want {
			t.Errorf("state epoch %d, want %d", change.StateEpoch, want)
		}
	}
	h := newConsumerHarness(t)
	reset(h, 1)
	reset(h, 2)
	deletion, effects, _ := h.m.DeleteShareOffsets(h.nowMs, "g", func(string) bool { return true })
	h.apply(effects)
	effects, _ = h.m.FinishShareChange(h.nowMs, deletion, nil)
	h.apply(effects)
	reset(h, 3)
}

// Workers can start before their queue is created, and a single broker can get a second one.
func TestShare_OnlyAQueueGivesAWorkerFurtherPartitions(t *testing.T) {
	h, cfg := newConsumerHarness(t), defaultShareConfig("")
	h.skipReplayLaw = true
	h.env.Share = func(string) ShareConfig { return cfg }
	h.reload()
	var epochs [2]int32
	var got [2]int // the number of partitions that each member was last told
	for _, step := range []struct {
		queue, firstTakesAny bool
		want                 [2]int
	}{
		{firstTakesAny: true, want: [2]int{2, 2}},
		{queue: true, firstTakesAny: true, want: [2]int{4, 2}},
		{queue: true, want: [2]int{2, 2}},
	} {
		cfg.Queue = step.queue
		for beat := range 6 {
			h.sleep(2000)
			member := beat % 2
			request := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: fmt.Sprint(member), MemberEpoch: epochs[member]}
			if request.MemberEpoch == joinEpoch {
				request.SubscribedTopicNames = []string{topicA}
			}
			if member == 0 && step.firstTakesAny {
				queuewire.Put(&request.UnknownTags, queuewire.AnyPartition{})
			}
			response, change, effects := h.m.ShareHeartbeat(h.nowMs, &ShareHeartbeatRequest{ShareGroupHeartbeatRequest: request})
			h.apply(effects)
			if change != nil {
				effects, _ = h.m.FinishShareChange(h.nowMs, change, nil)
				h.apply(effects)
			}
			epochs[member] = response.MemberEpoch
			if a := response.Assignment; a != nil && len(a.TopicPartitions) > 0 {
				got[member] = len(a.TopicPartitions[0].Partitions)
			}
		}
		if got != step.want {
			t.Errorf("%+v: the members have %v partitions", step, got)
		}

	}
}
