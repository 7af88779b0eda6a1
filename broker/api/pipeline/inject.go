package pipeline

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/testhook/fault"
	"sluice/broker/testhook/target"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

// injection is a fault that has hit a request.
type injection struct {
	*fault.Rule
	failures kmsg.Response // for the targets that were removed from the request, or nil
}

// injectFault applies the part of a fault that precedes the handler. An injected error affects only
// the matching targets; the handler serves the rest of the request.
func injectFault(c *Context, in inbound) (Reply, bool) {
	h := c.pipeline
	if !h.Faults.Armed() {
		return Reply{}, false
	}
	rules := h.Faults.Candidates(fault.Header{Key: c.Key, Node: int32(h.NodeID), ClientID: c.ClientID, Internal: c.claimsInternal()})
	if len(rules) == 0 {
		return Reply{}, false
	}
	if fetch, ok := in.request.(*kmsg.FetchRequest); ok && slices.ContainsFunc(rules, needsFullFetch) {
		if fetch.SessionEpoch > 0 {
			return Respond(&kmsg.FetchResponse{ErrorCode: kerr.InvalidFetchSessionEpoch.Code}), true
		}
		fetch.SessionEpoch = -1 // no session
	}
	rule := h.Faults.Hit(rules, h.targetsOf(c, in.request))
	if rule == nil {
		return Reply{}, false
	}
	c.injection = &injection{Rule: rule}
	if rule.DelayMs > 0 {
		c.delay(rule)
	}
	if produce, ok := in.request.(*kmsg.ProduceRequest); ok && (rule.Code != 0 || rule.Drop == fault.DropBefore) {
		c.noteInjectedRefusals(produce)
	}
	if rule.Drop == fault.DropBefore {
		return c.injection.hangup(), true
	}
	if rule.Code != 0 && !c.removeFailing(in.request) {
		return c.throttle(Respond(c.injection.failures), rule.ThrottleMs), true
	}
	return Reply{}, false
}

// noteInjectedRefusals treats the batches that a fault keeps from the handler like those that it refuses.
// Otherwise the next batch in flight would overtake a producer's first one; see produce/order.go.
func (c *Context) noteInjectedRefusals(request *kmsg.ProduceRequest) {
	for i := range request.Topics {
		t := &request.Topics[i]
		name := c.pipeline.TopicLabel(t.Topic, t.TopicID)
		for _, part := range t.Partitions {
			if c.injection.Drop == fault.DropBefore || c.injection.Matches(target.Target{Topic: name, Partition: part.Partition}) {
				c.pipeline.hooks.Withheld(c, t, part)
			}
		}
	}
}

func (c *Context) delay(rule *fault.Rule) {
	began := c.pipeline.Clock.Elapsed()
	c.EndBurst()
	select {
	case <-time.After(Milliseconds(rule.DelayMs)):
	case <-rule.Removed:
	case <-c.pipeline.stopped:
	case <-c.Done():
	}
	c.usage.started += c.pipeline.Clock.Elapsed() - began // the wait does not count against the request quota
	c.NowMs = c.pipeline.NowMs()
}

// needsFullFetch reports whether a rule needs the partitions, which an incremental Fetch omits.
func needsFullFetch(r *fault.Rule) bool {
	return r.Group == "" && (r.SelectsPartitions() || r.Code != 0 && !isSessionError(r.Code))
}

// isSessionError reports whether clients expect the code at the top level of a fetch response.
func isSessionError(code int16) bool {
	return slices.Contains([]*kerr.Error{
		kerr.FetchSessionIDNotFound, kerr.InvalidFetchSessionEpoch, kerr.FetchSessionTopicIDError,
		kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch, kerr.ShareSessionLimitReached,
	}, kerr.TypedErrorForCode(code))
}

// targetsOf returns the targets that a request names or implies.
func (h *Pipeline) targetsOf(c *Context, request kmsg.Request) []target.Target {
	named := target.Resolver(h.TopicName).Of(request)
	var implied []target.Target
	switch r := request.(type) {
	case *kmsg.MetadataRequest:
		add := func(t *metadata.Topic) {
			for i := range t.Partitions {
				implied = append(implied, target.Target{Topic: t.Name, Partition: int32(i)})
			}
		}
		image := h.Controller.Image()
		if r.Topics == nil {
			for t := range image.Topics() {
				add(t)
			}
		}
		seen := map[string]bool{}
		for _, n := range named {
			if t, ok := image.Topic(n.Topic); ok && !seen[n.Topic] {
				seen[n.Topic] = true
				add(t)
			}
		}
	default:
		implied = h.hooks.ImpliedTargets(c, request)
	}
	return append(named, implied...)
}

// removeFailing takes the targets that fail out of the request, and reports whether the handler
// must still run.
func (c *Context) removeFailing(request kmsg.Request) (serve bool) {
	i := c.injection
	match := i.Matches
	switch r := request.(type) {
	case *kmsg.MetadataRequest:
		return true // the response must list the brokers; see failMetadata
	case *kmsg.ProduceRequest:
		serve = r.Acks == 0 // see finishFault
	case *kmsg.FetchRequest:
		r.MaxWaitMillis = 0
		if !isSessionError(i.Code) {
			match = func(t target.Target) bool { return t.Partition != target.NoPartition && i.Matches(t) }
		}
	case *kmsg.ShareFetchRequest, *kmsg.ShareAcknowledgeRequest:
		if !isSessionError(i.Code) {
			return true // the session must advance; see InjectedShareError
		}
	}
	var rest bool
	i.failures, rest = target.Resolver(c.pipeline.TopicName).Split(request, match, i.Code)
	return serve || rest
}

// InjectedShareError returns the error with which a fault fails a share partition, or nil.
func (c *Context) InjectedShareError(id topicpartition.Key) error {
	i := c.injection
	if i == nil || !i.Matches(target.Target{Group: i.Group, Topic: c.pipeline.TopicName(id.TopicID), Partition: id.Index}) {
		return nil
	}
	return kerr.ErrorForCode(i.Code)
}

// finishFault applies the part of a fault that follows the handler.
func finishFault(c *Context, reply Reply, _ replyPath) Reply {
	i := c.injection
	if i == nil {
		return reply
	}
	// As in Kafka, a failed Produce with acks=0 closes the connection.
	if i.Drop == fault.DropAfter || i.failures != nil && reply.kind == replyNone {
		reply.Discard()
		return i.hangup()
	}
	if i.failures != nil && reply.kind == replyRaw {
		reply = c.decodeRaw(reply)
	}
	if i.failures != nil && reply.kind == replyRespond {
		target.Merge(reply.response, i.failures)
	}
	if response, ok := reply.response.(*kmsg.MetadataResponse); ok && i.Code != 0 {
		i.failMetadata(response)
	}
	return c.throttle(reply, i.ThrottleMs)
}

func (i *injection) hangup() Reply { return Hangup(fmt.Sprintf("injected fault %d", i.ID)) }

// decodeRaw reads a raw reply into memory. The Fetch behind it did not wait, so this runs on the
// connection's goroutine.
func (c *Context) decodeRaw(reply Reply) Reply {
	body, err := reply.body(c.Version)
	if err != nil {
		return Hangup(err.Error())
	}
	response, err := c.decodeResponse(body)
	if err != nil {
		return Hangup(err.Error())
	}
	return Respond(response)
}

func (i *injection) failMetadata(response *kmsg.MetadataResponse) {
	if i.Code == kerr.RebootstrapRequired.Code {
		response.ErrorCode = i.Code
		return
	}
	for n := range response.Topics {
		t := &response.Topics[n]
		if t.Topic == nil {
			continue
		}
		if i.Matches(target.Target{Topic: *t.Topic, Partition: target.NoPartition}) {
			t.ErrorCode, t.Partitions = i.Code, nil
		}
		for n := range t.Partitions {
			if p := &t.Partitions[n]; i.Matches(target.Target{Topic: *t.Topic, Partition: p.Partition}) {
				p.ErrorCode = i.Code
				if i.Code == kerr.LeaderNotAvailable.Code {
					p.Leader = -1
				}
			}
		}
	}
}
