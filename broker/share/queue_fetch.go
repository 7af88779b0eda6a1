package share

import (
	"slices"

	"sluice/broker/share/delivery"
	"sluice/broker/share/excerpt"
)

// A queue acquires from its index and reads the records afterwards, on the request's goroutine. The
// goroutine that wakes a fetch, often a producer's, thus never decompresses.

// maxSurplus is how many records a response may carry per acquired one before its batches are cut.
const maxSurplus = 3

// A fetch of largeFetch jobs or more gets only its part of a partition's jobs, and under key order
// only as many as its worker's pace allows (decision 28). A worker that asks for fewer has chosen that
// number, and may have a thread for each.
const largeFetch = 100

// acquireQueued acquires from a queue. It returns false for a plain share group.
func (f *fetch) acquireQueued(r *Fetched) (isQueue bool, err error) {
	p := r.source
	var scanErr error
	isQueue, err = p.withQueue(func(q *delivery.Queue) {
		if p.stale || f.session.ctx.Err() != nil || f.MaxBytes <= 0 {
			return
		}
		p.advanceLocked(true)
		demand := f.Demand
		if workers := p.users.Load(); workers > 1 && f.large {
			// Clients ask for 500 records, so the first would lock a whole burst. Rounding down would
			// leave the remainder waiting until a worker has finished its part.
			demand.MaxRecords = min(demand.MaxRecords, (q.Workload(p.readable)+workers-1)/workers)
		}
		nowMs, rules := p.leader.nowMs(), rulesOf(f.Settings)
		if q.Policy.KeyOrder && f.large && !f.Exact { // a worker with a strict limit has chosen it
			allowed, lockMs := f.session.pace.allow(nowMs, rules)
			demand.MaxRecords = min(demand.MaxRecords, allowed-f.queued)
			demand = delivery.Prolonged(demand, lockMs)
			f.paced = &delivery.Poll{AtMs: nowMs, LockMs: lockMs}
		}
		r.Grants = q.Acquire(nowMs, rules, demand)
		if len(r.Grants) == 0 && !transient(p.scanErr) {
			scanErr = p.scanErr
		}
	})
	if err != nil {
		r.Grants = nil // the partition has closed, and its locks are gone
		return isQueue, err
	}
	if len(r.Grants) > 0 {
		r.unread = true
		f.acquired = true
		f.MaxRecords -= countOf(r.Grants)
		f.queued += countOf(r.Grants)
	}
	return isQueue, scanErr
}

func countOf(grants []delivery.Grant) (n int64) {
	for _, g := range grants {
		n += g.Len()
	}
	return n
}

// readQueued attaches the records that were acquired from queues.
func (f *fetch) readQueued() {
	empty := !slices.ContainsFunc(f.results, func(r Fetched) bool { return r.Bytes() > 0 })
	for i := range f.results {
		if r := &f.results[i]; r.unread {
			attached := f.attachFile(r)
			if !attached {
				f.attachExcerpts(r, empty)
			}
			f.MaxBytes -= r.Bytes()
			empty = empty && r.Bytes() == 0
		}
	}
}

// attachFile attaches a range of the log's file, if one holds all granted records and few others.
func (f *fetch) attachFile(r *Fetched) bool {
	p, limit := r.source, maxSurplus*countOf(r.Grants)
	granted := delivery.Range{First: r.Grants[0].First, Last: r.Grants[len(r.Grants)-1].Last}
	if granted.Len() > limit || f.MaxBytes <= 0 {
		return false
	}
	if s := p.leader.excerpts.Get(uint64(p.wakeKey), granted.First); s != nil && s.Len() > limit {
		return false
	}
	_, slice, err := p.replica.Read(p.query(granted.First, int(f.MaxBytes), false))
	if err != nil {
		return false
	}
	if x, err := p.scan(&slice, granted, false); err == nil && x.holdsAll(granted) && x.records <= limit && slice.Bytes <= f.MaxBytes {
		x.narrow(&slice, granted.First, granted.Last)
		slice.Keep()
		r.Records = slice
		return true
	}
	slice.Close()
	return false
}

// attachExcerpts copies the granted records, and revokes the grants that it cannot send.
func (f *fetch) attachExcerpts(r *Fetched, atLeastOne bool) {
	p, l := r.source, f.session.leader
	log := newLogReader(p.replica, p.query(0, readAheadBytes, false))
	defer log.close()
	log.query.WaitMs = int64(l.Config().RemoteFetchMaxWaitMs()) // the response may have other partitions' records
	r.buffer = buffers.Get().(*[]byte)
	w := excerpt.Writer{MaxBytes: int(f.MaxBytes), AtLeastOne: atLeastOne, Pending: r.Grants, Batches: (*r.buffer)[:0]}
	for more := f.MaxBytes > 0; more && len(w.Pending) > 0; {
		source, err := p.excerptSource(log, w.Pending[0].First)
		if len(w.Sent) == 0 && !transient(err) {
			r.Err = err
		}
		if err != nil {
			break
		}
		more = w.Add(source)
	}
	r.Grants = w.Sent
	r.Excerpts = w.Batches
	*r.buffer = w.Batches // it may have grown
	if len(w.Pending)+len(w.Gone) == 0 {
		return
	}
	p.update(func(*delivery.Window) {
		if q := p.queue; q != nil { // otherwise the locks time out
			q.Revoke(l.Clock.NowMs(), f.Member, w.Pending, false)
			q.Revoke(l.Clock.NowMs(), f.Member, w.Gone, true)
		}
	})
	p.wake()
}

func (p *sharePartition) excerptSource(log *logReader, offset int64) (*excerpt.Source, error) {
	cache := &p.leader.excerpts
	if s := cache.Get(uint64(p.wakeKey), offset); s != nil {
		return s, nil
	}
	b, err := log.batch(offset)
	if err != nil {
		return nil, err
	}
	s, err := excerpt.Open(b)
	if err == nil && b.Count() > 1 {
		cache.Put(uint64(p.wakeKey), s)
	}
	return s, err
}
