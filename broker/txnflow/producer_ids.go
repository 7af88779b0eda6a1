package txnflow

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/protocol/ext/idepoch"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

// ProducerIDs issues producer IDs from blocks that the controller allocates to this broker. It
// prefetches the next block, so producers rarely wait for the controller.
type ProducerIDs struct {
	NodeID  metadata.BrokerID
	Image   func() *metadata.Image
	Channel backend.Channel
	Log     *zap.Logger
	// Unused, if set, follows the last ID that the nodes of this process have allocated. Lower blocks are
	// skipped: after a snapshot restore the controller offers them again, while their producers may
	// still be running.
	Unused *atomic.Int64

	mu struct {
		sync.Mutex
		current    block // IDs are issued from it; next replaces it when it is empty
		next       block // empty until prefetched
		allocating bool  // one request is in flight; prefetchLocked sets it and deliver clears it
		// waiting holds the callers of Await in arrival order. It is empty unless allocating is set.
		waiting []func(id record.ProducerID, err error)
	}
}

// block is a range of unused IDs.
type block struct{ next, end record.ProducerID } // end is exclusive

func (b block) remaining() int64 { return int64(b.end - b.next) }

// prefetchBelow is the number of remaining IDs that triggers a prefetch: a tenth of a block.
const prefetchBelow = 100

// allocationTimeout bounds one request to the controller.
const allocationTimeout = 30 * time.Second

// Take returns the next ID, or false if none is available without waiting.
func (p *ProducerIDs) Take() (record.ProducerID, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.takeLocked()
}

func (p *ProducerIDs) takeLocked() (record.ProducerID, bool) {
	m := &p.mu
	// After a loss, the rest of an earlier epoch's blocks may belong to producers that still run.
	epoch := idepoch.Of(p.Image().NextProducerID())
	for _, b := range []*block{&m.current, &m.next} {
		if idepoch.Of(int64(b.next)) < epoch {
			*b = block{}
		}
	}
	if m.current.remaining() == 0 {
		m.current, m.next = m.next, block{}
	}
	if m.current.remaining() < prefetchBelow && m.next.remaining() == 0 {
		p.prefetchLocked()
	}
	if m.current.remaining() == 0 {
		return 0, false
	}
	id := m.current.next
	m.current.next++
	return id, true
}

// Await calls f with the next ID, inline if one is available, or with the allocation error.
func (p *ProducerIDs) Await(f func(id record.ProducerID, err error)) {
	p.mu.Lock()
	id, ok := p.takeLocked()
	if !ok {
		p.mu.waiting = append(p.mu.waiting, f)
	}
	p.mu.Unlock()
	if ok {
		f(id, nil)
	}
}

func (p *ProducerIDs) prefetchLocked() {
	if p.mu.allocating {
		return
	}
	p.mu.allocating = true
	go func() {
		got, err := p.allocateUnused()
		if err != nil {
			p.Log.Warn("AllocateProducerIds failed", zap.Error(err))
		}
		p.deliver(got, err)
	}()
}

// deliver stores the result of an allocation and completes the waiters.
func (p *ProducerIDs) deliver(got block, err error) {
	p.mu.Lock()
	p.mu.allocating = false
	p.mu.next = got
	waiting := p.mu.waiting
	p.mu.waiting = nil
	ids := make([]record.ProducerID, 0, len(waiting))
	for err == nil && len(ids) < len(waiting) {
		id, ok := p.takeLocked()
		if !ok { // the block is exhausted; takeLocked has requested another
			p.mu.waiting = waiting[len(ids):]
			break
		}
		ids = append(ids, id)
	}
	p.mu.Unlock()
	for i, f := range waiting {
		switch {
		case i < len(ids):
			f(ids[i], nil)
		case err != nil:
			f(0, err)
		}
	}
}

// maxSkippedIDs is how far a broker goes to reach Unused, with one request for each block. The IDs in a
// snapshot of another cluster or of an earlier epoch can be days of requests away.
const maxSkippedIDs = 100_000_000

func (p *ProducerIDs) allocateUnused() (block, error) {
	for {
		got, err := p.allocate()
		if err != nil || p.Unused == nil {
			return got, err
		}
		unused := p.Unused.Load()
		if skip := unused - int64(got.next); skip > 0 && skip <= maxSkippedIDs {
			continue
		}
		// This also lowers a bound that is out of reach, which would protect no ID at the next restore.
		if claimed := p.Unused.CompareAndSwap(unused, int64(got.end)); claimed {
			return got, nil
		}
	}
}

func (p *ProducerIDs) allocate() (block, error) {
	broker, ok := p.Image().Broker(p.NodeID)
	if !ok {
		return block{}, errors.New("this broker is not registered yet")
	}
	request := kmsg.NewPtrAllocateProducerIDsRequest()
	request.BrokerID, request.BrokerEpoch = int32(p.NodeID), int64(broker.Epoch)
	ctx, cancel := context.WithTimeout(context.Background(), allocationTimeout)
	defer cancel()
	untyped, err := p.Channel.Request(ctx, request)
	if err != nil {
		return block{}, err
	}
	response, ok := untyped.(*kmsg.AllocateProducerIDsResponse)
	if !ok {
		return block{}, fmt.Errorf("unexpected response type %T", untyped)
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return block{}, err
	}
	if response.ProducerIDLen <= 0 {
		return block{}, fmt.Errorf("invalid producer ID block length %d", response.ProducerIDLen)
	}
	first := record.ProducerID(response.ProducerIDStart)
	return block{first, first + record.ProducerID(response.ProducerIDLen)}, nil
}
