package share

import (
	"cmp"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/config"
	"sluice/broker/delayed"
	"sluice/broker/internal/share/delivery"
	"sluice/storage/partlog"
)

// maxReads limits one fetch attempt's reads of a partition. A read acquires nothing if another
// member was faster or all of its records were skipped.
const maxReads = 16

// FetchRequest holds the limits of a ShareFetch request.
type FetchRequest struct {
	delivery.Demand
	Settings           config.ShareDelivery
	MinBytes, MaxBytes int64
	MaxWait            time.Duration

	Check func(ID) error // denies access to a partition; nil allows all
}

// Fetched is the result for one partition.
type Fetched struct {
	ID
	Err      error
	Grants   []delivery.Grant
	Records  partlog.Slice // whole batches that cover Grants
	Excerpts []byte        // or else batches cut down to Grants

	source *sharePartition
	unread bool // Grants come from a queue, and readQueued adds their records
	buffer *[]byte
}

// Bytes returns the size of the batches.
func (f *Fetched) Bytes() int64 { return f.Records.Bytes + int64(len(f.Excerpts)) }

// Close releases the batches once they are sent.
func (f *Fetched) Close() {
	f.Records.Close()
	recycle(f.buffer)
	f.Excerpts, f.buffer = nil, nil
}

// fetch is a delayed.Operation that acquires records.
type fetch struct {
	FetchRequest
	session  *Session
	results  []Fetched
	acquired bool
	done     chan delayed.Outcome
}

// Fetch acquires records from the session's partitions, waiting up to MaxWait for some. Each request
// starts at a different partition, so that none starves.
func (s *Session) Fetch(r FetchRequest) []Fetched {
	l := s.leader
	l.mu.Lock()
	ids, turn := s.partitions, int(s.epoch-1)
	l.mu.Unlock()
	f := &fetch{FetchRequest: r, session: s, results: make([]Fetched, len(ids)), done: make(chan delayed.Outcome, 1)}
	var keys []delayed.Key
	for i := range ids {
		result := &f.results[i]
		result.ID = ids[(turn%len(ids)+i)%len(ids)]
		if r.Check != nil {
			if result.Err = r.Check(result.ID); result.Err != nil {
				continue
			}
		}
		if r.MaxBytes < 0 {
			result.Err = kerr.UnknownServerError // as in Kafka
		} else if result.source, result.Err = l.open(s.ctx, s.group, result.ID); result.Err == nil {
			keys = append(keys, result.source.wakeKey, delayed.Key(result.source.replica.Serial()))
		}
	}
	if !f.Ready(delayed.AnyKey) {
		l.Waiting.Park(s.ctx, f, keys, r.MaxWait)
		if <-f.done == delayed.Expired {
			f.MinBytes = 0
			f.Ready(delayed.AnyKey)
		}
	}
	f.readQueued()
	return f.results
}

// Finish implements delayed.Operation.
func (f *fetch) Finish(o delayed.Outcome) { f.done <- o }

// Ready implements delayed.Operation. It acquires, so that a record wakes only one waiting member.
func (f *fetch) Ready(key delayed.Key) bool {
	enough := true
	if f.MinBytes > 1 {
		enough, key = f.availableBytes() >= f.MinBytes, delayed.AnyKey
	}
	healthy, moved := false, false
	for i := range f.results {
		r := &f.results[i]
		if r.Err == nil && (key == delayed.AnyKey || key == r.source.wakeKey || key == delayed.Key(r.source.replica.Serial())) {
			var isQueue bool // a queue does not know its records' sizes, and ignores MinBytes
			if isQueue, r.Err = f.acquireQueued(r); r.Err == nil && !isQueue && enough {
				r.Err = f.acquire(r)
			}
		}
		healthy = healthy || r.Err == nil
		moved = moved || errors.Is(r.Err, kerr.NotLeaderForPartition)
	}
	return f.acquired || moved || !healthy
}

func (f *fetch) availableBytes() (total int64) {
	for i := range f.results {
		if r := &f.results[i]; r.Err == nil {
			var slice partlog.Slice
			_, slice, r.Err = f.read(r.source)
			total += slice.Bytes
			slice.Close()
		}
	}
	return total
}

// read locates the next records that can be acquired. The slice is empty if there are none.
func (f *fetch) read(p *sharePartition) (wanted delivery.Range, slice partlog.Slice, err error) {
	q := p.query(0, int(f.MaxBytes), f.Settings.ReadCommitted)
	end, err := p.replica.Readable(q)
	if err = cmp.Or(p.failure(), replicaError(err)); err != nil {
		return wanted, slice, err
	}
	found, logStart := false, p.replica.LogStartOffset()
	p.update(func(w *delivery.Window) {
		if !p.stale && p.queue == nil {
			w.Truncate(logStart)
			wanted, found = w.Next(rulesOf(f.Settings), f.MaxRecords, end)
		}
	})
	if !found {
		return wanted, slice, nil
	}
	q.Offset, q.AtLeastOne = wanted.First, !f.acquired
	_, slice, err = p.replica.Read(q)
	if err = replicaError(err); errors.Is(err, kerr.OffsetOutOfRange) {
		err = nil // retention has just passed it; the next read truncates the window
	}
	return wanted, slice, err
}

func (f *fetch) acquire(r *Fetched) error {
	p := r.source
	for range maxReads {
		wanted, slice, err := f.read(p)
		if err != nil || slice.Bytes == 0 {
			return err
		}
		batches, err := p.scan(&slice, wanted, f.Settings.ReadCommitted)
		if err != nil || len(batches.extents) == 0 {
			slice.Close()
			return err
		}
		p.update(func(w *delivery.Window) {
			if !p.stale && p.queue == nil && f.session.ctx.Err() == nil {
				r.Grants = w.Acquire(p.leader.nowMs(), rulesOf(f.Settings), f.Demand, wanted.First, batches.extents)
			}
		})
		if len(r.Grants) == 0 {
			slice.Close()
			continue
		}
		batches.narrow(&slice, r.Grants[0].First, r.Grants[len(r.Grants)-1].Last)
		slice.Keep()
		r.Records, f.acquired, f.MaxBytes = slice, true, f.MaxBytes-slice.Bytes
		f.MaxRecords -= countOf(r.Grants)
		break
	}
	return nil
}
