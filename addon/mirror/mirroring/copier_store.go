package mirroring

// A partition's progress must outlive its leader, so a copier keeps it in the mirror's table. Each write
// stores the leader epoch, and fails if it finds a later one. So a deposed leader cannot undo anything.

import (
	"context"
	"errors"

	"sluice/addon/mirror/status"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/uuid"
)

var errDeposed = errors.New("the partition has a later leader")

func byTopic(copies []*partitionCopy) map[uuid.UUID][]*partitionCopy {
	topics := map[uuid.UUID][]*partitionCopy{}
	for _, p := range copies {
		topics[p.TopicID] = append(topics[p.TopicID], p)
	}
	return topics
}

// write stores an entry for each copy, with one update for each topic, and returns the copies that it has
// stored. entry gets the one in the table, and may run several times. The other copies have failed.
func (c *copier) write(ctx context.Context, copies []*partitionCopy, entry func(*partitionCopy, storedPartition) storedPartition) (written []*partitionCopy) {
	var down error // spares each further topic the wait for the same failure
	for id, ofTopic := range byTopic(copies) {
		var stored *storedTopic
		err := down
		if err == nil {
			err = c.store.updateTopic(ctx, id, func(t *storedTopic) error {
				for _, p := range ofTopic {
					if t.Partitions[p.Index].LeaderEpoch > p.epoch {
						return errDeposed
					}
					next := entry(p, t.Partitions[p.Index])
					next.LeaderEpoch = p.epoch
					t.Partitions[p.Index] = next
				}
				stored = t
				return nil
			})
		}
		for _, p := range ofTopic {
			p.unsure = err != nil
			if err == nil {
				p.stored = stored.Partitions[p.Index]
				p.sourceConfigs = stored.Configs
				p.savedMs = p.stored.CaughtUpMs
				written = append(written, p)
			}
		}
		if err != nil {
			c.fail(err, ofTopic...)
		}
		if !errors.Is(err, errDeposed) {
			down = err
		}
	}
	return written
}

// claim reads the progress of the partitions that this broker has begun to lead.
func (c *copier) claim(ctx context.Context) {
	copies := c.take(func(p *partitionCopy) bool { return !p.claimed && p.mark.Phase != mirror.Rewinding })
	defer c.release(copies)
	claimed := c.write(ctx, copies, func(p *partitionCopy, old storedPartition) storedPartition {
		if !old.Begun { // the entry may have been lost, and the log restored
			old.CopiedSince = p.epoch
		}
		return old
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range claimed {
		p.claimed = true
		if p.stored.Diverged != "" {
			c.setConditionLocked(p, status.Diverged.Because("%s", p.stored.Diverged))
		}
	}
}

// seal takes the next step towards being writable for each partition that is switching over.
func (c *copier) seal(ctx context.Context) {
	copies := c.take(func(p *partitionCopy) bool { return p.claimed && p.mark.Phase == mirror.Sealing })
	defer c.release(copies)
	var changed []*partitionCopy
	for _, p := range copies {
		p.cursor = nil
		if !p.unsure { // otherwise the last step is not stored yet, and the next must wait for that
			stepped, err := p.seal(p.sourceEnd, c.o.NowMs())
			if err != nil {
				c.fail(err, p)
			}
			if !stepped {
				continue
			}
		}
		changed = append(changed, p)
	}
	c.write(ctx, changed, func(p *partitionCopy, _ storedPartition) storedPartition { return p.stored })
}
