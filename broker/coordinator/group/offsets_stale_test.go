package group

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// takeOver reports that partition 0 of topic a has ended at offset 10 when its leader took over, at a time.
func (h *harness) takeOver(atMs int64, topicID [16]byte) error {
	h.t.Helper()
	topics := []losswire.TopicTakeovers{{Name: topicA, ID: topicID, Takeovers: []losswire.Takeover{{EndOffset: 10, BeforeMs: atMs}}}}
	_, effects, err := h.m.CheckOffsets(h.nowMs, topics)
	h.apply(effects)
	return err
}

// wantPosition checks the offset that the group fetches, the one that delete on ack sees, and the marks.
func (h *harness) wantPosition(fetched, read int64, marks int) {
	h.t.Helper()
	got := fmt.Sprint(h.fetch("g", topicA, 0).Offset, h.m.offsets.get("g", topicA, 0).position(), len(h.m.StaleOffsets()))
	if want := fmt.Sprint(fetched, read, marks); got != want {
		h.t.Fatalf("got %s, want %s", got, want)
	}
}

func TestCheckOffsets_LowersAMembersOffset(t *testing.T) {
	for name, test := range map[string]struct {
		leaderEpoch int32
		wantState   string
	}{
		"with a leader epoch, the member notices the loss": {4, "Stable"},
		"without one, it must join again":                  {noLeaderEpoch, "Empty"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			members, generation := h.stable(who{client: "a"})
			h.mustCommit(commit{w: members[0], generation: generation, offset: 20, epoch: test.leaderEpoch})
			h.reload()
			h.sleep(1)
			takeoverMs := h.nowMs
			h.mustCommit(commit{w: members[0], generation: generation, offset: 20, epoch: test.leaderEpoch}) // an automatic commit
			h.wantErr(h.takeOver(takeoverMs, idA), nil)
			h.wantPosition(10, 10, 0)
			h.wantState("g", test.wantState)
			if epoch := h.fetch("g", topicA, 0).LeaderEpoch; epoch != noLeaderEpoch {
				t.Errorf("the lowered offset has leader epoch %d", epoch)
			}
		})
	}
}

func TestCheckOffsets_NeedsEvidence(t *testing.T) {
	for name, test := range map[string]struct {
		offset, takeoverAfterMs int64
		topicID                 [16]byte
	}{
		"the end of the log":       {10, 1, idA},
		"a commit of new records":  {20, 0, idA},
		"a topic of the same name": {20, 1, idB},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			members, generation := h.stable(who{client: "a"})
			h.mustCommit(commit{w: members[0], generation: generation, offset: test.offset, epoch: noLeaderEpoch})
			h.wantErr(h.takeOver(h.nowMs+test.takeoverAfterMs, test.topicID), nil)
			h.wantPosition(test.offset, test.offset, 0)
			h.wantState("g", "Stable")
		})
	}
}

func TestCheckOffsets_OnlyMarksAnotherOffset(t *testing.T) {
	marked := func(t *testing.T) *harness {
		h := newHarness(t)
		h.mustCommit(commit{generation: -1, offset: 20, epoch: noLeaderEpoch})
		h.wantErr(h.takeOver(h.nowMs+1, idA), nil)
		h.reload()
		h.wantPosition(20, 10, 1)
		return h
	}
	t.Run("also once the group has members", func(t *testing.T) {
		h := newHarness(t)
		h.mustCommit(commit{generation: -1, offset: 20, epoch: noLeaderEpoch})
		h.stable(who{client: "a"})
		h.wantErr(h.takeOver(h.nowMs, idA), nil)
		_, effects, _ := h.m.CheckOffsets(h.nowMs, []losswire.TopicTakeovers{{Name: topicA, Takeovers: []losswire.Takeover{{EndOffset: 5, BeforeMs: h.nowMs}}}})
		h.apply(effects)
		h.wantPosition(20, 5, 1)
	})
	t.Run("until a reset", func(t *testing.T) {
		h := marked(t)
		h.mustCommit(commit{generation: -1, offset: 10})
		h.wantPosition(10, 10, 0)
	})
	t.Run("until a deletion", func(t *testing.T) {
		h := marked(t)
		h.wantCode(h.deleteGroup("g"), nil)
		if marks := h.m.StaleOffsets(); marks != nil {
			t.Errorf("%+v", marks)
		}
	})
	t.Run("for a day if the group skips the records", func(t *testing.T) {
		h := marked(t)
		h.mustCommit(commit{generation: -1, offset: 20, epoch: noLeaderEpoch})
		h.sleep(skippedForMs - 1)
		h.mustCommit(commit{generation: -1, offset: 25, epoch: noLeaderEpoch})
		h.wantPosition(25, 10, 1)
		h.sleep(1)
		h.mustCommit(commit{generation: -1, offset: 26, epoch: noLeaderEpoch})
		h.wantPosition(26, 26, 0)
	})
	t.Run("also if a consumer resets its position to the log's end", func(t *testing.T) {
		h := marked(t)
		h.mustCommit(commit{generation: -1, offset: 17, epoch: 6})
		h.wantPosition(17, 10, 1)
	})
}

func TestCheckOffsets_IgnoresTheLoweredCommitIfItComesAgain(t *testing.T) {
	for name, test := range map[string]struct {
		lostEpoch, epoch int32
		offset, want     int64
	}{
		"the same commit":                {4, 4, 20, 10},
		"that offset after new records":  {4, 5, 20, 20},
		"a client with a constant epoch": {4, 4, 21, 21},
		"a client without leader epochs": {noLeaderEpoch, noLeaderEpoch, 20, 20},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			members, generation := h.stable(who{client: "a"})
			h.mustCommit(commit{w: members[0], generation: generation, offset: 20, epoch: test.lostEpoch})
			h.wantErr(h.takeOver(h.nowMs+1, idA), nil)
			again := commit{w: members[0], generation: generation, offset: test.offset, epoch: test.epoch}
			if test.lostEpoch == noLeaderEpoch { // its member has been removed
				again = commit{generation: -1, offset: test.offset, epoch: test.epoch}
			}
			h.mustCommit(again)
			h.wantPosition(test.want, test.want, 0)
		})
	}
}

func TestCheckOffsets_RepairsAMarkedGroupAfterASecondLoss(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1, offset: 20, epoch: noLeaderEpoch})
	h.wantErr(h.takeOver(h.nowMs+1, idA), nil)
	h.mustCommit(commit{generation: -1, offset: 35, epoch: 6})
	_, effects, _ := h.m.CheckOffsets(h.nowMs, []losswire.TopicTakeovers{{Name: topicA, Takeovers: []losswire.Takeover{{EndOffset: 25, BeforeMs: h.nowMs + 1}}}})
	h.apply(effects)
	h.wantPosition(25, 10, 1)
}

func TestCheckOffsets_TakesTheLowestEndOfSeveralTakeovers(t *testing.T) {
	for _, ends := range [][2]int64{{10, 15}, {15, 10}} {
		h := newHarness(t)
		h.mustCommit(commit{generation: -1, offset: 20, epoch: 4})
		takeovers := []losswire.Takeover{{EndOffset: ends[0], BeforeMs: h.nowMs + 1}, {EndOffset: ends[1], BeforeMs: h.nowMs + 1}}
		_, effects, _ := h.m.CheckOffsets(h.nowMs, []losswire.TopicTakeovers{{Name: topicA, Takeovers: takeovers}})
		h.apply(effects)
		h.wantPosition(10, 10, 0)
	}
}

// A consumer that assigns its partitions is no member, and librdkafka does not check the epoch at its start.
func TestCheckOffsets_LowersAnOffsetWithALeaderEpoch(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1, offset: 20, epoch: 4})
	h.wantErr(h.takeOver(h.nowMs+1, idA), nil)
	h.wantPosition(10, 10, 0)
}

func TestCheckOffsets_ARepeatedReportSparesOnlyAnOperatorsOffset(t *testing.T) {
	for name, test := range map[string]struct {
		byMember bool
		epoch    int32
		want     int64
	}{
		"a member":                      {true, noLeaderEpoch, 10},
		"an epoch that the loss cut":    {false, 3, 10},
		"no epoch":                      {false, noLeaderEpoch, 20},
		"an epoch that had ended":       {false, 2, 20},
		"the epoch of the first record": {false, 5, 20},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			c := commit{generation: -1, offset: 20, epoch: test.epoch}
			if test.byMember {
				members, generation := h.stable(who{client: "a"})
				c.w = members[0]
				c.generation = generation
			}
			h.mustCommit(c)
			again := losswire.Takeover{EndOffset: 10, LastEpoch: 3, LeaderEpoch: 5, BeforeMs: h.nowMs + 1, ConsumersOnly: true}
			_, effects, _ := h.m.CheckOffsets(h.nowMs, []losswire.TopicTakeovers{{Name: topicA, Takeovers: []losswire.Takeover{again}}})
			h.apply(effects)
			h.wantPosition(test.want, test.want, 0)
			if !test.byMember {
				h.mustCommit(c)
				h.wantPosition(20, 20, 0)
			}
		})
	}
}

// A new transaction coordinator may commit the offset at any moment, so the leader must ask again.
func TestCheckOffsets_WaitsForATransactionsOffset(t *testing.T) {
	h := newHarness(t)
	takeovers := []losswire.TopicTakeovers{{Name: topicA, Takeovers: []losswire.Takeover{{EndOffset: 10, BeforeMs: h.nowMs + 1}}}}
	pending := func(topic string, partition int32, offset int64) error {
		c := &committedOffset{offset: offset, committedAtMs: h.nowMs, offsetDetails: &offsetDetails{}}
		h.m.Replay(offset, machine.Producer{ID: 9}, &offsetRecord{group: "g", topic: topic, partition: partition, offset: c})
		_, _, err := h.m.CheckOffsets(h.nowMs, takeovers)
		return err
	}
	h.wantErr(pending(topicB, 0, 20), nil)
	h.wantErr(pending(topicA, 1, 20), nil)
	h.wantErr(pending(topicA, 0, 10), nil)
	h.wantErr(pending(topicA, 0, 20), kerr.UnstableOffsetCommit)
}

// endEpoch ends leader epoch 4 at offset 10, with a possible loss.
func (h *harness) endEpoch() {
	takeover := losswire.Takeover{EndOffset: 10, LeaderEpoch: 5, BeforeMs: h.nowMs}
	h.env.LostEpochEnd = func(_ uuid.UUID, _ int32, epoch record.LeaderEpoch) (losswire.Takeover, bool) {
		return takeover, takeover.MayHaveCut(epoch)
	}
	h.m.env.LostEpochEnd = h.env.LostEpochEnd
	h.sleep(1)
}

func TestCommit_LowersAPositionBeyondItsEpoch(t *testing.T) {
	type step struct {
		offset int64
		epoch  int32
		want   int64
	}
	for name, steps := range map[string][]step{
		"the first commit of the group":  {{20, 4, 10}},
		"until it has read a new record": {{5, 4, 5}, {20, 4, 10}, {20, 4, 10}, {11, 5, 11}},
		"the end of the epoch":           {{10, 4, 10}, {20, 4, 10}},
		"a client with a constant epoch": {{11, 4, 10}, {12, 4, 12}, {13, 4, 13}},
		"another epoch":                  {{20, 5, 20}},
		"no epoch":                       {{20, noLeaderEpoch, 20}},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			members, generation := h.stable(who{client: "a"})
			h.endEpoch()
			for _, s := range steps {
				h.mustCommit(commit{w: members[0], generation: generation, offset: s.offset, epoch: s.epoch})
				h.wantPosition(s.want, s.want, 0)
			}
		})
	}
	t.Run("an operator", func(t *testing.T) {
		h := newHarness(t)
		h.endEpoch()
		h.mustCommit(commit{generation: -1, offset: 20, epoch: 4})
		h.mustCommit(commit{generation: -1, offset: 21, epoch: 4})
		h.wantPosition(21, 21, 0)
		if want := (losswire.StaleOffset{Group: "g", Topic: topicA, Offset: 20, EndOffset: 10}); len(h.outside) != 1 || h.outside[0] != want {
			t.Errorf("reported %+v", h.outside)
		}
	})
}

// Some libraries commit leader epoch 0 unless the application fills it in.
func TestCommit_OnlyAnEarlierMemberCanHoldALostPosition(t *testing.T) {
	wantStored := func(h *harness, want int64) {
		if got := h.m.offsets.get("g", topicA, 0).offset; got != want {
			h.t.Errorf("the group is at %d, want %d", got, want)
		}
	}
	// Each function joins a member, and returns its commit.
	for name, begin := range map[string]func(*testing.T) (*harness, func(id string) commit){
		"classic": func(t *testing.T) (*harness, func(string) commit) {
			h := newHarness(t)
			return h, func(id string) commit {
				members, generation := h.stable(who{client: id})
				return commit{w: members[0], generation: generation, offset: 20}
			}
		},
		"consumer": func(t *testing.T) (*harness, func(string) commit) {
			h := newConsumerHarness(t)
			return h.harness, func(id string) commit {
				response := h.send((&consumer{id: id, topics: []string{topicA}}).request())
				return commit{w: who{id: id}, generation: response.MemberEpoch, offset: 20}
			}
		},
		"streams": func(t *testing.T) (*harness, func(string) commit) {
			h := newStreamsHarness(t)
			return h.harness, func(id string) commit {
				response := h.send((&streamThread{id: id}).request())
				return commit{w: who{id: id}, generation: response.MemberEpoch, offset: 20}
			}
		},
	} {
		t.Run(name+", a later member", func(t *testing.T) {
			h, join := begin(t)
			h.endEpoch()
			h.mustCommit(join("later"))
			wantStored(h, 20)
		})
		t.Run(name+", an earlier member from the log", func(t *testing.T) {
			h, join := begin(t)
			earlier := join("earlier")
			h.endEpoch()
			h.reload()
			h.mustCommit(earlier)
			wantStored(h, 10)
		})
	}
}

func TestCommit_ASuccessorMayReachALoweredPosition(t *testing.T) {
	for name, lower := range map[string]func(*harness, commit){
		"a late commit": func(h *harness, c commit) {
			h.endEpoch()
			h.mustCommit(c)
		},
		"a commit before the takeover": func(h *harness, c commit) {
			h.mustCommit(c)
			h.endEpoch()
			h.wantErr(h.takeOver(h.nowMs, idA), nil)
			h.sleep(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			members, generation := h.stable(who{client: "a", instance: "static"})
			lower(h, commit{w: members[0], generation: generation, offset: 20})
			h.wantPosition(10, 10, 0)
			joined := h.joined(h.join(who{client: "a", instance: "static"}))
			h.mustCommit(commit{w: who{id: joined.MemberID, instance: "static"}, generation: joined.Generation, offset: 20})
			h.wantPosition(20, 20, 0)
		})
	}
	t.Run("an operator", func(t *testing.T) {
		h := newHarness(t)
		members, generation := h.stable(who{client: "a"})
		h.endEpoch()
		h.mustCommit(commit{w: members[0], generation: generation, offset: 20})
		h.leave(members[0])
		h.mustCommit(commit{generation: -1, offset: 20})
		h.wantPosition(20, 20, 0)
	})
}
