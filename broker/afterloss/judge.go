package afterloss

import (
	"math"
	"slices"

	"sluice/protocol/ext/losswire"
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
	// headerAt returns the header of the first batch that ends beyond an offset, or nil if it cannot be read.
	headerAt func(offset int64) record.Batch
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
	case e.isLeftOver(c):
		return fence // or the producer's next commit here would include it, even after its abort
	case c.Ongoing.Has(e.Topic, e.Partition) && e.ProducerEpoch == c.Epoch:
		return verdict{}
	case c.Ending.Has(e.Topic, e.Partition) && e.ProducerEpoch >= c.Epoch-1: // a decision can raise the epoch
		isLater, known := e.follows(c.Starts)
		if isLater {
			return fence // or the coordinator's marker would commit this one too
		}
		return verdict{action: askAgain, unproven: c.Restored && !known}
	case c.Unsure && e.ProducerEpoch == c.Epoch:
		return fence // or the producer could commit the rest of this transaction
	}
	// The outcome is unknown. An abort loses only records from before the loss.
	return abort
}

func (e *entry) isAt(p losswire.Position) bool {
	return p.Topic == e.topicID && p.Partition == e.Partition
}

// follows reports whether the open transaction is a later one than that which has begun at starts.
func (e *entry) follows(starts []losswire.Position) (isLater, known bool) {
	i := slices.IndexFunc(starts, e.isAt)
	if i < 0 {
		return false, false
	}
	start := starts[i]
	// A sequence needs no earlier batch, which DeleteRecords or compaction may have removed.
	if start.Sequence != record.NoSequence {
		first := e.headerAt(e.CurrentTxnFirstOffset)
		if first == nil {
			return false, false
		}
		return losswire.SequenceFollows(first.BaseSequence(), start.Sequence), true
	}
	// A group's offsets have no sequences, so the evidence is the earlier transaction's batch or marker.
	// Beyond the end of start's leader epoch, the log has other batches than the leader had then.
	upTo := min(e.epochEnd(start.LeaderEpoch), e.CurrentTxnFirstOffset)
	for offset := start.Offset; offset < upTo; {
		b := e.headerAt(offset)
		if b == nil {
			return false, false
		}
		if b.BaseOffset() < upTo && b.ProducerID() == e.ProducerID {
			return true, true
		}
		offset = max(offset+1, b.NextOffset())
	}
	return false, true
}

// isReissued reports whether the log has batches of an epoch from before the coordinator has issued it.
func (e *entry) isReissued(c *losswire.Producer) bool {
	hasBatches := e.inTransaction() || e.LastSequence != record.NoSequence
	return hasBatches && e.verifies && e.ProducerEpoch == c.Epoch && c.Verified != nil && !c.Verified.Has(e.Topic, e.Partition)
}

// isLeftOver reports whether the open transaction is from before the coordinator's current one. That
// happens if the transaction log has lost the AddPartitionsToTxn of this partition, so that the
// producer's EndTxn has written no marker here.
func (e *entry) isLeftOver(c *losswire.Producer) bool {
	return e.verifies && e.ProducerEpoch == c.Epoch && c.Reopened != nil && !c.Reopened.Has(e.Topic, e.Partition)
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
