package sqs

// A send is repeated if its leader changes, although the next leader may have the batch. So each batch
// has a producer ID and an epoch of its own, by which any leader recognizes it. A new epoch, unlike a
// sequence number, does not depend on what became of the previous batch.

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"sluice/internal/retry"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
)

const (
	// maxProducerPartitions bounds what producers keeps for queues that are deleted or no longer used.
	maxProducerPartitions = 50_000
	// producerIDWait is how long a send waits for the controller to allocate IDs.
	producerIDWait = time.Second
)

// producers has the producers that no send is using. Each stays with one partition, which then keeps
// the state of only as many as have sent to it at once. The zero value is ready.
type producers struct {
	// starved is set while no ID has come since a wait in vain, so that no further send waits.
	starved atomic.Bool

	mu   sync.Mutex
	idle map[topicpartition.Key][]record.BuilderOptions // with the header of their next batch
}

// takeProducer returns the header of a new batch. It has no producer if no controller answers, since
// a queue must take messages then too.
func (c *call) takeProducer(key topicpartition.Key) record.BuilderOptions {
	p := &c.producers
	header, found := p.take(key)
	if found {
		return header
	}
	allocate := func() bool {
		header.ProducerID, found = c.ProducerID()
		return found
	}
	if !allocate() && !p.starved.Load() {
		_ = retry.Policy{First: time.Millisecond, Patience: producerIDWait}.Until(c.ctx, allocate) // found has the result
	}
	p.starved.Store(!found && c.ctx.Err() == nil)
	if !found {
		return record.Unattributed()
	}
	return header
}

func (p *producers) take(key topicpartition.Key) (header record.BuilderOptions, found bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.idle[key]
	if len(idle) == 0 {
		return record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch}, false
	}
	p.idle[key] = idle[:len(idle)-1]
	return idle[len(idle)-1], true
}

// release keeps the producer of a batch that is stored, for another one.
func (p *producers) release(key topicpartition.Key, header record.BuilderOptions) {
	header.ProducerEpoch++
	if header.ProducerID == record.NoProducerID || header.ProducerEpoch == math.MaxInt16 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle == nil || len(p.idle) > maxProducerPartitions {
		p.idle = map[topicpartition.Key][]record.BuilderOptions{}
	}
	p.idle[key] = append(p.idle[key], header)
}
