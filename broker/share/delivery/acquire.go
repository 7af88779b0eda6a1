package delivery

import "cmp"

// maxOvershoot limits how far an acquisition runs past Rules.Window to complete an extent. It
// bounds the number of spans, since one batch can hold millions of records.
const maxOvershoot = 20_000

// Extent is a run of offsets that the caller has read and that are delivered or skipped together.
// It is a record batch, or the end of one.
type Extent struct {
	Range
	Skip bool // archive it without a delivery or a dead letter
}

// Demand is a member's request for records.
type Demand struct {
	Member     string
	Lease      bool // the member has no session
	MaxRecords int64
	Exact      bool  // stop at MaxRecords instead of completing the extent
	BatchSize  int64 // unless Exact, a Grant of this size ends with its extent

	prolongedMs int64 // set by Prolonged
}

// Grant is a run of acquired records.
type Grant struct {
	Range
	Deliveries int16 // including this one
}

// Next returns the offsets that the caller must read to acquire maxRecords below endOffset, or
// false if none can be acquired.
func (w *Window) Next(rules Rules, maxRecords, endOffset int64) (wanted Range, ok bool) {
	for _, whole := range w.overlapping(Range{0, endOffset - 1}) {
		s := *whole
		s.Last = min(s.Last, endOffset-1)
		if s.deliveries == 0 {
			s.Last = min(s.Last, w.StartOffset()+rules.Window-1)
		}
		n := min(s.Len(), maxRecords)
		if !s.acquirable() || n <= 0 {
			continue
		}
		if !ok {
			wanted.First = s.First
			ok = true
		}
		wanted.Last = s.First + n - 1
		maxRecords -= n
		if maxRecords == 0 {
			break
		}
	}
	return wanted, ok
}

// Acquire locks records for a member. extents are what the log holds from readOffset on, in order;
// the offsets between them have been compacted away. Other calls may come between Next and Acquire.
func (w *Window) Acquire(nowMs int64, rules Rules, d Demand, readOffset int64, extents []Extent) []Grant {
	// Skipping first can advance the start offset, and with it the end of the window.
	w.skip(readOffset, extents)
	choice := selection{Demand: d, rules: rules, windowEnd: w.StartOffset() + rules.Window}
	for _, e := range extents {
		if e.Skip {
			continue
		}
		before := choice.taken
		more := choice.offer(w, e.Range)
		if choice.taken > before {
			w.end = max(w.end, e.Last+1)
		}
		if !more {
			break
		}
	}
	return w.lock(nowMs, &choice)
}

// lock acquires the chosen records.
func (w *Window) lock(nowMs int64, choice *selection) []Grant {
	for _, g := range choice.grants {
		w.end = max(w.end, g.Last+1)
		w.edit(g.Range, func(s *span) {
			s.state = acquired
			s.deliveries = g.Deliveries
			s.cohort = cmp.Or(s.cohort, g.Len())
			s.holder = choice.Member
			s.leased = choice.Lease
			s.expiresMs = nowMs + choice.rules.LockMs
			s.prolong(nowMs + choice.prolongedMs)
		})
	}
	if len(choice.grants) > 0 {
		w.pinStart()
	}
	w.tidy()
	return choice.grants
}

// skip archives the skipped extents and the gaps.
func (w *Window) skip(next int64, extents []Extent) {
	for _, e := range extents {
		gone := Range{next, e.First - 1}
		if e.Skip {
			gone.Last = e.Last
		}
		w.edit(gone, func(s *span) {
			if s.state == available {
				w.move(s, archived)
			}
		})
		next = e.Last + 1
	}
	w.tidy()
}

// selection chooses the records of one acquisition.
type selection struct {
	Demand    // admit tightens it when it meets a suspect
	rules     Rules
	windowEnd int64   // first deliveries start below it
	grants    []Grant // ascending
	taken     int64   // the records in grants
	// suspects means that the grants hold records that have failed equally often, and no others.
	// admit sets it, and only while nothing is taken.
	suspects bool
}

// offer takes what it may from one extent and reports whether it wants more.
func (c *selection) offer(w *Window, extent Range) bool {
	for _, whole := range w.overlapping(extent) {
		s := *whole
		if !s.acquirable() {
			continue
		}
		s.Range = s.clip(extent)
		if s.deliveries == 0 {
			if s.First >= c.windowEnd {
				continue
			}
			s.Last = min(s.Last, c.windowEnd+maxOvershoot-1)
			if c.Exact {
				s.Last = min(s.Last, c.windowEnd-1)
			}
		}
		admitted := c.admit(&s.status)
		if !admitted {
			return false
		}
		if c.Exact {
			s.Last = min(s.Last, s.First+c.MaxRecords-c.taken-1)
		}
		if s.Len() <= 0 {
			return false
		}
		c.add(Grant{s.Range, s.nextCount()}, s.First == extent.First)
	}
	return c.taken < c.MaxRecords
}

// admit isolates poison records. From half the delivery limit on, records are delivered apart from
// others, in acquisitions that halve with each attempt, and alone on the last one.
func (c *selection) admit(s *status) bool {
	limit := c.rules.DeliveryLimit
	if limit == Unlimited {
		return true // no record can use up its neighbours' deliveries
	}
	halvings := s.deliveries - max(2, (limit+1)/2) + 1
	switch {
	case c.suspects:
		return s.nextCount() == c.grants[0].Deliveries
	case halvings <= 0:
		return true
	case c.taken > 0:
		return false
	}
	c.suspects = true
	c.Exact = true
	c.MaxRecords = min(c.MaxRecords, max(1, s.cohort>>halvings))
	if s.deliveries >= limit-1 {
		c.MaxRecords = 1
	}
	return true
}

func (c *selection) add(g Grant, startsExtent bool) {
	c.taken += g.Len()
	if len(c.grants) > 0 {
		last := &c.grants[len(c.grants)-1]
		full := startsExtent && !c.Exact && last.Len() >= c.BatchSize
		if !full && last.Last+1 == g.First && last.Deliveries == g.Deliveries {
			last.Last = g.Last
			return
		}
	}
	c.grants = append(c.grants, g)
}
