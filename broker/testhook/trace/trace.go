// Package trace delivers summaries of requests and their responses to live subscribers. Publishing
// never blocks: a subscriber whose queue is full loses events and is told how many. A Hub is safe
// for concurrent use.
package trace

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/testhook/target"
)

// queueLength is the number of events that wait for one subscriber.
const queueLength = 1024

// Event is one completed request.
type Event struct {
	TimeMs        int64           `json:"time_ms" doc:"When handling began, in Unix milliseconds."`
	DurationUs    int64           `json:"duration_us" doc:"Until the response was ready to send."`
	Node          int32           `json:"node"`
	API           string          `json:"api"`
	Version       int16           `json:"version"`
	CorrelationID int32           `json:"correlation_id"`
	ClientID      string          `json:"client_id"`
	Remote        string          `json:"remote"`
	Principal     string          `json:"principal"`
	Internal      bool            `json:"internal,omitempty" doc:"The request came from another node."`
	Topics        []string        `json:"topics,omitempty"`
	Groups        []string        `json:"groups,omitempty"`
	Errors        []string        `json:"errors,omitempty"`
	ThrottleMs    int32           `json:"throttle_ms,omitempty"`
	Outcome       string          `json:"outcome" doc:"response, none (acks=0) or closed."`
	Fault         int64           `json:"fault,omitempty" doc:"The ID of the fault that hit the request."`
	Request       json.RawMessage `json:"request,omitempty"`
	Response      json.RawMessage `json:"response,omitempty"`
	Dropped       int64           `json:"dropped,omitempty" doc:"Requests skipped before this one because the reader was slow."`
}

// The values of Event.Outcome.
const (
	Responded  = "response"
	NoResponse = "none"
	Closed     = "closed"
)

// Filter selects events. An unset condition matches everything.
type Filter struct {
	APIs     []string `query:"api" json:"-"`
	Topic    string   `query:"topic" json:"-"`
	Group    string   `query:"group" json:"-"`
	ClientID string   `query:"client_id" json:"-"`
	Node     *int32   `query:"node" json:"-"`
	Errors   bool     `query:"errors" json:"-" doc:"Only requests with an error code or a closed connection."`
	Internal bool     `query:"internal" json:"-" doc:"Include requests between nodes."`
	Bodies   bool     `query:"bodies" json:"-" doc:"Include the decoded request and response."`
}

func (f *Filter) matchesHeader(e *Event) bool {
	return (len(f.APIs) == 0 || slices.Contains(f.APIs, e.API)) && (f.ClientID == "" || f.ClientID == e.ClientID) &&
		(f.Node == nil || *f.Node == e.Node) && (f.Internal || !e.Internal)
}

func (f *Filter) matchesResult(e *Event) bool {
	return (f.Topic == "" || slices.Contains(e.Topics, f.Topic)) && (f.Group == "" || slices.Contains(e.Groups, f.Group)) &&
		(!f.Errors || len(e.Errors) > 0 || e.Outcome == Closed)
}

type subscriber struct {
	Filter
	events  chan Event
	dropped atomic.Int64 // events lost to a full channel and not yet reported in Event.Dropped
	closed  bool         // guarded by Hub.mu; once set, nothing is sent to events
}

// Hub connects the nodes of a process to the subscribers. The zero value has none.
type Hub struct {
	active atomic.Bool // subscribers is not empty; written under mu

	mu          sync.RWMutex
	subscribers []*subscriber // none is closed
}

// Active reports whether there is a subscriber. It takes no lock, and h may be nil.
func (h *Hub) Active() bool { return h != nil && h.active.Load() }

// Subscribe returns the events of requests that arrive from now on. The channel is closed when ctx
// ends.
func (h *Hub) Subscribe(ctx context.Context, f Filter) (<-chan Event, error) {
	f.APIs = slices.Clone(f.APIs)
	for i, name := range f.APIs {
		key, ok := target.APIKey(name)
		if !ok {
			return nil, fmt.Errorf("unknown api %q: want a name such as Produce or OffsetCommit", name)
		}
		f.APIs[i] = kmsg.NameForKey(key)
	}
	s := &subscriber{Filter: f, events: make(chan Event, queueLength)}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.subscribers = append(h.subscribers, s)
	h.active.Store(true)
	context.AfterFunc(ctx, func() { h.unsubscribe(s) })
	return s.events, nil
}

func (h *Hub) unsubscribe(s *subscriber) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.subscribers = slices.DeleteFunc(h.subscribers, func(other *subscriber) bool { return other == s })
	h.active.Store(len(h.subscribers) > 0)
	s.closed = true
	close(s.events)
}

func (h *Hub) publish(s *subscriber, e Event) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if s.closed {
		return
	}
	if !s.Bodies {
		e.Request, e.Response = nil, nil
	}
	e.Dropped = s.dropped.Swap(0)
	select {
	case s.events <- e:
	default:
		s.dropped.Add(e.Dropped + 1)
	}
}
