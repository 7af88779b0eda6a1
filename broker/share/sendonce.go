package share

import (
	"cmp"
	"context"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/semaphore"

	"sluice/broker/share/jobcall"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/record"
)

// A queue drops duplicates at delivery. SendOnce keeps them out of the log, so that the sender learns of
// the original. Whatever it misses, such as the retry of an append that timed out, is still dropped at
// delivery.

const (
	// defaultSendWindowMs applies to a queue that does not deduplicate at delivery.
	defaultSendWindowMs = 5 * 60 * 1000
	// maxSentIDs bounds a partition's sendLog to about 16 MiB.
	maxSentIDs = 100_000
)

type sentID [16]byte

// sendLog holds the deduplication IDs at the end of a partition's log. It is filled only from the
// log, so a new leader arrives at the same IDs.
type sendLog struct {
	// mu is held from the check of a batch until its commit, so that the next check sees it. It is
	// a semaphore of one, because a sender must be able to give up while a commit takes long.
	mu     *semaphore.Weighted
	header string // that holds the IDs; "" while the other fields are unused
	next   int64  // the first offset that has not been read
	last   map[sentID]jobcall.Position
	order  []sighting // every entry of last, and replaced ones, by ascending offset
}

func newSendLog() sendLog { return sendLog{mu: semaphore.NewWeighted(1)} }

type sighting struct {
	id      sentID
	offset  int64
	clockMs int64
}

// An Appender appends records to a partition, and returns the first one's position once they are
// committed. They all have the same timestamp.
type Appender func([]record.Record) (jobcall.Position, error)

// SendOnce appends the records whose IDs are new, and returns the position of each record or of the
// one that it duplicates.
func (l *Leader) SendOnce(ctx context.Context, call *jobcall.Call, records []record.Record, write Appender) ([]jobcall.Position, error) {
	p, err := l.openQueue(ctx, call, call.Partitions[0])
	features := l.QueueSettings(call.Queue)
	if err != nil || features == nil {
		return nil, cmp.Or[error](err, errNotAQueue)
	}
	s := &p.sends
	if err := s.mu.Acquire(ctx, 1); err != nil {
		return nil, kerr.RequestTimedOut
	}
	defer s.mu.Release(1)
	if err := p.readSendsLocked(call.DedupHeader, cmp.Or(features.DedupWindowMs, defaultSendWindowMs)); err != nil {
		return nil, err
	}
	var fresh []record.Record
	index := map[sentID]int64{} // in fresh
	ids := make([]sentID, len(records))
	for i := range records {
		ids[i] = sentIDOf(headerValue(&records[i], s.header))
		_, sent := s.last[ids[i]]
		if _, repeated := index[ids[i]]; !sent && !repeated {
			index[ids[i]] = int64(len(fresh))
			fresh = append(fresh, records[i])
		}
	}
	var first jobcall.Position
	if len(fresh) > 0 {
		first, err = write(fresh)
	}
	positions := make([]jobcall.Position, len(records))
	for i, id := range ids {
		positions[i] = s.last[id]
		if n, isFresh := index[id]; isFresh {
			positions[i] = jobcall.Position{Offset: first.Offset + n, TimestampMs: first.TimestampMs}
		}
	}
	return positions, err
}

func sentIDOf(id []byte) sentID {
	sum := sha256.Sum256(id)
	return sentID(sum[:len(sentID{})])
}

func headerValue(r *record.Record, name string) []byte {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == name {
			return h.Value
		}
	}
	return nil
}

// readSendsLocked brings p.sends up to the high watermark and the present. The lock is p.sends.mu.
func (p *sharePartition) readSendsLocked(header string, windowMs int64) error {
	l, s := p.leader, &p.sends
	end, err := p.replica.Readable(p.query(0, 0, false))
	if err != nil {
		return replicaError(err)
	}
	if s.header != header {
		start, _, err := l.DedupStart(p.replica, p.leaderEpoch, end, windowMs)
		if err != nil {
			return err
		}
		if s.header == "" {
			p.freeSendsLater(windowMs)
		}
		s.header = header
		s.next = start
		s.last = map[sentID]jobcall.Position{}
		s.order = nil
	}
	s.forgetClearedLocked(l.Cleared.Offset(p.key.Topic, p.key.Partition))
	log := newLogReader(p.replica, p.query(0, lookAheadBytes, false))
	defer log.close()
	for s.next = max(s.next, p.replica.LogStartOffset()); s.next < end; {
		b, err := log.batch(s.next)
		if err != nil {
			return err
		}
		if !b.IsTransactional() { // it may be aborted
			if err := p.noteSendsLocked(b); err != nil {
				return err
			}
		}
		s.next = b.NextOffset()
		s.forgetLocked(l.Clock.NowMs() - windowMs)
	}
	s.forgetLocked(l.Clock.NowMs() - windowMs)
	return nil
}

func (p *sharePartition) noteSendsLocked(b record.Batch) error {
	s := &p.sends
	for r, err := range b.Records(0) {
		if err != nil {
			return err
		}
		given := headerValue(&r, s.header)
		if len(given) > 0 && r.Offset >= s.next && headerValue(&r, queuewire.TimestampHeader) == nil { // not a dead letter
			id := sentIDOf(given)
			s.last[id] = jobcall.Position{Offset: r.Offset, TimestampMs: r.TimestampMs}
			s.order = append(s.order, sighting{id, r.Offset, p.clockTime(r.Offset, r.TimestampMs)})
		}
	}
	return nil
}

// forgetLocked removes the IDs up to a time, and the oldest beyond maxSentIDs.
func (s *sendLog) forgetLocked(upToMs int64) {
	for len(s.order) > maxSentIDs || len(s.order) > 0 && s.order[0].clockMs <= upToMs {
		s.forgetOldestLocked()
	}
}

func (s *sendLog) forgetOldestLocked() {
	if oldest := s.order[0]; s.last[oldest.id].Offset == oldest.offset {
		delete(s.last, oldest.id)
	}
	s.order = s.order[1:]
}

// freeSendsLater frees p.sends once all of its IDs have left the window.
func (p *sharePartition) freeSendsLater(windowMs int64) {
	l, s := p.leader, &p.sends
	l.Clock.AfterFunc(time.Duration(windowMs)*time.Millisecond, func() {
		if p.ctx.Err() != nil {
			return
		}
		// A timer must not wait for a sender, which may be waiting in LogTime for the timers.
		locked := s.mu.TryAcquire(1)
		if !locked {
			p.freeSendsLater(windowMs)
			return
		}
		defer s.mu.Release(1)
		s.forgetLocked(l.Clock.NowMs() - windowMs)
		if len(s.order) > 0 {
			p.freeSendsLater(windowMs)
			return
		}
		s.header = ""
		s.last = nil
		s.order = nil
	})
}
