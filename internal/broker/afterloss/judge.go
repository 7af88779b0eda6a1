package afterloss

import (
	"math"
	"slices"

	"sluice/internal/contract/losswire"
	"sluice/protocol/record"
	"sluice/storage/producer"
)

// entry is what a partition's log has of a transactional producer.
type entry struct {
	term
	producer.State
	// verifies means that a leader asks the coordinator before it opens a transaction.
	verifies bool
	// epochEnd returns the offset at which a leader epoch ends in the log, or -1.
	epochEnd func(record.LeaderEpoch) int64
	// wroteBetween reports whether the producer has a transactional batch of its epoch from one offset up to,
	// but excluding, another.
	wroteBetween func(from, upTo int64) bool
}

func (e *entry) inTransaction() bool { return e.CurrentTxnFirstOffset >= 0 }

// A verdict says what a leader does about an entry.
type verdict struct {
	action action
	// The marker to write.
	commit bool
	epoch  record.ProducerEpoch
	// unproven means that the open transaction is left to the coordinator's, although after a loss it could be
	// a later one of the producer.
	unproven bool
}

type action int8

const (
	leave action = iota
	askAgain
	writeMarker
)

// judge compares an entry with what its coordinator has said later. c is nil if no coordinator has the
// producer. A marker is due only if the entry is still the same after that answer.
func judge(e *entry, c *losswire.Producer) verdict {
	abort := verdict{action: writeMarker, epoch: e.ProducerEpoch}
	// In the next epoch, the marker makes the partition refuse the producer, and then the coordinator too.
	fence := verdict{action: writeMarker, epoch: min(e.ProducerEpoch, math.MaxInt16-1) + 1}
	switch {
	case c == nil && e.inTransaction():
		return abort
	case c == nil:
		return verdict{}
	case c.Ending != nil && e.ProducerEpoch > c.Epoch:
		return verdict{action: askAgain} // the coordinator catches up once it has ended that transaction
	case e.isReissued(c):
		return fence // or the new producer's first batches would pass for retries of these
	case !e.inTransaction():
		return verdict{}
	}
	if ended, found := e.findEnd(c); found {
		return ended
	}
	switch {
	case c.Ongoing.Has(e.Topic, e.Partition) && e.ProducerEpoch == c.Epoch:
		return verdict{unproven: c.Restored}
	case c.Ending.Has(e.Topic, e.Partition) && e.ProducerEpoch >= c.Epoch-1: // a decision can raise the epoch
		i := slices.IndexFunc(c.Starts, e.isAt)
		if i >= 0 && e.followsTransactionFrom(c.Starts[i]) {
			return fence // or the coordinator's marker would commit this one too
		}
		return verdict{action: askAgain, unproven: c.Restored && i < 0}
	case c.Unsure && e.ProducerEpoch == c.Epoch:
		return fence // or the producer could commit the rest of this transaction
	}
	// The outcome is unknown. An abort loses only records from before the loss.
	return abort
}

func (e *entry) isAt(p losswire.Position) bool {
	return p.Topic == e.topicID && p.Partition == e.Partition
}

// followsTransactionFrom reports whether the open transaction is a later one than that whose first batch was
// verified at start. Beyond the end of that leader epoch, the offsets are those of another history.
func (e *entry) followsTransactionFrom(start losswire.Position) bool {
	return e.wroteBetween(start.Offset, min(e.epochEnd(start.LeaderEpoch), e.CurrentTxnFirstOffset))
}

// isReissued reports whether the log has batches of an epoch from before the coordinator has issued it.
func (e *entry) isReissued(c *losswire.Producer) bool {
	hasBatches := e.inTransaction() || e.LastSequence != record.NoSequence
	return hasBatches && e.verifies && e.ProducerEpoch == c.Epoch && c.Verified != nil && !c.Verified.Has(e.Topic, e.Partition)
}

// findEnd returns the marker for an open transaction that the coordinator knows to have ended.
func (e *entry) findEnd(c *losswire.Producer) (v verdict, found bool) {
	for _, end := range c.Ended {
		if end.Epoch == e.ProducerEpoch && end.Partitions.Has(e.Topic, e.Partition) {
			return verdict{action: writeMarker, commit: end.Commit, epoch: end.Epoch + 1}, true
		}
		for _, m := range end.Markers {
			if !e.isAt(m) {
				continue
			}
			survives := min(e.epochEnd(m.LeaderEpoch), m.Offset)
			if e.CurrentTxnFirstOffset >= survives {
				continue // it has begun after that marker
			}
			// If the log has lost more than the marker, this may be an earlier transaction.
			if survives == m.Offset {
				return verdict{action: writeMarker, commit: end.Commit, epoch: e.ProducerEpoch}, true
			}
			v = verdict{action: writeMarker, epoch: e.ProducerEpoch}
			found = true
		}
	}
	return v, found
}
