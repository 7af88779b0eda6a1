package group

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/ext/queuewire"
)

func (h *harness) wantOffset(group, topic string, partition int32, offset int64) {
	h.t.Helper()
	p := h.fetch(group, topic, partition)
	if p.Offset != offset || p.ErrorCode != 0 {
		h.t.Fatalf("%s has %d committed for %s-%d (code %d), want %d", group, p.Offset, topic, partition, p.ErrorCode, offset)
	}
}

// V19: OffsetFetch echoes the leader epoch that was committed, -1 when none was; also after a restart.
func TestV19_LeaderEpochIsEchoed(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1, partition: 0, offset: 7, epoch: 5, metadata: "m"})
	h.mustCommit(commit{generation: -1, partition: 1, offset: 8, epoch: -1})
	h.mustCommit(commit{generation: -1, partition: 2, offset: 9, epoch: 0})
	for range 2 {
		for partition, want := range []int32{5, -1, 0, -1} {
			p := h.fetch("g", topicA, int32(partition))
			if p.LeaderEpoch != want {
				t.Errorf("partition %d: leader epoch %d, want %d", partition, p.LeaderEpoch, want)
			}
		}
		if p := h.fetch("g", topicA, 0); *p.Metadata != "m" || p.Offset != 7 {
			t.Errorf("%+v", p)
		}
		if p := h.fetch("g", topicA, 3); *p.Metadata != "" || p.Offset != -1 || p.ErrorCode != 0 {
			t.Errorf("nothing committed: %+v", p)
		}
		h.reload()
	}
}

func TestCommit_Fencing(t *testing.T) {
	h := newHarness(t)
	_, err := h.commitOffset(commit{w: who{id: "x"}, generation: 1, version: 9})
	h.wantErr(err, kerr.GroupIDNotFound)
	_, err = h.commitOffset(commit{w: who{id: "x"}, generation: 1, version: 8})
	h.wantErr(err, kerr.IllegalGeneration)

	ms, generation := h.stable(who{client: "A"}, who{client: "B", instance: "b"})
	h.mustCommit(commit{w: ms[0], generation: generation, offset: 1})
	_, err = h.commitOffset(commit{w: ms[0], generation: generation - 1})
	h.wantErr(err, kerr.IllegalGeneration)
	_, err = h.commitOffset(commit{w: who{id: "x"}, generation: generation})
	h.wantErr(err, kerr.UnknownMemberID)
	_, err = h.commitOffset(commit{generation: -1}) // a simple consumer, while the group is in use
	h.wantErr(err, kerr.UnknownMemberID)
	_, err = h.commitOffset(commit{w: ms[0], generation: -1})
	h.wantErr(err, kerr.IllegalGeneration)
	_, err = h.commitOffset(commit{w: who{id: "x", instance: "b"}, generation: generation})
	h.wantErr(err, kerr.FencedInstanceID)

	// Members may commit what they have read while the group prepares, not while the leader assigns.
	join := h.join(who{old: true})
	h.mustCommit(commit{w: ms[0], generation: generation, offset: 2})
	h.join(ms[0])
	h.join(ms[1])
	h.wantState("g", "CompletingRebalance")
	_, err = h.commitOffset(commit{w: ms[0], generation: generation + 1})
	h.wantErr(err, kerr.RebalanceInProgress)
	h.wantCode(h.joined(join).ErrorCode, nil)
	h.wantOffset("g", topicA, 0, 2)
}

func TestCommit_KeepsTheSessionAlive(t *testing.T) {
	h := newHarness(t)
	ms, generation := h.stable(who{client: "A"})
	for range 3 {
		h.sleep(9000)
		h.mustCommit(commit{w: ms[0], generation: generation})
	}
	h.wantState("g", "Stable")
}

func TestCommit_MetadataSize(t *testing.T) {
	h := newHarness(t)
	h.cfg.OffsetMetadataMaxSize = 10
	for _, test := range []struct {
		metadata string
		want     *kerr.Error
	}{
		{strings.Repeat("x", 10), nil},
		{strings.Repeat("x", 11), kerr.OffsetMetadataTooLarge},
		{strings.Repeat("ä", 10), nil}, // 20 bytes, 10 UTF-16 units
		{strings.Repeat("😀", 5), nil},
		{strings.Repeat("😀", 6), kerr.OffsetMetadataTooLarge},
	} {
		code, err := h.commitOffset(commit{generation: -1, metadata: test.metadata})
		h.wantErr(err, nil)
		h.wantCode(code, test.want)
	}
}

func TestFetch_All(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1, topic: topicB, partition: 1, offset: 4})
	h.mustCommit(commit{generation: -1, topic: topicA, partition: 2, offset: 3})
	h.mustCommit(commit{generation: -1, topic: topicA, partition: 0, offset: 2})
	resp := h.m.FetchOffsets(&kmsg.OffsetFetchRequestGroup{Group: "g"}, allowUnstable)
	if len(resp.Topics) != 2 || resp.Topics[0].Topic != topicA || len(resp.Topics[0].Partitions) != 2 || resp.Topics[0].Partitions[0].Offset != 2 ||
		resp.Topics[1].Partitions[0].Offset != 4 {
		t.Errorf("%+v", resp)
	}
	if resp := h.m.FetchOffsets(&kmsg.OffsetFetchRequestGroup{Group: "none"}, allowUnstable); resp.ErrorCode != 0 || len(resp.Topics) != 0 {
		t.Errorf("%+v", resp)
	}
}

func TestFetch_ByTopicID(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1, offset: 3})
	if p := h.fetchOf("g", topicA, 0, idA, allowUnstable); p.Offset != 3 {
		t.Errorf("%+v", p)
	}
	if p := h.fetchOf("g", topicA, 0, idB, allowUnstable); p.Offset != -1 || p.ErrorCode != 0 {
		t.Errorf("a topic made anew inherits the offset: %+v", p)
	}
}

func TestFetch_RequireStable(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1, offset: 3})
	producer := machine.Producer{ID: 9, Epoch: 1}
	pending := func(offset int64) {
		h.m.Replay(100+offset, producer, &offsetRecord{group: "g", topic: topicA, offset: &committedOffset{offset: offset, offsetDetails: &offsetDetails{expiresAtMs: neverExpires}}})
	}
	pending(10)
	if p := h.fetchOf("g", topicA, 0, idA, requireStable); p.ErrorCode != kerr.UnstableOffsetCommit.Code || p.Offset != -1 {
		t.Errorf("%+v", p)
	}
	if p := h.fetchOf("g", topicA, 0, idA, allowUnstable); p.Offset != 3 {
		t.Errorf("%+v", p)
	}
	h.m.ReplayEndTxn(producer, abortMarker)
	if p := h.fetchOf("g", topicA, 0, idA, requireStable); p.Offset != 3 {
		t.Errorf("%+v", p)
	}
	pending(11)
	h.m.ReplayEndTxn(producer, commitMarker)
	if p := h.fetchOf("g", topicA, 0, idA, requireStable); p.Offset != 11 {
		t.Errorf("%+v", p)
	}

	// A commit that came after that of the transaction wins, whenever the transaction ends.
	pending(12)
	h.m.Replay(1000, machine.NoProducer, &offsetRecord{group: "g", topic: topicA, offset: &committedOffset{offset: 13, offsetDetails: &offsetDetails{expiresAtMs: neverExpires}}})
	h.m.ReplayEndTxn(producer, commitMarker)
	if p := h.fetchOf("g", topicA, 0, idA, requireStable); p.Offset != 13 {
		t.Errorf("%+v", p)
	}

	// A tombstone takes pending offsets with it.
	pending(14)
	h.m.Replay(1001, machine.NoProducer, &offsetRecord{group: "g", topic: topicA})
	h.m.ReplayEndTxn(producer, commitMarker)
	if p := h.fetchOf("g", topicA, 0, idA, requireStable); p.Offset != -1 {
		t.Errorf("%+v", p)
	}
	if len(h.m.offsets.open) != 0 || len(h.m.offsets.pending) != 0 || h.m.offsets.count != 0 {
		t.Errorf("left over: %+v", h.m.offsets)
	}
}

// V22: deleting a group forgets it for good.
func TestV22_DeleteGroup(t *testing.T) {
	h := newHarness(t)
	ms, generation := h.stable(who{client: "A"})
	h.mustCommit(commit{w: ms[0], generation: generation, offset: 3})
	h.mustCommit(commit{w: ms[0], generation: generation, topic: topicB, offset: 4})
	h.wantCode(h.deleteGroup("g"), kerr.NonEmptyGroup)
	h.wantCode(h.deleteGroup("none"), kerr.GroupIDNotFound)
	h.leave(ms[0])
	h.wantState("g", "Empty")
	h.wantOffset("g", topicA, 0, 3)
	h.wantCode(h.deleteGroup("g"), nil)
	for range 2 {
		h.wantState("g", "Dead")
		h.wantOffset("g", topicA, 0, -1)
		if list := h.m.ListGroups(NewFilter(nil, nil)); len(list) != 0 {
			t.Errorf("listed: %+v", list)
		}
		h.wantCode(h.deleteGroup("g"), kerr.GroupIDNotFound)
		h.reload()
	}

	// A group that joined but never committed, and one of which only an id was handed out.
	h.newID(who{group: "joined"})
	h.wantCode(h.deleteGroup("joined"), nil)
	h.sleep(60_000)
	h.wantState("joined", "Dead")
}

// V22: offsets of a topic that a member reads are not deleted, others are.
func TestV22_DeleteOffsets(t *testing.T) {
	h := newHarness(t)
	_, err := h.deleteOffset("none", topicA, 0)
	h.wantErr(err, kerr.GroupIDNotFound)
	ms, generation := h.stable(who{client: "A", topics: []string{topicA}})
	h.mustCommit(commit{w: ms[0], generation: generation, offset: 3})
	h.mustCommit(commit{w: ms[0], generation: generation, topic: topicB, offset: 4})
	for topic, want := range map[string]*kerr.Error{topicA: kerr.GroupSubscribedToTopic, topicB: nil} {
		code, err := h.deleteOffset("g", topic, 0)
		h.wantErr(err, nil)
		h.wantCode(code, want)
	}
	h.wantOffset("g", topicA, 0, 3)
	h.wantOffset("g", topicB, 0, -1)
	code, err := h.deleteOffset("g", topicB, 9)
	h.wantErr(err, nil)
	h.wantCode(code, nil)
	h.leave(ms[0])
	code, _ = h.deleteOffset("g", topicA, 0)
	h.wantCode(code, nil)
	h.reload()
	h.wantOffset("g", topicA, 0, -1)

	// What members of other types read is not known.
	h.stable(who{group: "c", kind: "connect"})
	_, err = h.deleteOffset("c", topicA, 0)
	h.wantErr(err, kerr.NonEmptyGroup)
}

// V22: after a topic is deleted its commits are gone; those of a namesake that was made meanwhile stay.
func TestV22_DeleteTopic(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1, offset: 3})
	h.mustCommit(commit{generation: -1, topic: topicB, offset: 4})
	h.mustCommit(commit{w: who{group: "h"}, generation: -1, offset: 5})
	h.apply(h.m.TopicsDeleted(h.nowMs, []DeletedTopic{{Name: topicA, ID: idA}, {Name: topicB, ID: [16]byte{1}}}))
	for range 2 {
		h.wantOffset("g", topicA, 0, -1)
		h.wantOffset("h", topicA, 0, -1)
		h.wantOffset("g", topicB, 0, 4)
		h.reload()
	}
}

func TestTopicsDeleted_CostsNothingForOtherGroups(t *testing.T) {
	allocations := func(groups int) float64 {
		h := newHarness(t)
		for i := range groups {
			h.mustCommit(commit{w: who{group: fmt.Sprint(i)}, generation: -1})
		}
		return testing.AllocsPerRun(10, func() { h.m.TopicsDeleted(h.nowMs, []DeletedTopic{{Name: topicB}}) })
	}
	if few, many := allocations(1), allocations(50); many > few {
		t.Errorf("%v allocations beside one group, and %v beside 50", few, many)
	}
}

const day = 24 * 3600_000

func TestExpire(t *testing.T) {
	t.Run("of a group that was never joined, by offset", func(t *testing.T) {
		h := newHarness(t)
		h.mustCommit(commit{generation: -1, partition: 0})
		h.sleep(day)
		h.mustCommit(commit{generation: -1, partition: 1})
		h.sleep(6*day + 600_000)
		h.wantOffset("g", topicA, 0, -1)
		h.wantOffset("g", topicA, 1, 0)
		h.sleep(day)
		h.wantState("g", "Dead")
	})
	t.Run("of an empty group, from when the last member left", func(t *testing.T) {
		h := newHarness(t)
		ms, generation := h.stable(who{})
		h.mustCommit(commit{w: ms[0], generation: generation})
		for range 10 * day / 9000 {
			h.nowMs += 9000
			e, _ := h.m.Heartbeat(h.nowMs, &kmsg.HeartbeatRequest{Group: "g", MemberID: ms[0].id, Generation: generation})
			_ = e
		}
		h.leave(ms[0])
		h.sleep(7*day - 1)
		h.wantOffset("g", topicA, 0, 0)
		h.sleep(600_001)
		h.wantState("g", "Dead")
		h.reload()
		h.wantState("g", "Dead")
	})
	t.Run("of an empty group, not before a later commit is as old", func(t *testing.T) {
		h := newHarness(t)
		ms, generation := h.stable(who{})
		h.mustCommit(commit{w: ms[0], generation: generation, partition: 0})
		h.leave(ms[0])
		h.sleep(6 * day)
		h.mustCommit(commit{generation: -1, partition: 1}) // a reset, or a consumer that assigns itself
		h.reload()
		h.sleep(7*day - 1)
		h.wantOffset("g", topicA, 0, -1)
		h.wantOffset("g", topicA, 1, 0)
		h.sleep(600_001)
		h.wantState("g", "Dead")
	})
	t.Run("of a group in use, only of topics that nobody reads", func(t *testing.T) {
		h := newHarness(t)
		h.cfg.OffsetsRetentionMs = 1000
		ms, generation := h.stable(who{sessionMs: 3600_000})
		h.mustCommit(commit{w: ms[0], generation: generation})
		h.mustCommit(commit{w: ms[0], generation: generation, topic: topicB})
		h.sleep(600_000)
		h.wantOffset("g", topicA, 0, 0)
		h.wantOffset("g", topicB, 0, -1)
		h.wantState("g", "Stable")
	})
	t.Run("not while the group rebalances", func(t *testing.T) {
		h := newHarness(t)
		h.cfg.OffsetsRetentionMs = 1000
		ms, generation := h.stable(who{sessionMs: 3600_000, timeoutMs: 3600_000}, who{sessionMs: 3600_000, timeoutMs: 3600_000})
		h.mustCommit(commit{w: ms[0], generation: generation, topic: topicB})
		h.join(ms[0])
		h.sleep(600_000)
		h.wantOffset("g", topicB, 0, 0)
	})
	t.Run("not of members whose metadata cannot be read", func(t *testing.T) {
		h := newHarness(t)
		h.cfg.OffsetsRetentionMs = 1000
		ms, generation := h.stable(who{sessionMs: 3600_000, kind: "connect"})
		h.mustCommit(commit{w: ms[0], generation: generation, topic: topicB})
		h.sleep(600_000)
		h.wantOffset("g", topicB, 0, 0)
	})
	t.Run("by their own time", func(t *testing.T) {
		h := newHarness(t)
		h.mustCommit(commit{generation: -1, partition: 0, retention: 1000, version: 4})
		h.mustCommit(commit{generation: -1, partition: 1, retention: 1 << 62, version: 4})
		h.mustCommit(commit{generation: -1, partition: 2, retention: -5, version: 4})
		h.sleep(600_000)
		h.wantOffset("g", topicA, 0, -1)
		h.wantOffset("g", topicA, 1, 0)
		h.wantOffset("g", topicA, 2, -1)
	})
	t.Run("and groups of which nothing is left", func(t *testing.T) {
		h := newHarness(t)
		h.newID(who{})
		h.wantState("g", "Empty")
		h.sleep(600_000)
		h.wantState("g", "Dead")
		h.reload()
		h.wantState("g", "Dead")
	})
}

func TestDelete_IsSplitOnlyIfTooLarge(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1})
	request := &kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{
		Topic: topicA, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}},
	}}}
	for limit, want := range map[int]bool{1000: false, 70: true} {
		h.cfg.MaxBatchBytes = limit
		_, group := h.m.DeleteGroups(h.nowMs, []string{"g"})
		_, offsets, err := h.m.DeleteOffsets(h.nowMs, request)
		if err != nil || group.Splittable != want || offsets.Splittable != want {
			t.Errorf("with a limit of %d bytes: DeleteGroups %+v, OffsetDelete %+v, %v", limit, group, offsets, err)
		}
	}
}

func TestCommit_GenerationZeroCreatesNoGroup(t *testing.T) {
	h := newHarness(t)
	_, err := h.commitOffset(commit{generation: 0})
	h.wantErr(err, kerr.GroupIDNotFound)
}

func TestExpire_KeepsAGroupWithMembersAndNoOffsets(t *testing.T) {
	h := newHarness(t)
	h.stable(who{sessionMs: 3600_000})
	h.sleep(h.cfg.OffsetsRetentionCheckMs)
	h.wantState("g", "Stable")
}

func TestExpire_AtTheRequestedTime(t *testing.T) {
	h := newHarness(t)
	untilCheckMs := h.cfg.OffsetsRetentionCheckMs
	h.mustCommit(commit{generation: -1, partition: 0, retention: untilCheckMs, version: 4})
	h.mustCommit(commit{generation: -1, partition: 1, retention: untilCheckMs + 1, version: 4})
	h.sleep(untilCheckMs)
	h.wantOffset("g", topicA, 0, -1)
	h.wantOffset("g", topicA, 1, 0)
}

// Without that offset, the dead letters that were redriven would be listed again.
func TestExpire_KeepsTheListOfSettledDeadLetters(t *testing.T) {
	h := newHarness(t)
	h.env.DeadLetterTopic = func(queue string) string { return map[string]string{"jobs": topicA}[queue] }
	h.reload()
	redrive := who{group: "jobs" + queuewire.RedriveSuffix}
	h.mustCommit(commit{w: redrive, generation: -1, topic: topicA, partition: 0, metadata: queuewire.SettledPrefix})
	h.mustCommit(commit{w: redrive, generation: -1, topic: topicA, partition: 1})
	h.mustCommit(commit{w: redrive, generation: -1, topic: topicB, partition: 0, metadata: queuewire.SettledPrefix})
	h.sleep(h.cfg.OffsetsRetentionMs)
	h.wantOffset(redrive.group, topicA, 0, 0)
	h.wantOffset(redrive.group, topicA, 1, -1)
	h.wantOffset(redrive.group, topicB, 0, -1)
}

func TestCommit_AnEmptyGroupChecksOnlyTheGeneration(t *testing.T) {
	h := newHarness(t)
	ms, _ := h.stable(who{})
	h.leave(ms[0])
	h.mustCommit(commit{w: ms[0], generation: -1})
	_, err := h.commitOffset(commit{w: ms[0], generation: 0})
	h.wantErr(err, kerr.UnknownMemberID)
}

func TestCommit_AFullNodeRefusesOnlyAGroupWithoutOffsets(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1, offset: 1})
	h.env.Admit = func() error { return kerr.PolicyViolation }
	h.reload()
	_, err := h.commitOffset(commit{w: who{group: "new"}, generation: -1})
	h.wantErr(err, kerr.PolicyViolation)
	h.wantOffset("new", topicA, 0, -1)
	h.mustCommit(commit{generation: -1, offset: 2})
	h.wantOffset("g", topicA, 0, 2)
}

func TestExpire_LeavesIdleOffsetsToTheDriver(t *testing.T) {
	h := newHarness(t)
	h.cfg.KeepsIdleOffsets = true
	h.mustCommit(commit{generation: -1, partition: 0})
	h.mustCommit(commit{generation: -1, partition: 1, retention: 1000, version: 4})
	h.sleep(h.cfg.OffsetsRetentionCheckMs)
	h.mustCommit(commit{generation: -1, partition: 2})
	h.wantOffset("g", topicA, 1, -1)
	for _, step := range []struct {
		afterMs int64
		idle    int
	}{{0, 0}, {h.cfg.OffsetsRetentionMs - 1, 1}, {1, 2}} {
		h.sleep(step.afterMs)
		if idle := slices.Collect(h.m.IdleOffsets(h.nowMs)); len(idle) != step.idle || h.m.IsIdle(h.nowMs, "g") != (step.idle == 2) {
			t.Errorf("idle: %v; want %d", idle, step.idle)
		}
	}
	h.wantOffset("g", topicA, 0, 0)
	if e := h.m.ExpireIdle(h.nowMs, func(o IdleOffset) bool { return o.Partition == 2 }); len(e.Records) != 1 {
		t.Errorf("%d tombstones; want that of one offset", len(e.Records))
	}
	h.stable(who{})
	if h.m.IsIdle(h.nowMs, "g") {
		t.Error("a group with a member is idle")
	}
}

func TestIdleOffsets_LeavesOutAnOffsetWithItsOwnExpiry(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1, partition: 0})
	h.mustCommit(commit{generation: -1, partition: 1, retention: 1000, version: 4})
	if idle := slices.Collect(h.m.IdleOffsets(h.nowMs + h.cfg.OffsetsRetentionMs)); len(idle) != 1 || idle[0].Partition != 0 {
		t.Errorf("idle: %v", idle)
	}
}

// A log may have a group's tombstone without those of its offsets.
func TestIdleOffsets_LeavesOutOffsetsWithoutAGroup(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1})
	h.apply(machine.Effects{Records: h.m.groups["g"].tombstones()})
	if idle := slices.Collect(h.m.IdleOffsets(h.nowMs + h.cfg.OffsetsRetentionMs)); len(idle) != 0 {
		t.Errorf("idle: %v", idle)
	}
}

func TestIdleOffsetsAndUnusedGroups_StopWhenAsked(t *testing.T) {
	h := newHarness(t)
	for _, id := range []string{"g", "other"} {
		h.mustCommit(commit{w: who{group: id}, generation: -1, partition: 0})
		h.mustCommit(commit{w: who{group: id}, generation: -1, partition: 1})
	}
	var offsets, groups int
	h.m.IdleOffsets(h.nowMs + h.cfg.OffsetsRetentionMs)(func(IdleOffset) bool {
		offsets++
		return false
	})
	h.m.UnusedGroups()(func(UnusedGroup) bool {
		groups++
		return false
	})
	if offsets != 1 || groups != 1 {
		t.Errorf("%d offsets and %d groups were yielded", offsets, groups)
	}
}

func TestIsIdle_AGroupWithoutOffsetsIsIdleOnceItsMembersHaveLeft(t *testing.T) {
	h := newHarness(t)
	absent := h.m.IsIdle(h.nowMs, "g")
	members, _ := h.stable(who{})
	joined := h.m.IsIdle(h.nowMs, "g")
	h.leave(members[0])
	if left := h.m.IsIdle(h.nowMs, "g"); absent || joined || !left {
		t.Errorf("idle before it exists: %t, with a member: %t, after that has left: %t", absent, joined, left)
	}
}

func TestUnusedGroups_LeavesOutMembersShareGroupsAndRedrives(t *testing.T) {
	h := newConsumerHarness(t)
	h.env.DeadLetterTopic = func(queue string) string {
		if queue == "gone" {
			return ""
		}
		return topicA
	}
	h.reload()
	h.stable(who{group: "joined"})
	for _, epoch := range []int32{joinEpoch, leaveEpoch} {
		resp, _, effects := h.m.ShareHeartbeat(h.nowMs, &ShareHeartbeatRequest{ShareGroupHeartbeatRequest: &kmsg.ShareGroupHeartbeatRequest{
			GroupID: "jobs", MemberID: "x", MemberEpoch: epoch, SubscribedTopicNames: []string{topicA},
		}})
		h.apply(effects)
		h.wantCode(resp.ErrorCode, nil)
	}
	for _, id := range []string{"abandoned", "gone" + queuewire.RedriveSuffix, "jobs" + queuewire.RedriveSuffix} {
		h.mustCommit(commit{w: who{group: id}, generation: -1})
	}
	var got []string
	for u := range h.m.UnusedGroups() {
		got = append(got, u.ID)
	}
	slices.Sort(got)
	if want := []string{"abandoned", "gone" + queuewire.RedriveSuffix}; !slices.Equal(got, want) {
		t.Errorf("unused: %q, want %q", got, want)
	}
}

func TestExpireUnused_SkipsAGroupThatHasBeenDeleted(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1})
	unused := slices.Collect(h.m.UnusedGroups())
	h.wantCode(h.deleteGroup("g"), nil)
	if expired, effects := h.m.ExpireUnused(h.nowMs, unused); len(unused) != 1 || len(expired) != 0 || len(effects.Records) != 0 {
		t.Errorf("of %v, %q have expired with %d records", unused, expired, len(effects.Records))
	}
}

func TestExpireUnused_SparesQueuesTransactionsAndGroupsThatHaveReturned(t *testing.T) {
	h := newHarness(t)
	h.env.DeadLetterTopic = func(queue string) string { return map[string]string{"jobs": topicA}[queue] }
	h.reload()
	for _, id := range []string{"abandoned", "returns", "in-transaction", "jobs" + queuewire.RedriveSuffix} {
		h.mustCommit(commit{w: who{group: id}, generation: -1})
	}
	if code, err := h.commitInTxn(commit{w: who{group: "in-transaction"}, generation: -1}); code != 0 || err != nil {
		t.Fatal(code, err)
	}
	unused := slices.Collect(h.m.UnusedGroups())
	h.sleep(1)
	h.mustCommit(commit{w: who{group: "returns"}, generation: -1})
	expired, effects := h.m.ExpireUnused(h.nowMs, unused)
	h.apply(effects)
	if !slices.Equal(expired, []string{"abandoned"}) {
		t.Errorf("%v have expired", expired)
	}
	h.wantOffset("abandoned", topicA, 0, -1)
	h.wantOffset("returns", topicA, 0, 0)
}
