package pipeline

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/peer/noderpc"
	"sluice/broker/security/quota"
	"sluice/broker/server"
	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

// quotaUsage is a request's quota state. Only the goroutine that received the request writes the
// plain fields, before the reply can complete.
type quotaUsage struct {
	metered    bool          // byte-rate and request quotas apply
	timed      bool          // the client has a request quota
	withheld   bool          // the fetch returns no records because of a quota
	throttleMs atomic.Int32  // the longest throttle time so far
	started    time.Duration // a reading of Context.elapsed; valid if timed
}

func (u *quotaUsage) raise(ms int32) { u.throttleMs.Store(max(u.throttleMs.Load(), ms)) }

// quota returns the client's byte-rate or request quota, if one applies to this request.
func (c *Context) quota(kind quota.Kind) (quota.Quota, bool) {
	if !c.usage.metered {
		return quota.Quota{}, false
	}
	return c.pipeline.Quotas.Find(kind, c.Principal.Name, c.ClientID)
}

// RecordUsage charges a quota, and throttles the response if the client is over it.
func (c *Context) RecordUsage(kind quota.Kind, amount float64) {
	if q, limited := c.quota(kind); limited {
		c.usage.raise(q.Record(amount))
	}
}

// quotaExempt reports whether a request is part of a login or of the traffic between nodes, which a
// default quota must not disturb.
func (c *Context) quotaExempt() bool {
	switch kmsg.Key(c.Key) {
	case kmsg.ApiVersions:
		if session := c.Session(); session != nil && !session.Authenticated() {
			return true
		}
		return peerClientID.MatchString(c.ClientID) && c.MayCluster(acl.ClusterAction)
	case kmsg.AddPartitionsToTxn:
		return c.Version >= 4 && c.MayCluster(acl.ClusterAction)
	case kmsg.SASLHandshake, kmsg.SASLAuthenticate:
		return true
	case noderpc.Key, kmsg.WriteTxnMarkers, kmsg.Envelope,
		kmsg.InitializeShareGroupState, kmsg.ReadShareGroupState, kmsg.WriteShareGroupState,
		kmsg.DeleteShareGroupState, kmsg.ReadShareGroupStateSummary:
		return c.MayCluster(acl.ClusterAction)
	default:
		return false
	}
}

// startMetering decides whether quotas apply to a request, and charges a Produce request's size.
func startMetering(c *Context, in inbound) (Reply, bool) {
	if !c.pipeline.Quotas.Meters() || c.origin&clientOrigins == 0 || c.pipeline.Kind != BrokerListener || c.quotaExempt() {
		return Reply{}, false
	}
	c.usage.metered = true
	_, c.usage.timed = c.quota(quota.Request)
	if c.usage.timed {
		c.usage.started = c.elapsed()
	}
	if kmsg.Key(c.Key) == kmsg.Produce {
		c.chargeProduce(in)
	}
	return Reply{}, false
}

// chargeProduce mutes the connection without waiting for the response. Otherwise requests
// pipelined behind one with acks=all would pass unthrottled.
func (c *Context) chargeProduce(in inbound) {
	q, limited := c.quota(quota.Produce)
	if !limited {
		return
	}
	size := len(in.body)
	if c.origin == originNetwork {
		size = c.Request.Size() // with the header, as in Kafka
	}
	if ms := q.Record(float64(size)); ms > 0 {
		c.usage.raise(ms)
		c.mute(ms)
		c.reportLongPause(Milliseconds(ms))
	}
}

// elapsed reads the clock that measures request time. A call within the process has no Request.
func (c *Context) elapsed() time.Duration {
	if c.Request == nil {
		return c.pipeline.Clock.Elapsed()
	}
	return c.Request.Elapsed()
}

// chargeRequestTime records the time that the connection's goroutine spent on the request.
func (c *Context) chargeRequestTime() {
	if !c.usage.timed {
		return
	}
	if q, limited := c.quota(quota.Request); limited {
		q.Charge(100 * (c.elapsed() - c.usage.started).Seconds())
	}
}

// applyQuotas throttles a response by the longest time that any quota demands. As in Kafka, the
// request quota does not throttle a Produce with acks=0.
func applyQuotas(c *Context, reply Reply, _ replyPath) Reply {
	if reply.kind != replyRespond && reply.kind != replyRaw {
		return reply
	}
	if !c.usage.metered {
		return c.throttle(reply, c.usage.throttleMs.Load()) // the mutation quota needs no metering
	}
	if kmsg.Key(c.Key) == kmsg.ShareFetch && reply.raw != nil && !c.usage.withheld {
		c.RecordUsage(quota.Fetch, float64((&server.Response{Segments: reply.raw.segments}).Size()))
	}
	c.RecordUsage(quota.Request, 0)
	return c.throttle(reply, c.usage.throttleMs.Load())
}

// capFetch lowers a fetch's size limit to what the client's quota allows at once.
func capFetch(q quota.Quota, maxBytes int64) int64 {
	return int64(min(float64(maxBytes), max(q.Burst(), 1)))
}

// FetchAllowance returns how many of maxBytes a Fetch may read. A follower has no quota.
func (c *Context) FetchAllowance(maxBytes int, follower bool) int {
	if follower && c.MayCluster(acl.ClusterAction) {
		c.usage.metered = false
	} else if q, limited := c.quota(quota.Fetch); limited {
		return int(capFetch(q, int64(maxBytes)))
	}
	return maxBytes
}

// AdmitFetched charges the records that a Fetch has read, unless they would exceed the quota.
func (c *Context) AdmitFetched(bytes int64) (admitted bool) {
	q, limited := c.quota(quota.Fetch)
	if !limited {
		return true
	}
	ms, admitted := q.TryRecord(float64(bytes))
	c.usage.raise(ms)
	return admitted
}

// ShareFetchAllowance returns how many of maxBytes a ShareFetch may acquire: none while the client
// is over its quota. Records withheld after acquisition would stay locked and use up a delivery.
func (c *Context) ShareFetchAllowance(maxBytes int64) int64 {
	q, limited := c.quota(quota.Fetch)
	if !limited {
		return maxBytes
	}
	if ms := q.Record(0); ms > 0 {
		c.usage.raise(ms)
		c.usage.withheld = true
		return 0
	}
	return capFetch(q, maxBytes)
}

// MutationQuota returns the client's controller mutation quota, or nil. strictSince is the first
// version of the API whose clients understand THROTTLING_QUOTA_EXCEEDED.
func (c *Context) MutationQuota(strictSince int16) metadata.MutationQuota {
	q, limited := c.pipeline.Quotas.Find(quota.Mutation, c.Principal.Name, c.ClientID)
	if !limited || c.origin&ownOrigins != 0 {
		return nil
	}
	return func(partitions int) bool {
		ms, admitted := q.Mutate(partitions, c.Version >= strictSince)
		c.usage.raise(ms)
		return admitted
	}
}
