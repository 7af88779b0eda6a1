package api

// After a restart, thousands of clients ask for all topics at once. The requests that overlap share one
// encoded list of topics, and each encodes only the brokers, whose addresses depend on the connection.

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/server"
	"sluice/internal/auth/acl"
	"sluice/protocol/codec"
	"sluice/replication/metadata"
)

// firstSharedMetadata is the first version that starts with the throttle time, as a raw body must.
const firstSharedMetadata = 3

// topicListKey is all that the list depends on, for a client that may describe every topic.
type topicListKey struct {
	image    *metadata.Image
	version  int16
	listener string
	reached  bool
}

// A topicList is the encoded array of topics in a Metadata response.
type topicList struct {
	users int // requests that wait for it or whose responses are unsent; guarded by topicLists.mu

	// The first user sets the other fields, and then closes built.
	built         chan struct{}
	encoded       []byte  // nil if the build failed
	failures      []int16 // its error codes, successes included
	reservedBytes int64   // in the share for responses, until the last user leaves
}

// topicLists holds the lists that have users.
type topicLists struct {
	mu    sync.Mutex
	byKey map[topicListKey]*topicList
}

func (t *topicLists) join(key topicListKey) (list *topicList, first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byKey == nil {
		t.byKey = map[topicListKey]*topicList{}
	}
	if t.byKey[key] == nil {
		t.byKey[key] = &topicList{built: make(chan struct{})}
	}
	list = t.byKey[key]
	list.users++
	return list, list.users == 1
}

// leave returns the bytes to release.
func (t *topicLists) leave(key topicListKey) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := t.byKey[key]
	list.users--
	if list.users > 0 {
		return 0
	}
	delete(t.byKey, key)
	return list.reservedBytes
}

// sharesTopics reports whether the request's list of topics is the same as other clients'.
func (m *metadataBuilder) sharesTopics(request *kmsg.MetadataRequest) bool {
	c := m.context
	if !asksForAllTopics(request) || m.version < firstSharedMetadata || m.withOperations {
		return false
	}
	if c.NeedsDecodedResponse() {
		return false
	}
	for t := range m.image.Topics() {
		if !c.May(acl.Describe, acl.Topic, t.Name) {
			return false
		}
	}
	return true
}

func (h *Handlers) sharedMetadata(m *metadataBuilder, request *kmsg.MetadataRequest, encodedBytes int64) pipeline.Reply {
	c := m.context
	before, after, err := splitAtTopics(m.withoutTopics(request))
	if err != nil {
		return pipeline.Hangup(err.Error())
	}
	c.EndBurst() // before it joins: the write may block, and others would wait for this build
	key := topicListKey{image: m.image, version: m.version, listener: m.listener, reached: m.reached}
	list, first := h.topicLists.join(key)
	leave := func() { h.Responses.Release(h.topicLists.leave(key)) }
	endWait := c.BeginWait()
	if first {
		// guard: after a panic, the request must still leave the list.
		c.Guard(func() pipeline.Reply {
			h.buildTopicList(m, list, encodedBytes)
			return pipeline.Reply{}
		})
	}
	<-list.built
	endWait()
	if list.encoded == nil {
		leave()
		return pipeline.Hangup("no memory for the list of all topics became free in time")
	}
	reply := pipeline.RawWithFailures([]server.Segment{{Bytes: before}, {Bytes: list.encoded}, {Bytes: after}}, list.failures, leave)
	return reply.ReservedIn(h.Responses)
}

func (h *Handlers) buildTopicList(m *metadataBuilder, list *topicList, encodedBytes int64) {
	defer close(list.built)
	// The list belongs to no user, or all its readers would wait for the first one's other responses.
	if m.context.Request.Reserve(h.Responses, encodedBytes*pipeline.BuildFactor) != nil {
		return
	}
	defer h.Responses.Release(encodedBytes * pipeline.BuildFactor)
	m.reserve(m.image.TopicCount())
	for t := range m.image.Topics() {
		m.add(t)
	}
	response := &kmsg.MetadataResponse{Version: m.version}
	before, after, err := splitAtTopics(response)
	if err != nil {
		return
	}
	response.Topics = m.topics
	whole, err := codec.AppendResponse(make([]byte, 0, encodedBytes), response)
	if err != nil {
		return
	}
	codec.EachCode(response, func(code int16) { list.failures = append(list.failures, code) })
	list.reservedBytes = int64(cap(whole) + 2*cap(list.failures))
	h.Responses.Charge(list.reservedBytes)
	list.encoded = whole[len(before) : len(whole)-len(after)]
}

// splitAtTopics encodes a response without topics, and returns what surrounds their empty array.
func splitAtTopics(response *kmsg.MetadataResponse) (before, after []byte, err error) {
	encoded, err := codec.AppendResponse(nil, response)
	if err != nil {
		return nil, nil, err
	}
	arrayBytes, afterBytes := 4, 0
	if response.IsFlexible() {
		arrayBytes = 1
		afterBytes++ // no tagged fields
	}
	if response.Version >= 8 && response.Version <= 10 {
		afterBytes += 4 // the cluster's operations
	}
	if response.Version >= 13 {
		afterBytes += 2 // the error code
	}
	end := len(encoded) - afterBytes
	return encoded[:end-arrayBytes], encoded[end:], nil
}
