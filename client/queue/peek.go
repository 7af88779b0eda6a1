package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/retry"
	"sluice/protocol/ext/queuewire"
)

// MaxPeek is the most records that Peek and PeekDead return.
const MaxPeek = queuewire.MaxPeek

// maxPeekBytes ends a peek early, after the record that exceeds it.
const maxPeekBytes = 32 << 20

// Message is a record with its state in a queue.
type Message struct {
	*kgo.Record
	State      string // as in queuewire.Pending, or "dead"
	Deliveries int
	Due        time.Time // while delayed
	BlockedBy  *int64    // the previous offset with its key, while blocked
	Cause      string    // of a dead letter
}

// sample collects messages up to a count and maxPeekBytes.
type sample struct {
	messages     []Message
	limit, bytes int
}

func newSample(limit int) (*sample, error) {
	if limit < 1 || limit > MaxPeek {
		return nil, fmt.Errorf("the number of records must be from 1 to %d", MaxPeek)
	}
	return &sample{limit: limit}, nil
}

func (s *sample) full() bool { return len(s.messages) == s.limit || s.bytes > maxPeekBytes }

// add copies the record, which would otherwise keep its whole fetch in memory.
func (s *sample) add(m Message) {
	m.Record = new(*m.Record)
	m.Key = slices.Clone(m.Key)
	m.Value = slices.Clone(m.Value)
	m.Headers = slices.Clone(m.Headers)
	for i, h := range m.Headers {
		m.Headers[i].Value = slices.Clone(h.Value)
	}
	s.messages = append(s.messages, m)
	s.bytes = s.bytes + sizeOf(m.Record)
}

// addLetter adds a dead letter, unless it is another queue's.
func (s *sample) addLetter(queue string, r *kgo.Record) {
	if letterHeader(r, "group") == queue {
		deliveries, _ := strconv.Atoi(letterHeader(r, "delivery.count")) // 0 if absent
		s.add(Message{Record: r, State: "dead", Deliveries: deliveries, Cause: letterHeader(r, "message")})
	}
}

func sizeOf(r *kgo.Record) int {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}

// Peek returns the first unfinished records of each partition, limit in all, without acquiring them.
// A queue that is not started has none.
func (c *Client) Peek(ctx context.Context, name string, limit int) ([]Message, error) {
	out, err := newSample(limit)
	if err != nil {
		return nil, err
	}
	partitions, err := c.awaitPending(ctx, name, limit)
	if err != nil {
		return nil, err
	}
	// Short partitions go first, so that the others can use what they leave of their share.
	slices.SortStableFunc(partitions, func(a, b Partition) int { return len(a.Records) - len(b.Records) })
	for i, p := range partitions {
		log := cursor{client: c, topic: p.Topic, partition: p.Partition}
		share := min(len(p.Records), (limit-len(out.messages))/(len(partitions)-i))
		for _, pending := range p.Records[:share] {
			if out.full() {
				break
			}
			r, err := log.seek(ctx, pending.Offset, pending.Offset+1)
			if err != nil {
				return nil, err
			}
			m := Message{Record: r, State: pending.State, Deliveries: int(pending.Deliveries), BlockedBy: pending.BlockedBy}
			if pending.DueMs != 0 {
				m.Due = time.UnixMilli(pending.DueMs)
			}
			if r != nil {
				out.add(m)
			}
		}
	}
	slices.SortStableFunc(out.messages, func(a, b Message) int { return a.Timestamp.Compare(b.Timestamp) })
	return out.messages, nil
}

// awaitPending returns a queue's partitions with up to limit records each. It outlasts a leader's download
// of those from tiered storage.
func (c *Client) awaitPending(ctx context.Context, name string, limit int) (partitions []Partition, err error) {
	unscanned := func(err error) bool { return errors.Is(err, kerr.RequestTimedOut) }
	err = retry.Policy{First: retryBackoff, Patience: readPatience}.Do(ctx, unscanned, func() error {
		read, err := c.inspect(ctx, name, limit)
		partitions = read.partitions
		if read.hidden { // or the queue would look empty
			return refusal("read the topic of queue "+name, kerr.TopicAuthorizationFailed, nil)
		}
		err = cmp.Or(err, read.denied)
		for _, p := range partitions {
			err = cmp.Or(err, p.err)
		}
		return err
	})
	return partitions, err
}

// PeekDead returns the first of a queue's dead letters that are left.
func (c *Client) PeekDead(ctx context.Context, name string, limit int) ([]Message, error) {
	out, err := newSample(limit)
	if err != nil {
		return nil, err
	}
	topic, isQueue, err := c.deadLetterTarget(ctx, name)
	if err != nil {
		return nil, err
	}
	if isQueue {
		return c.peekDeadLetterQueue(ctx, name, topic, out)
	}
	letters, err := c.deadLetters(ctx, name, topic)
	if err != nil {
		return nil, err
	}
	for r, err := range letters.all(ctx) {
		if err != nil || out.full() {
			return out.messages, err
		}
		out.addLetter(name, r)
	}
	return out.messages, nil
}
