package pipeline

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest/apitest"
	"sluice/broker/server"
	"sluice/internal/memory"
)

func TestResponses_WithOwnStateWaitForMemoryBeforeTheyAreEncoded(t *testing.T) {
	for key, with := range map[kmsg.Key]func([]byte) kmsg.Response{
		kmsg.JoinGroup: func(state []byte) kmsg.Response {
			return &kmsg.JoinGroupResponse{Members: []kmsg.JoinGroupResponseMember{{ProtocolMetadata: state}}}
		},
		kmsg.SyncGroup: func(state []byte) kmsg.Response { return &kmsg.SyncGroupResponse{MemberAssignment: state} },
		kmsg.DeleteACLs: func(state []byte) kmsg.Response {
			matches := make([]kmsg.DeleteACLsResponseResultMatchingACL, len(state)/8)
			return &kmsg.DeleteACLsResponse{Results: []kmsg.DeleteACLsResponseResult{{MatchingACLs: matches}}}
		},
	} {
		h := WithHandlers(t)
		h.Responses = memory.NewPool(1)
		h.Responses.Charge(1)
		states := make(chan []byte, 2)
		states <- nil
		states <- make([]byte, 2*SmallResponseBytes)
		parking := NewRow(kmsg.ListGroups, 0, 0, func(c *Context, _ *kmsg.ListGroupsRequest) Reply {
			reply, complete := c.Pending()
			complete(with(<-states))
			return reply
		}, OfOwnState)
		h.table[parking.Key] = &parking
		w := apitest.Serve(t, h, server.Limits{})()
		w.SendRequest(&kmsg.ListGroupsRequest{})
		w.Receive()
		w.SendRequest(&kmsg.ListGroupsRequest{})
		apitest.SpinUntil(func() bool { return h.Responses.Waiting() == 1 })
		h.Responses.Release(1)
		if n := len(w.Receive()); n <= SmallResponseBytes {
			t.Errorf("%s: a response of %d bytes", key.Name(), n)
		}
		apitest.SpinUntil(func() bool { return h.Responses.Used() == 0 })
	}
}
