package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
)

// memberState has the values of logrecord.ConsumerAssignment.State.
type memberState int8

const (
	memberStable     memberState = iota // holds its whole target for its epoch
	memberUnrevoked                     // must revoke partitions before its epoch advances
	memberUnreleased                    // waits for other members to revoke part of its target
)

// progress is how far a member has converged to its target. Its maps are never modified.
type progress struct {
	epoch         int32 // the last target epoch for which it had nothing left to revoke
	previousEpoch int32 // epoch before the last step, whose response may have been lost
	state         memberState
	assigned      partitionEpochs // the partitions that the member was last sent
	revoking      partitionEpochs // withdrawn, but still the member's until it confirms
}

func (p progress) equal(q progress) bool {
	return p.epoch == q.epoch && p.previousEpoch == q.previousEpoch && p.state == q.state &&
		maps.Equal(p.assigned, q.assigned) && maps.Equal(p.revoking, q.revoking)
}

// held returns every partition that the member may be consuming, sorted.
func (p progress) held() []topicpartition.Key {
	held := append(p.assigned.sorted(), p.revoking.sorted()...)
	slices.SortFunc(held, topicpartition.Key.Compare)
	return held
}

// ownership is a member's report of the partitions it consumes. Nil means that it sent no report.
type ownership []kmsg.ConsumerGroupHeartbeatRequestTopic

func (owned ownership) all(yield func(topicpartition.Key) bool) {
	for _, t := range owned {
		for _, index := range t.Partitions {
			if !yield(topicpartition.Key{TopicID: t.TopicID, Index: index}) {
				return
			}
		}
	}
}

// mayInclude reports whether the member may own a partition that satisfies f. A client omits a
// report that has not changed, so a missing one confirms no revocation.
func (owned ownership) mayInclude(f func(topicpartition.Key) bool) bool {
	for p := range owned.all {
		if f(p) {
			return true
		}
	}
	return owned == nil
}

func (owned ownership) mayOverlap(s partitionEpochs) bool {
	return len(s) > 0 && owned.mayInclude(s.has)
}

func (g *consumerGroup) isReconciled(m *consumerMember) bool {
	return m.state == memberStable && m.epoch == g.target.Epoch
}

// reconcile moves m one step towards its target and reports whether its assignment changed.
func (g *consumerGroup) reconcile(o *op, m *consumerMember, owned ownership, resubscribed bool) bool {
	if !resubscribed && (g.isReconciled(m) || owned.mayOverlap(m.revoking)) {
		return false
	}
	before, next := m.progress, g.nextProgress(m, owned, o.topics)
	if next.equal(before) {
		return false
	}
	o.write(g, logrecord.KeyConsumerCurrentAssignment, m.id, next.record())
	// A member that sends heartbeats but never revokes would keep the partitions from their next
	// owner forever. A classic member has its join and sync timers instead.
	if revoke := &o.timeoutsOf(g, m.id).revoke; next.state == memberUnrevoked && m.Classic == nil {
		o.startTimer(revoke, m.RebalanceTimeoutMs)
	} else {
		o.stopTimer(revoke)
	}
	return !maps.Equal(before.assigned, next.assigned)
}

// nextProgress revokes before it assigns, and assigns only partitions that no other member holds.
// That is why a partition never has two owners.
func (g *consumerGroup) nextProgress(m *consumerMember, owned ownership, topics *Topics) progress {
	next := progress{epoch: m.epoch, previousEpoch: m.epoch, assigned: partitionEpochs{}, revoking: partitionEpochs{}}
	wanted := atEpoch(g.targets[m.id], g.target.Epoch)
	if owned.mayOverlap(m.revoking) {
		// An earlier revocation is unconfirmed. Only unsubscribed topics are added to it.
		wanted, next.revoking = maps.Clone(m.assigned), maps.Clone(m.revoking)
	}
	// The target may predate the member's subscription.
	maps.DeleteFunc(wanted, func(p topicpartition.Key, _ int32) bool { return !g.subscribes(m, p.TopicID, topics) })

	for p, epoch := range m.assigned {
		if wanted.has(p) {
			next.assigned[p] = epoch // the original one, or a commit in flight would be refused
		} else {
			next.revoking[p] = epoch
		}
	}
	// Clearing revoking frees those partitions for other members, so it must wait until this one
	// has stopped consuming them.
	if owned.mayOverlap(next.revoking) {
		next.state = memberUnrevoked
		return next
	}

	next.epoch, next.revoking = g.target.Epoch, nil
	for p, epoch := range wanted {
		if g.isHeldByAnother(m, p) {
			next.state = memberUnreleased // or both would consume p; a later heartbeat tries again
		} else if !next.assigned.has(p) {
			next.assigned[p] = epoch
		}
	}
	return next
}

func (g *consumerGroup) isHeldByAnother(m *consumerMember, p topicpartition.Key) bool {
	return g.owners[p] > 0 && !m.assigned.has(p) && !m.revoking.has(p)
}
