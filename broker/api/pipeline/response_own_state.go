package pipeline

// A response that carries the caller's part of the state is complete only after a rebalance or a write, so
// it cannot reserve its memory in advance. Its structs merely refer to that state. The copy is made when it
// is encoded, and a large response waits for memory then. It waits on a goroutine of its own, because its
// completer is a coordinator. No later response of its connection holds memory meanwhile, since the
// requests that reserve any wait for pending replies.

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ownStatePatience is the clients' default request timeout.
const ownStatePatience = 30 * time.Second

// sendReserved is send, after it has reserved the memory of a large response with the caller's state.
func (c *Context) sendReserved(reply Reply) {
	encodedBytes := ownStateBytes(reply.response)
	if encodedBytes <= SmallResponseBytes || !c.ReservesResponses() {
		c.send(reply)
		return
	}
	reservedBytes := 2 * encodedBytes // a buffer's capacity is rounded up
	go func() {
		ctx, cancel := context.WithTimeout(c.Context, ownStatePatience)
		defer cancel()
		if c.responsePool().Reserve(ctx, reservedBytes) != nil {
			c.send(Hangup("no memory for a large response became free in time"))
			return
		}
		c.hold(encodedBytes, reservedBytes)
		c.send(reply)
	}()
}

// ownStateBytes estimates the encoded size of such a response. It is 0 for other responses.
func ownStateBytes(response kmsg.Response) int64 {
	n := 0
	switch r := response.(type) {
	case *kmsg.JoinGroupResponse:
		for i := range r.Members {
			m := &r.Members[i]
			n += ElementBytes + len(m.MemberID) + len(m.ProtocolMetadata) + TextBytes(m.InstanceID)
		}
	case *kmsg.SyncGroupResponse:
		n = len(r.MemberAssignment)
	case *kmsg.DeleteACLsResponse:
		for i := range r.Results {
			for j := range r.Results[i].MatchingACLs {
				a := &r.Results[i].MatchingACLs[j]
				n += ElementBytes + len(a.ResourceName) + len(a.Principal) + len(a.Host)
			}
		}
	default:
		return 0
	}
	return int64(MinResponseBytes + n)
}
