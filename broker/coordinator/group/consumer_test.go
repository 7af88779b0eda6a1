package group

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

func onA(id string) *consumer { return &consumer{id: id, topics: []string{topicA}} }

// pair returns two members that share topic a at epoch 3.
func (h *consumerHarness) pair() (x, y *consumer) {
	h.t.Helper()
	x, y = onA("x"), onA("y")
	h.beat(x, "2: a0 a1 a2 a3")
	h.beat(y, "3:")
	h.beat(x, "2: a0 a1")
	h.beat(y, "3:") // x has not confirmed
	h.wantGroup("consumer Reconciling 2")
	h.beat(x, "3: a0 a1")
	h.beat(y, "3: a2 a3")
	h.wantGroup("consumer Stable 2")
	h.wantCauses(memberJoined, memberJoined)
	return x, y
}

func TestConsumer_FollowsMembersAndTopics(t *testing.T) {
	h := newConsumerHarness(t)
	x, y := h.pair()
	h.reload()
	written := len(h.log)
	if h.beat(x, "3: a0 a1"); len(h.log) != written {
		t.Error("a heartbeat of a stable member wrote records")
	}
	h.beatAt(*y, leaveEpoch, nil)
	h.beat(x, "4: a0 a1 a2 a3")
	h.setTopic(topicA, idA, 5)
	h.beat(x, "5: a0 a1 a2 a3 a4")
	h.setTopic(topicA, uuid.UUID{0xc}, 1)
	h.beat(x, "5:")
	h.beat(x, "6: c0")
	x.assignor = new("range")
	h.beat(x, "7: c0")
	h.wantCauses(memberLeft, topicsChanged, topicsChanged, assignorChanged)
}

func TestConsumer_FencesEpochs(t *testing.T) {
	h := newConsumerHarness(t)
	x, y := h.pair()
	h.beatAt(*x, 4, kerr.FencedMemberEpoch)
	h.beatAt(*x, 1, kerr.FencedMemberEpoch)
	h.beatAt(*x, 2, nil) // the last response was lost
	x.owned = y.owned
	h.beatAt(*x, 2, kerr.FencedMemberEpoch)
	h.beat(onA("x"), "3: a0 a1")
	h.beatAt(*onA("z"), 3, kerr.UnknownMemberID)
	h.group.MaxSize = 2
	h.beatAt(*onA("z"), joinEpoch, kerr.GroupMaxSizeReached)
}

func TestConsumer_TimeoutsSurviveReloadsAndRefusedWrites(t *testing.T) {
	h := newConsumerHarness(t)
	x, y := onA("x"), onA("y")
	h.beat(x, "2: a0 a1 a2 a3")
	h.beat(y, "3:")
	h.beat(x, "2: a0 a1")
	h.reload()
	h.sleep(19_999)
	h.beat(y, "3:")
	h.sleep(1)
	h.beat(y, "4: a0 a1 a2 a3")

	h.logRefuses = true
	h.sleep(50_000)
	h.beatAt(*onA("z"), joinEpoch, kerr.CoordinatorNotAvailable)
	h.wantGroup("consumer Stable 1")
	h.logRefuses = false
	h.mustCommit(commit{w: who{id: "y"}, generation: 4})
	h.sleep(writeRetryMs)
	h.wantGroup("consumer Empty 0")
	h.wantCauses(memberJoined, memberJoined, revocationTimedOut, sessionTimedOut)
}

func TestConsumer_AssignmentInterval(t *testing.T) {
	h := newConsumerHarness(t)
	h.group.AssignmentIntervalMs = 1000
	x := onA("x")
	h.beat(x, "2: a0 a1 a2 a3")
	x.topics = []string{topicB}
	h.beat(x, "2:") // an unsubscribed topic is revoked immediately
	h.sleep(999)
	h.beat(x, "2:")
	h.wantGroup("consumer Assigning 1")
	h.sleep(1)
	h.beat(x, "3: b0 b1")
}

func TestConsumer_StaticMember(t *testing.T) {
	h := newConsumerHarness(t)
	x, y := onA("x"), onA("y")
	x.instance, y.instance = new("i"), new("i")
	h.beatAt(*x, joinEpoch, nil) // the response is lost
	h.beat(x, "2: a0 a1 a2 a3")
	h.beatAt(*y, joinEpoch, kerr.UnreleasedInstanceID)
	h.beatAt(*x, staticLeaveEpoch, nil)
	h.beat(y, "2: a0 a1 a2 a3")
	h.beatAt(*x, 2, kerr.FencedInstanceID)
	h.beatAt(*y, staticLeaveEpoch, nil)
	h.sleep(45_000)
	h.wantCauses(memberJoined, sessionTimedOut)
}

func TestConsumer_Regex(t *testing.T) {
	h := newConsumerHarness(t)
	x := &consumer{id: "x", regex: "b|b."}
	h.beat(x, "1:")
	h.wantCauses(regexMatchesChanged)
	h.setTopic("abc", uuid.UUID{0xd}, 1) // contains a match, but is none
	h.beat(x, "2: b0 b1")
	h.wantCauses()
	h.setTopic("bc", uuid.UUID{0xc}, 1)
	h.beat(x, "2: b0 b1")
	h.wantCauses(regexMatchesChanged)
	h.beat(x, "3: b0 b1 c0")
}

func TestConsumer_Limits(t *testing.T) {
	h := newConsumerHarness(t)
	for _, regex := range []string{"([", "(?=a)", strings.Repeat("a", maxRegexBytes+1), strings.Repeat(".{1000}", 17)} {
		h.beatAt(consumer{id: "x", regex: regex}, joinEpoch, kerr.InvalidRegularExpression)
	}
	h.beatAt(consumer{id: "x", topics: make([]string, maxSubscribedTopics+1)}, joinEpoch, kerr.InvalidRequest)
	h.wantGroup("none")

	h.skipReplayLaw = true
	for i := range maxGroupRegexes {
		h.beatAt(consumer{id: strconv.Itoa(i), regex: strconv.Itoa(i)}, joinEpoch, nil)
	}
	h.skipReplayLaw = false
	h.beatAt(consumer{id: "x", regex: "another"}, joinEpoch, kerr.InvalidRegularExpression)
	h.beatAt(consumer{id: "x", regex: "7"}, joinEpoch, nil)

	long := consumer{id: strings.Repeat("x", maxMessageBytes), epoch: 1}
	if message := h.send(long.request()).ErrorMessage; len(*message) > maxMessageBytes {
		t.Errorf("error message of %d bytes", len(*message))
	}
}

func TestConsumer_FencesCommits(t *testing.T) {
	h := newConsumerHarness(t)
	h.pair()
	stale, illegal := kerr.StaleMemberEpoch, kerr.IllegalGeneration
	for _, c := range []struct {
		id                  string
		epoch, partition    int32
		plain, txnV5, txnV6 *kerr.Error
	}{
		{id: "x", epoch: 3, partition: 2, plain: nil, txnV5: nil, txnV6: nil},
		{id: "x", epoch: 2, partition: 0, plain: nil, txnV5: nil, txnV6: nil}, // held since epoch 2
		{id: "x", epoch: 2, partition: 2, plain: stale, txnV5: illegal, txnV6: stale},
		{id: "y", epoch: 2, partition: 2, plain: stale, txnV5: illegal, txnV6: stale},
		{id: "x", epoch: 4, partition: 0, plain: stale, txnV5: illegal, txnV6: stale},
		{id: "", epoch: -1, partition: 0, plain: kerr.UnknownMemberID, txnV5: nil, txnV6: nil},
	} {
		_, err := h.commitOffset(commit{w: who{id: c.id}, generation: c.epoch, partition: c.partition})
		h.wantErr(err, c.plain)
		for version, want := range map[int16]*kerr.Error{5: c.txnV5, 6: c.txnV6} {
			_, _, err := h.m.CommitTransactionalOffsets(h.nowMs, &kmsg.TxnOffsetCommitRequest{
				Version: version, Group: "g", MemberID: c.id, Generation: c.epoch,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{{
					Topic: topicA, TopicID: idA, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: c.partition}},
				}},
			}, record.Verification{})
			h.wantErr(err, want)
		}
	}
	_, err := h.commitOffset(commit{w: who{id: "x"}, generation: 3, version: 8})
	h.wantErr(err, kerr.UnsupportedVersion)
	h.wantCode(h.m.FetchOffsets(&kmsg.OffsetFetchRequestGroup{Group: "g", MemberID: new("x"), MemberEpoch: 2}, allowUnstable).ErrorCode, stale)
}

func TestConsumer_OffsetsExpireUnlessSubscribed(t *testing.T) {
	h := newConsumerHarness(t)
	h.cfg.OffsetsRetentionMs, h.group.SessionTimeoutMs = 1000, 900_000
	h.pair()
	h.mustCommit(commit{w: who{id: "x"}, generation: 3, topic: topicA})
	h.mustCommit(commit{w: who{id: "x"}, generation: 3, topic: topicB})
	h.wantCode(h.deleteGroup("g"), kerr.NonEmptyGroup)
	h.sleep(h.cfg.OffsetsRetentionCheckMs)
	if got := sortedKeys(offsetsOf(h.m)); !slices.Equal(got, []string{"g a-0"}) {
		t.Errorf("offsets left: %q", got)
	}
	h.sleep(h.cfg.OffsetsRetentionCheckMs)
	h.wantGroup("none")
}

// classicOwner forms a classic group whose only member owns topic a.
func (h *consumerHarness) classicOwner() who {
	joining := h.join(who{old: true, timeoutMs: 5_000})
	h.sleep(3_000)
	w := who{id: h.joined(joining).MemberID, timeoutMs: 5_000}
	all := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topicA, Partitions: []int32{0, 1, 2, 3}}}}
	h.sync(w, 1, map[string]string{w.id: string(all.AppendTo(nil))})
	h.wantCauses(memberJoined)
	return w
}

func TestConsumer_MigratesBothWays(t *testing.T) {
	h := newConsumerHarness(t)
	old, x := h.classicOwner(), onA("x")
	h.group.Upgrade = false
	h.beatAt(*x, joinEpoch, kerr.GroupIDNotFound)
	h.group.Upgrade, h.group.MaxSize = true, 1
	h.beatAt(*x, joinEpoch, kerr.GroupMaxSizeReached)
	h.wantGroup("classic Stable 1")
	h.group.MaxSize = 2

	h.beat(x, "2:")
	h.wantErr(h.heartbeat(old, 1), kerr.RebalanceInProgress)
	h.mustCommit(commit{w: old, generation: 1, version: 8})
	h.wantCode(h.synced(h.sync(old, h.joined(h.join(old)).Generation, nil)).ErrorCode, nil)
	h.beat(x, "2: a2 a3")
	h.wantGroup("consumer Stable 2")
	h.beatAt(*x, leaveEpoch, nil)
	h.wantGroup("classic PreparingRebalance 1")
	h.wantCauses(memberJoined, memberLeft)
}

func TestConsumer_ClassicMemberTimeouts(t *testing.T) {
	for _, want := range []string{joinTimedOut, syncTimedOut} {
		h := newConsumerHarness(t)
		old, x := h.classicOwner(), onA("x")
		h.beat(x, "2:")
		h.wantErr(h.heartbeat(old, 1), kerr.RebalanceInProgress)
		if want == syncTimedOut {
			h.join(old)
		}
		h.sleep(5_000)
		h.beat(x, "3: a0 a1 a2 a3")
		h.wantCauses(memberJoined, want)
	}
}

func TestConsumer_UpgradeDuringACooperativeRebalance(t *testing.T) {
	h := newConsumerHarness(t)
	old := h.classicOwner()
	owned := []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: topicA, Partitions: []int32{0, 1, 2, 3}}}
	old.metadata = (&kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{topicA}, OwnedPartitions: owned}).AppendTo(nil)
	h.join(old)
	second := h.join(who{old: true}) // restarts the rebalance, which discards the assignments
	h.beat(onA("x"), "3:")
	h.wantCode(h.joined(second).ErrorCode, kerr.RebalanceInProgress)
}

func TestConsumer_AClassicMemberLeaves(t *testing.T) {
	h := newConsumerHarness(t)
	old, x := h.classicOwner(), onA("x")
	h.beat(x, "2:")
	h.wantCode(h.leave(old)[0], nil)
	h.beat(x, "3: a0 a1 a2 a3")
}

func TestConsumer_IsNotDescribedAsAClassicGroup(t *testing.T) {
	h := newConsumerHarness(t)
	h.pair()
	d := h.m.DescribeGroup("g", firstDescribeNotFound)
	h.wantCode(d.ErrorCode, kerr.GroupIDNotFound)
	if *d.ErrorMessage != "Group g is not a classic group." {
		t.Errorf("got %q", *d.ErrorMessage)
	}
}
