package share

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/config"
	"sluice/broker/delayed"
	"sluice/broker/share/delivery"
	"sluice/protocol/topicpartition"
	"sluice/replication/partition"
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

	Check func(topicpartition.Key) error // denies access to a partition; nil allows all
}

// Fetched is the result for one partition.
type Fetched struct {
	topicpartition.Key
	Err      error
	Grants   []delivery.Grant
	Records  partlog.Slice // whole batches that cover Grants
	Excerpts []byte        // or else batches cut down to Grants

	source *sharePartition // nil only if Err is set
	unread bool            // Grants come from a queue, and readQueued adds their records
	buffer *[]byte         // holds Excerpts, until Close returns it to the pool
}

// Bytes returns the size of the batches.
func (f *Fetched) Bytes() int64 { return f.Records.Bytes + int64(len(f.Excerpts)) }

// Close releases the batches once they are sent.
func (f *Fetched) Close() {
	f.Records.Close()
	recycle(f.buffer)
	f.Excerpts = nil
	f.buffer = nil
}

// fetch is a delayed.Operation that acquires records. The purgatory serializes the calls of Ready,
// and the request's goroutine touches the fields only before Park and after Finish.
type fetch struct {
	FetchRequest // MaxRecords and MaxBytes fall by what has been acquired
	session      *Session
	results      []Fetched
	large        bool // the request asked for at least largeFetch records
	acquired     bool // some result has grants, so the fetch waits no longer
	done         chan delayed.Outcome

	queued int64          // the records that it has acquired from queues
	paced  *delivery.Poll // the time and the lock of its last acquisition, if the session's pace applies
}

// Fetch acquires records from the session's partitions, waiting up to MaxWait for some.
func (s *Session) Fetch(r FetchRequest) []Fetched {
	l := s.leader
	l.mu.Lock()
	ids, turn := s.partitions, s.turn
	s.fetches++
	l.mu.Unlock()
	f := &fetch{FetchRequest: r, session: s, results: make([]Fetched, len(ids)), done: make(chan delayed.Outcome, 1)}
	f.large = r.MaxRecords >= largeFetch
	keys := make([]delayed.Key, 0, 2*len(ids))
	for i := range ids {
		result := &f.results[i]
		result.Key = ids[(turn%len(ids)+i)%len(ids)]
		result.source, result.Err = f.open(result.Key)
		if result.Err == nil {
			keys = append(keys, result.source.wakeKey, delayed.Key(result.source.replica.Serial()))
		}
	}
	ready := f.Ready(delayed.AnyKey)
	if !ready {
		l.Waiting.Park(s.ctx, f, keys, r.MaxWait)
		outcome := <-f.done
		if outcome == delayed.Expired { // take what there is
			f.MinBytes = 0
			f.Ready(delayed.AnyKey)
		}
	}
	f.readQueued()
	if f.paced != nil {
		s.pace.delivered(*f.paced, f.results) // after the read, which can revoke grants
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.fetches--
	s.passTurnLocked(turn, f.results)
	return f.results
}

// passTurnLocked has the next fetch start after the first partition that delivered, so that none starves.
// The session epoch cannot serve as the turn, because acknowledgements advance it too.
func (s *Session) passTurnLocked(turn int, results []Fetched) {
	first := slices.IndexFunc(results, func(r Fetched) bool { return len(r.Grants) > 0 })
	if first < 0 {
		return
	}
	s.turn = (turn + first + 1) % len(results)
}

// open checks access first, so that a denied client cannot make the broker load a partition.
func (f *fetch) open(id topicpartition.Key) (*sharePartition, error) {
	if f.Check != nil {
		if err := f.Check(id); err != nil {
			return nil, err
		}
	}
	if f.MaxBytes < 0 {
		return nil, kerr.UnknownServerError // as in Kafka
	}
	s := f.session
	return s.leader.open(s.ctx, s.group, id)
}

// Finish implements delayed.Operation.
func (f *fetch) Finish(o delayed.Outcome) { f.done <- o }

// Ready implements delayed.Operation. It acquires, so that a record wakes only one waiting member.
func (f *fetch) Ready(key delayed.Key) bool {
	enough := true
	if f.MinBytes > 1 {
		enough = f.availableBytes() >= f.MinBytes
		key = delayed.AnyKey // the bytes that one partition has gained can release the others
	}
	healthy, moved := false, false
	for i := range f.results {
		r := &f.results[i]
		if r.Err == nil && (key == delayed.AnyKey || key == r.source.wakeKey || key == delayed.Key(r.source.replica.Serial())) {
			var isQueue bool // a queue does not know its records' sizes, and ignores MinBytes
			isQueue, r.Err = f.acquireQueued(r)
			if r.Err == nil && !isQueue && enough {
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
	err = cmp.Or(p.failure(), replicaError(err))
	if err != nil {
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
	q.Offset = wanted.First
	q.AtLeastOne = !f.acquired
	_, slice, err = p.replica.Read(q)
	if errors.As(err, new(*partition.Loading)) {
		return wanted, slice, nil // the end of the download wakes the fetch
	}
	err = replicaError(err)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		err = nil // retention has just passed it; the next read truncates the window
	}
	return wanted, slice, err
}

// acquire serves a plain share group. It reads before it locks, because the batch boundaries and
// the aborted transactions decide what is locked, and no lock is held during I/O.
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
		r.Records = slice
		f.acquired = true
		f.MaxBytes -= slice.Bytes
		f.MaxRecords -= countOf(r.Grants)
		break
	}
	return nil
}
