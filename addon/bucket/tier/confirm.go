package tier

import (
	"context"
	"fmt"
	"slices"
	"time"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/uuid"
)

// The catalog says that a copy was made, not that this broker can read it: the brokers may have been
// given different stores, such as a directory that is not shared, or the store may have lost the copy.
// So this file has three checks, and a leader uploads again the local records of a copy that fails one:
//
//   - A replica reads the manifest and the indexes of each copy once, before it relies on it.
//   - It looks for the objects again immediately before it deletes the local segments.
//   - The leader audits all copies periodically, so that the operator learns of a loss before a reader does.

// maxConfirmed is how many copies one task looks for, so that partitions take turns.
const maxConfirmed = 50

// copies are the finished copies that continue from a replica's local log start offset.
type copies struct {
	end int64 // the first offset that none holds, or that a copy holds which was not found
	// foundEnd is the first offset that no copy holds, or whose copy has not been found yet.
	foundEnd int64
	// unconfirmed lists the first of those that have not been found, in order.
	unconfirmed []*catalog.Segment
}

// A walk is what copiesLocked last found. A topic that keeps its local records has as many local copies as
// remote ones, so the next walk skips those that cannot have changed.
type walk struct {
	remote   *catalog.Partition
	from, to int64 // the copies of these offsets were all found
	known    int   // the size of tracked.found after the last walk that skipped nothing
}

// copiesLocked follows the copies from an offset on. Unless it skips some, it forgets what it knew of any others.
func (p *tracked) copiesLocked(l catalog.Lineage, from int64) copies {
	c, known := copies{end: from, foundEnd: from}, map[uuid.UUID]bool{}
	// Without the bound on the size, p.found would keep the copies of all offloaded records.
	skips := l.Remote.SharesList(p.walk.remote) && from >= p.walk.from && len(p.found) <= 2*p.walk.known
	for span, held := l.WholeAt(from); held; span, held = l.WholeAt(span.To) {
		found, sought := p.found[span.ID]
		if sought {
			known[span.ID] = found
		}
		// The copies after a lost one are only remembered. Otherwise the leader would have to miss each of
		// them again before its upload, with a pause after each miss.
		if span.From > c.end {
			continue
		}
		switch {
		case found && c.unconfirmed == nil:
			if skips {
				span.To = l.SkipRun(span, p.walk.to).To
			}
			c.foundEnd = span.To
		case !found && len(c.unconfirmed) < maxConfirmed:
			c.unconfirmed = append(c.unconfirmed, span.Segment)
		}
		if found || !sought {
			c.end = span.To
		}
	}
	p.walk = walk{remote: l.Remote, from: from, to: c.foundEnd, known: p.walk.known}
	if !skips {
		p.found = known
		p.walk.known = len(known)
	}
	return c
}

func (p *tracked) setFound(c *catalog.Segment, found bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.found == nil {
		p.found = map[uuid.UUID]bool{}
	}
	p.found[c.ID] = found
	if !found {
		p.walk = walk{} // or the next one would skip the copy
	}
}

// confirm is the task that looks for a partition's copies.
func (s *Service) confirm(p *tracked) (progress bool, err error) {
	// Without this check, an unmounted directory would look like lost copies, and a replaced cluster would
	// rely on copies that its successor may delete.
	if err := s.verifyOwner(s.ctx); err != nil {
		return false, err
	}
	v := s.observe(p)
	if len(v.copies.unconfirmed) > 0 {
		return s.probe(p, v.copies.unconfirmed)
	}
	if needed := v.offloadable(); len(needed) > 0 {
		if progress, err := s.offload(p, &v, needed); progress || err != nil {
			return progress, err
		}
	}
	return s.audit(p, &v)
}

func (s *Service) probe(p *tracked, unconfirmed []*catalog.Segment) (progress bool, err error) {
	for _, c := range unconfirmed {
		ctx, cancel := s.withTimeout(s.ctx)
		err := layout.Probe(ctx, s.o.Store, c)
		cancel()
		if layout.IsLoss(err) {
			p.setFound(c, false)
			return true, keeping(c, err)
		}
		if err != nil {
			return progress, err
		}
		p.setFound(c, true)
		progress = true
	}
	return progress, nil
}

func keeping(c *catalog.Segment, cause error) error {
	return fmt.Errorf("keeping the local records, because the copy that broker %d made is not in this broker's store: %w", c.BrokerID, cause)
}

// offloadable returns the copies of the local segments that are due for deletion.
func (v *situation) offloadable() (needed []*catalog.Segment) {
	if v.copies.foundEnd <= v.LocalLogStartOffset || v.paused != nil {
		return nil
	}
	due := v.replica.OffloadDue(v.copies.foundEnd)
	for span, held := v.WholeAt(v.LocalLogStartOffset); held && span.From < due; span, held = v.WholeAt(span.To) {
		needed = append(needed, span.Segment)
	}
	return needed
}

// maxProbed is the most copies that an offload probes, with three requests each and within one timeout. For
// more it lists the objects, for which a store may read the names of all that the partition has.
const maxProbed = 16

// offload deletes local segments, if the store still has the copies that they need.
func (s *Service) offload(p *tracked, v *situation, needed []*catalog.Segment) (progress bool, err error) {
	var find search = layout.Unreadable
	if len(needed) > maxProbed {
		find = layout.Missing
	}
	lost, err := s.missing(p, v, needed, find)
	if err != nil {
		return false, err
	}
	if len(lost) > 0 {
		return true, keeping(lost[0], objstore.ErrNotFound)
	}
	last := needed[len(needed)-1]
	v.replica.Offload(last.EndOffset, last.LastEpoch())
	return v.replica.Log.LocalLogStartOffset() > v.LocalLogStartOffset, nil
}

// audit looks for all copies that the partition serves, if that is due.
func (s *Service) audit(p *tracked, v *situation) (progress bool, err error) {
	if !v.auditDue {
		return false, nil
	}
	var served []*catalog.Segment
	for span := range v.Spans(v.LogStartOffset, v.LogEndOffset) {
		if span.Segment != nil {
			served = append(served, span.Segment)
		}
	}
	lost, err := s.missing(p, v, slices.Compact(served), layout.Missing)
	if err != nil {
		return false, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lost = lost
	p.audits = v.audits
	p.auditAt = s.o.Clock.Elapsed() + time.Duration(s.o.Config().AuditIntervalMs)*time.Millisecond
	return len(lost) > 0, nil
}

// segmentsPerTimeout gives the listing of a long partition more time.
const segmentsPerTimeout = 5000

// A search returns those of a partition's copies that the store lacks.
type search func(context.Context, objstore.Store, []*catalog.Segment) ([]*catalog.Segment, error)

// missing returns those copies that the store lacks, and stops the replica from relying on them.
func (s *Service) missing(p *tracked, v *situation, copies []*catalog.Segment, find search) ([]*catalog.Segment, error) {
	timeoutMs := v.TimeoutMs * int64(1+v.Remote.Len()/segmentsPerTimeout)
	ctx, cancel := context.WithTimeout(s.ctx, time.Duration(timeoutMs)*time.Millisecond)
	defer cancel()
	lost, err := find(ctx, s.o.Store, copies)
	for _, c := range lost {
		p.setFound(c, false)
	}
	return lost, err
}
