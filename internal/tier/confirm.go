package tier

import (
	"errors"
	"fmt"

	"sluice/internal/objstore"
	"sluice/internal/tier/catalog"
	"sluice/internal/tier/layout"
	"sluice/protocol/uuid"
)

// The catalog says that a copy was made, not that this broker can read it: the brokers may have been
// given different stores, such as a directory that is not shared, or the store may have lost the copy.
// A replica therefore looks for each copy in its own store before it relies on it, and a leader uploads
// again what it does not find.

// maxConfirmed is how many copies one task looks for, so that partitions take turns.
const maxConfirmed = 50

// copies are the finished copies that continue from a replica's local log start offset.
type copies struct {
	end int64 // the first offset that none holds, or that a copy holds which was not found
	// last ends the copies from the start on that were all found; nil if the first was not.
	last *catalog.Segment
	// unconfirmed lists the first of those that have not been found, in order.
	unconfirmed []*catalog.Segment
}

// copiesLocked follows the copies from an offset on, and forgets what it knew of any others.
func (p *tracked) copiesLocked(l catalog.Lineage, from int64) copies {
	c, known := copies{end: from}, map[uuid.UUID]bool{}
	for {
		span, held := l.WholeAt(c.end)
		if !held {
			break
		}
		found, sought := p.found[span.ID]
		if sought {
			known[span.ID] = found
		}
		switch {
		case found && c.unconfirmed == nil:
			c.last = span.Segment
		case !found && len(c.unconfirmed) < maxConfirmed:
			c.unconfirmed = append(c.unconfirmed, span.Segment)
		}
		if sought && !found {
			break
		}
		c.end = span.To
	}
	p.found = known
	return c
}

func (p *tracked) setFound(c *catalog.Segment, found bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.found == nil {
		p.found = map[uuid.UUID]bool{}
	}
	p.found[c.ID] = found
}

// confirm is the task that looks for a partition's copies.
func (s *Service) confirm(p *tracked) (progress bool) {
	progress, err := s.seek(p)
	if failed := s.note(p, &p.checks, "check", err); failed {
		s.counts.checkErrors.Add(1)
	}
	return progress
}

func (s *Service) seek(p *tracked) (progress bool, err error) {
	if err := s.CheckOwner(s.ctx); err != nil { // or an unmounted directory would look like lost copies
		return false, err
	}
	for _, c := range s.observe(p).copies.unconfirmed {
		ctx, cancel := s.withTimeout(s.ctx)
		err := layout.Probe(ctx, s.o.Store, c)
		cancel()
		if errors.Is(err, objstore.ErrNotFound) || errors.Is(err, layout.ErrDamaged) {
			p.setFound(c, false)
			return true, fmt.Errorf("keeping the local records, because the copy that broker %d made is not in this broker's store: %w", c.BrokerID, err)
		}
		if err != nil {
			return progress, err
		}
		p.setFound(c, true)
		progress = true
	}
	return progress, nil
}
