// Package fetchplan decides what a mirror's Fetch requests to one broker contain, and what their responses
// mean. It is deterministic.
//
// A Session is a consumer's side of a fetch session (KIP-227): a request lists only the partitions whose
// position has changed, and a response only those that have news. Unlike a follower's session in
// replication/pull, it works with every version of Fetch, with and without topic IDs.
package fetchplan

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/uuid"
)

// Partition names a partition of the source. TopicID is zero if the source has none.
type Partition struct {
	Topic   string
	TopicID uuid.UUID
	Index   int32
}

// Position is what the broker remembers of a partition's request.
type Position struct {
	Offset      int64
	LeaderEpoch int32
	MaxBytes    int32
}

// Want is a partition to fetch.
type Want struct {
	Partition Partition
	Position  Position
}

// AnswerKind says what a response tells about a partition.
type AnswerKind int8

// The kinds. Only Answered has values.
const (
	Missing  AnswerKind = iota // the response should have had the partition
	Withheld                   // the source throttles the mirror, and has told nothing
	Answered
)

// Answer is a response's result for one partition.
type Answer struct {
	Kind                    AnswerKind
	ErrorCode               int16
	Batches                 []byte
	LogStart, HighWatermark int64 // LogStart is -1 if the source does not tell
}

// Session is the state that a fetcher shares with a broker. The zero value has no session.
type Session struct {
	id    int32 // 0 if the broker has given none
	epoch int32 // of the next request; 0 makes it a full one

	members  map[Partition]*member // those of the last request, whether it listed them or not
	ordered  []*member             // the same, in the order of its wants
	names    map[uuid.UUID]string  // of their topics, for a response that has only IDs
	ids      map[string]uuid.UUID  // and for one that has only names
	requests int                   // counts the calls of Request
	answers  []Answer              // reused by each Read
}

type member struct {
	position Position
	wantedIn int // the value of Session.requests when it was last wanted
	place    int // in Session.ordered
	// known means that the two offsets are those that the broker has last sent, without an error.
	known                   bool
	logStart, highWatermark int64
}

// Established reports whether the next request is an incremental one.
func (s *Session) Established() bool { return s.epoch > 0 }

// Restart follows a request without a response. The next request replaces the session.
func (s *Session) Restart() { s.epoch = 0 }

// Request returns a request for distinct partitions, without its limits. Read or Restart must follow.
func (s *Session) Request(wanted []Want) *kmsg.FetchRequest {
	if !s.Established() {
		s.members, s.names, s.ids = map[Partition]*member{}, map[uuid.UUID]string{}, map[string]uuid.UUID{}
	}
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.SessionID, request.SessionEpoch = -1, s.id, s.epoch
	s.requests++
	s.ordered = s.ordered[:0]
	places := map[string]int{} // in request.Topics
	for i, w := range wanted {
		m := s.members[w.Partition]
		if m == nil || m.position != w.Position {
			list(request, places, w)
		}
		if m == nil {
			m = s.add(w.Partition)
		}
		m.position, m.wantedIn, m.place = w.Position, s.requests, i
		s.ordered = append(s.ordered, m)
	}
	if len(s.members) > len(wanted) {
		s.forgetUnwanted(request)
	}
	return request
}

func (s *Session) add(p Partition) *member {
	m := &member{}
	s.members[p] = m
	s.names[p.TopicID] = p.Topic
	s.ids[p.Topic] = p.TopicID
	return m
}

func list(request *kmsg.FetchRequest, places map[string]int, w Want) {
	place, listed := places[w.Partition.Topic]
	if !listed {
		place = len(request.Topics)
		places[w.Partition.Topic] = place
		request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: w.Partition.Topic, TopicID: w.Partition.TopicID})
	}
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset = w.Partition.Index, w.Position.Offset
	part.CurrentLeaderEpoch, part.PartitionMaxBytes = w.Position.LeaderEpoch, w.Position.MaxBytes
	request.Topics[place].Partitions = append(request.Topics[place].Partitions, part)
}

// forgetUnwanted keeps the broker from sending the same unused batches in every response.
func (s *Session) forgetUnwanted(request *kmsg.FetchRequest) {
	places := map[Partition]int{} // in request.ForgottenTopics, for a topic's partition 0
	for p, m := range s.members {
		if m.wantedIn == s.requests {
			continue
		}
		delete(s.members, p)
		topic := Partition{Topic: p.Topic, TopicID: p.TopicID}
		place, listed := places[topic]
		if !listed {
			place = len(request.ForgottenTopics)
			places[topic] = place
			request.ForgottenTopics = append(request.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: p.Topic, TopicID: p.TopicID})
		}
		request.ForgottenTopics[place].Partitions = append(request.ForgottenTopics[place].Partitions, p.Index)
	}
}

// Read returns an answer for each want of the last request, in their order. They are valid until the next call.
// After an error, the next request begins a new session.
func (s *Session) Read(response *kmsg.FetchResponse) ([]Answer, error) {
	if response.ErrorCode != 0 {
		s.Restart()
		return nil, kerr.ErrorForCode(response.ErrorCode)
	}
	// Kafka sends no partition while it throttles, not even one that has records.
	throttled := response.ThrottleMillis > 0 && len(response.Topics) == 0
	s.answers = s.answers[:0]
	for _, m := range s.ordered {
		s.answers = append(s.answers, s.absent(m, throttled))
	}
	for _, t := range response.Topics {
		p := Partition{Topic: t.Topic, TopicID: s.ids[t.Topic]}
		if t.Topic == "" {
			p = Partition{Topic: s.names[t.TopicID], TopicID: t.TopicID}
		}
		for i := range t.Partitions {
			part := &t.Partitions[i]
			p.Index = part.Partition
			if m := s.members[p]; m != nil {
				m.known, m.logStart, m.highWatermark = part.ErrorCode == 0, part.LogStartOffset, part.HighWatermark
				s.answers[m.place] = Answer{Answered, part.ErrorCode, part.RecordBatches, part.LogStartOffset, part.HighWatermark}
			}
		}
	}
	s.advance(response.SessionID, throttled)
	// The broker may count the partition's offsets as sent, and would then omit it for ever.
	if slices.ContainsFunc(s.answers, func(a Answer) bool { return a.Kind == Missing }) {
		s.Restart()
	}
	return s.answers, nil
}

// absent returns what it means that a response lacks a partition.
func (s *Session) absent(m *member, throttled bool) Answer {
	switch {
	case throttled: // its old high watermark would make a copy that lags look complete
		return Answer{Kind: Withheld}
	case m.known:
		return Answer{Kind: Answered, LogStart: m.logStart, HighWatermark: m.highWatermark}
	}
	return Answer{Kind: Missing}
}

func (s *Session) advance(id int32, throttled bool) {
	switch {
	case id == 0: // the broker has no room for a session, or knows none
		s.id, s.epoch = 0, 0
	case throttled && !s.Established(): // the broker may count offsets as sent that it has withheld
		s.id = id
	default:
		s.id, s.epoch = id, s.epoch%math.MaxInt32+1
	}
}
