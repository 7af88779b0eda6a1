package pipeline

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// throttle raises a final reply's throttle time to ms and mutes the client's connection for that
// long (KIP-219). A reply without that field, such as none for acks=0, only mutes.
func (c *Context) throttle(reply Reply, ms int32) Reply {
	if ms <= reply.throttleMs() {
		return reply
	}
	if reply.raw != nil {
		// Only Fetch, ShareFetch and Metadata have raw bodies, and all start with the throttle time.
		binary.BigEndian.PutUint32(reply.raw.segments[0].Bytes, uint32(ms))
		reply.raw.ThrottleMs = ms
	} else if response, ok := reply.response.(kmsg.SetThrottleResponse); ok {
		response.SetThrottle(ms)
	}
	c.mute(ms)
	return reply
}

// mute pauses the client's connection. That of a nested request belongs to a node, so it stays open;
// package localclient enforces the pause of a delegated request.
func (c *Context) mute(ms int32) {
	if c.origin == originNetwork {
		c.Request.Conn.Mute(Milliseconds(ms))
	}
}
