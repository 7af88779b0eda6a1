package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRejoinLostGroups(t *testing.T) {
	for rejoin, lost := range map[bool]*kerr.Error{true: kerr.UnknownMemberID, false: kerr.GroupIDNotFound} {
		m := NewWithEnvironment(func() *Config { return &Config{MaxBatchBytes: 1 << 20} }, Environment{RejoinLostGroups: rejoin})
		check := func(what string, got int16, want error) {
			if got != codeOf(want) {
				t.Errorf("RejoinLostGroups=%t, %s: %v, want %v", rejoin, what, kerr.ErrorForCode(got), want)
			}
		}
		consumer := func(epoch int32) int16 {
			resp, _ := m.ConsumerHeartbeat(0, &ConsumerHeartbeatRequest{
				ConsumerGroupHeartbeatRequest: &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: epoch},
			})
			return resp.ErrorCode
		}
		share := func(epoch int32) int16 {
			resp, _, _ := m.ShareHeartbeat(0, &ShareHeartbeatRequest{
				ShareGroupHeartbeatRequest: &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}},
			})
			return resp.ErrorCode
		}
		streams, _ := m.StreamsHeartbeat(0, &StreamsHeartbeatRequest{
			StreamsGroupHeartbeatRequest: &kmsg.StreamsGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: 1},
		})
		check("a streams member", streams.Response.ErrorCode, lost)
		check("a consumer", consumer(1), lost)
		check("a share consumer", share(1), lost)
		_, _, err := m.CommitOffsets(0, &kmsg.OffsetCommitRequest{Version: firstGroupNotFound, Group: "g", MemberID: "m", Generation: 1})
		check("a commit", codeOf(err), lost)

		check("the join that follows", share(joinEpoch), nil)
		check("another error", share(100), kerr.FencedMemberEpoch)
		check("a member of another type", consumer(1), lost)
		check("its join", consumer(joinEpoch), kerr.GroupIDNotFound)
	}
}
