package trace

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/testhook/target"
	"sluice/protocol/codec"
)

// maxNames limits the topics and the groups that an event lists.
const maxNames = 32

// Span collects the Event of one request. It keeps no reference to the request or the response.
type Span struct {
	Event
	hub         *Hub
	subscribers []*subscriber
	names       target.Resolver
	bodies      bool
	began       time.Time
}

// Begin starts a span from the header fields of an event. It returns nil if no subscriber wants the
// request or has space for it, so a stalled reader causes no decoding.
func (h *Hub) Begin(header Event, names target.Resolver) *Span {
	h.mu.RLock()
	defer h.mu.RUnlock()
	var subscribers []*subscriber
	bodies := false
	for _, s := range h.subscribers {
		switch {
		case !s.matchesHeader(&header):
		case len(s.events) == cap(s.events):
			s.dropped.Add(1)
		default:
			subscribers, bodies = append(subscribers, s), bodies || s.Bodies
		}
	}
	if subscribers == nil {
		return nil
	}
	return &Span{Event: header, hub: h, subscribers: subscribers, names: names, bodies: bodies, began: time.Now()}
}

// SetRequest records the decoded request.
func (s *Span) SetRequest(request kmsg.Request) {
	s.addTargets(request)
	if s.bodies {
		s.Request = render(request)
	}
}

// End records the response, which may be nil, and publishes the event.
func (s *Span) End(response kmsg.Response) {
	s.DurationUs = time.Since(s.began).Microseconds()
	if response != nil {
		s.addTargets(response)
		codec.EachCode(response, func(code int16) {
			if code != 0 {
				s.Errors = append(s.Errors, target.ErrorName(code))
			}
		})
		if s.bodies {
			s.Response = render(response)
		}
	}
	e := s.Event
	e.ClientID, e.Topics, e.Groups, e.Errors = shorten(e.ClientID), summarize(e.Topics), summarize(e.Groups), summarize(e.Errors)
	for _, subscriber := range s.subscribers {
		if subscriber.matchesResult(&s.Event) {
			s.hub.publish(subscriber, e)
		}
	}
}

func (s *Span) addTargets(message any) {
	for _, t := range s.names.Of(message) {
		s.Topics, s.Groups = append(s.Topics, t.Topic), append(s.Groups, t.Group)
	}
}

// summarize returns the first distinct names.
func summarize(names []string) (distinct []string) {
	for _, name := range names {
		if name = shorten(name); name != "" && len(distinct) < maxNames && !slices.Contains(distinct, name) {
			distinct = append(distinct, name)
		}
	}
	return distinct
}
