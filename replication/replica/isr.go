package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/internal/wake"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// ISR changes are batched into one AlterPartition request at a time, so losing a follower of a
// thousand partitions costs one request.

// Controller accepts ISR changes.
type Controller interface {
	// AlterPartition retries until the active controller responds or ctx ends.
	AlterPartition(ctx context.Context, request *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error)
}

// isrUpdater sends the leaders' ISR proposals to the controller.
type isrUpdater struct {
	set *Set
	mu  struct {
		sync.Mutex
		queued []isrChange
	}
	wake wake.Signal // capacity 1; signals pending work

	shrinks, expands, failures atomic.Int64
}

type isrChange struct {
	replica  *Replica
	proposal *partition.Proposal
}

// ISRChanges counts the ISR changes that this broker has proposed since the start.
type ISRChanges struct{ Shrinks, Expands, Failures int64 }

// ISRChanges returns the current counts.
func (s *Set) ISRChanges() ISRChanges {
	return ISRChanges{Shrinks: s.isr.shrinks.Load(), Expands: s.isr.expands.Load(), Failures: s.isr.failures.Load()}
}

// propose queues p unless it is nil. It does not block.
func (r *Replica) propose(p *partition.Proposal) {
	if p == nil {
		return
	}
	c := &r.set.isr
	c.mu.Lock()
	c.mu.queued = append(c.mu.queued, isrChange{replica: r, proposal: p})
	c.mu.Unlock()
	c.wake.Notify()
}

// shrink proposes to remove the followers that have lagged for replica.lag.time.max.ms.
func (u *isrUpdater) shrink() {
	nowMs, lagTimeMaxMs, epoch := u.set.lagClockMs(u.set.options.NowMs()), u.set.lagTimeMaxMs.Load(), u.set.brokerEpoch()
	for r := range u.set.table.eachUsable {
		r.writer.Lock()
		var p *partition.Proposal
		if state := r.writer.state; state.Leads() && r.Gone() == nil {
			if p = state.ProposeShrink(r.LogEndOffset(), nowMs, lagTimeMaxMs, epoch); p != nil {
				r.logger().Info("shrinking ISR: followers lagging",
					zap.Any("isr", state.Registration().ISR), zap.Any("proposed_isr", p.ISR), zap.Int64("high_watermark", state.HighWatermark()),
					zap.Int64("log_end_offset", r.LogEndOffset()), zap.Any("followers", state.Followers()))
			}
		}
		r.writer.Unlock()
		r.propose(p)
	}
}

func (s *Set) brokerEpoch() partition.BrokerEpoch {
	if s.options.BrokerEpoch == nil {
		return partition.AnyBrokerEpoch
	}
	return partition.BrokerEpoch(s.options.BrokerEpoch())
}

// ISRRequest is an AlterPartition request and the proposals in it.
type ISRRequest struct {
	Request *kmsg.AlterPartitionRequest
	changes map[topicpartition.Key]isrChange // still without a result
	order   []topicpartition.Key
}

// NextISRRequest returns the queued proposals as one request, or nil. Call ISRAnswered before
// calling it again.
func (s *Set) NextISRRequest() *ISRRequest {
	return s.isr.nextRequest()
}

func (u *isrUpdater) nextRequest() *ISRRequest {
	u.mu.Lock()
	queued := u.mu.queued
	u.mu.queued = nil
	u.mu.Unlock()
	r := &ISRRequest{Request: kmsg.NewPtrAlterPartitionRequest(), changes: map[topicpartition.Key]isrChange{}}
	r.Request.Version = r.Request.MaxVersion()
	r.Request.BrokerID, r.Request.BrokerEpoch = int32(u.set.options.NodeID), int64(u.set.brokerEpoch())
	at := map[uuid.UUID]int{}
	for _, change := range queued {
		if !change.pending() {
			continue
		}
		id := change.replica.topicID
		i, ok := at[id]
		if !ok {
			i = len(r.Request.Topics)
			at[id] = i
			r.Request.Topics = append(r.Request.Topics, kmsg.AlterPartitionRequestTopic{TopicID: id})
		}
		topic := &r.Request.Topics[i]
		topic.Partitions = append(topic.Partitions, change.request())
		key := topicpartition.Key{TopicID: id, Index: change.replica.index}
		r.changes[key] = change
		r.order = append(r.order, key)
	}
	if len(r.changes) == 0 {
		return nil
	}
	return r
}

// pending reports whether the proposal is still current.
func (c isrChange) pending() bool {
	c.replica.writer.Lock()
	defer c.replica.writer.Unlock()
	return c.replica.Gone() == nil && c.replica.writer.state.Proposed(c.proposal)
}

func (c isrChange) request() kmsg.AlterPartitionRequestTopicPartition {
	p := kmsg.NewAlterPartitionRequestTopicPartition()
	p.Partition, p.LeaderEpoch, p.PartitionEpoch = c.replica.index, int32(c.proposal.LeaderEpoch), int32(c.proposal.Epoch)
	for _, m := range c.proposal.ISR {
		member := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
		member.BrokerID, member.BrokerEpoch = int32(m.Broker), int64(m.Epoch)
		p.NewEpochISR = append(p.NewEpochISR, member)
	}
	return p
}

// ISRAnswered applies a response and requeues the proposals to retry. It reports whether the caller
// should back off first.
func (s *Set) ISRAnswered(r *ISRRequest, response *kmsg.AlterPartitionResponse, err error) (wait bool) {
	return s.isr.handleResponse(r, response, err)
}

func (u *isrUpdater) handleResponse(r *ISRRequest, response *kmsg.AlterPartitionResponse, err error) (wait bool) {
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		u.set.options.Log.Warn("AlterPartition failed; retrying", zap.Error(err))
		u.requeue(r)
		return true
	}
	for i := range response.Topics {
		t := &response.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			key := topicpartition.Key{TopicID: t.TopidID, Index: p.Partition} // the field is misspelt in kmsg
			change, ok := r.changes[key]
			if !ok {
				continue
			}
			v, known := verdicts[p.ErrorCode]
			if !known {
				u.set.options.Log.Warn("ISR change failed; retrying", zap.String("topic", change.replica.topic),
					zap.Int32("partition", p.Partition), zap.Error(kerr.ErrorForCode(p.ErrorCode)))
				u.failures.Add(1)
				continue // requeued below
			}
			delete(r.changes, key)
			change.decided(v, p)
		}
	}
	wait = len(r.changes) > 0
	u.requeue(r)
	return wait
}

// verdicts maps partition error codes to outcomes. Other codes are retried.
var verdicts = map[int16]partition.Verdict{
	0:                                 partition.Taken,
	kerr.IneligibleReplica.Code:       partition.Refused,
	kerr.OperationNotAttempted.Code:   partition.Refused,
	kerr.UnknownTopicOrPartition.Code: partition.Overtaken,
	kerr.UnknownTopicID.Code:          partition.Overtaken,
	kerr.FencedLeaderEpoch.Code:       partition.Overtaken,
	kerr.InvalidUpdateVersion.Code:    partition.Overtaken,
	kerr.InvalidRequest.Code:          partition.Overtaken,
	kerr.NewLeaderElected.Code:        partition.Overtaken, // accepted, and a reassignment has moved leadership
}

func (u *isrUpdater) requeue(r *ISRRequest) {
	for _, key := range r.order {
		if change, ok := r.changes[key]; ok {
			change.replica.propose(change.proposal)
		}
	}
}

func (c isrChange) decided(v partition.Verdict, response *kmsg.AlterPartitionResponseTopicPartition) {
	r, s := c.replica, c.replica.set
	isr := make([]partition.BrokerID, len(response.ISR))
	for i, id := range response.ISR {
		isr[i] = partition.BrokerID(id)
	}
	r.writer.Lock()
	changed := r.Gone() == nil && r.writer.state.Decided(c.proposal, v, isr, record.LeaderEpoch(response.LeaderEpoch), partition.Epoch(response.PartitionEpoch))
	if changed {
		r.advanceLocked(r.config.Load(), s.options.NowMs())
	}
	r.writer.Unlock()
	switch {
	case v != partition.Taken:
		s.isr.failures.Add(1)
		r.logger().Info("ISR change rejected",
			zap.Any("proposed_isr", c.proposal.ISR), zap.Error(kerr.ErrorForCode(response.ErrorCode)))
	case !changed:
		s.isr.failures.Add(1)
	case c.proposal.Grows:
		s.isr.expands.Add(1)
	case !c.proposal.Keeps:
		s.isr.shrinks.Add(1)
	}
	if changed {
		if v == partition.Taken && !c.proposal.Keeps {
			r.logger().Info("ISR updated", zap.Any("isr", isr),
				zap.Int32("partition_epoch", response.PartitionEpoch))
		}
		r.changed()
	}
}

const isrRetryInterval = 50 * time.Millisecond

// run sends proposals, one request at a time, until ctx ends.
func (u *isrUpdater) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-u.wake:
		}
		r := u.nextRequest()
		if r == nil {
			continue
		}
		response, err := u.set.options.Controller.AlterPartition(ctx, r.Request)
		if ctx.Err() != nil {
			return
		}
		if u.handleResponse(r, response, err) && !pause(ctx, isrRetryInterval.Milliseconds()) {
			return
		}
	}
}

// member returns a broker's state in the metadata.
func (s *Set) member(id partition.BrokerID) (partition.Member, bool) {
	image := s.image.Load()
	if image == nil {
		return partition.Member{}, false
	}
	b, ok := image.Broker(metadata.BrokerID(id))
	if !ok {
		return partition.Member{}, false
	}
	return partition.Member{Epoch: partition.BrokerEpoch(b.Epoch), Serves: !b.Fenced && !b.InControlledShutdown}, true
}
