package logcopy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"sluice/addon/bucket/objstore"
	"sluice/internal/clock"
	"sluice/protocol/topicpartition"
)

// Parallel is how many partitions are copied or restored at a time. Each holds a few parts in memory.
const Parallel = 4

// Round is what a Copier works with for one state.
type Round struct {
	Store  objstore.Store
	Prefix string // of all parts
	// Stored has the copies that the newest state names.
	Stored map[topicpartition.Key]Copy
	// PruneDelay is how long a part must have been absent from the newest state before it is deleted. It
	// must outlast a round of another broker, which may be about to store a state that names the part.
	PruneDelay time.Duration
	// Pace waits until an upload of that size may begin.
	Pace  func(ctx context.Context, bytes int64) error
	Clock clock.Clock
}

// Copier renews copies, round by round. Each round starts from the store's newest state and a listing,
// so what it remembers only saves work, and any broker can take over. The zero value is ready. It is not
// safe for concurrent use.
type Copier struct {
	// drafts has the partitions whose copy differs from the stored one, or should.
	drafts map[topicpartition.Key]*draft
	// unused has the parts that the newest state has not named since some round, by key.
	unused map[string]*unusedPart
}

type unusedPart struct {
	since time.Duration
	state string // the key of an older state that names the part; "" if none is known
}

// Renew returns a copy for each source. One that could not be brought up to date is Behind, and the error
// then says why, unless its rule is Keep. If ctx ends, the next round continues the work.
func (c *Copier) Renew(ctx context.Context, round *Round, present Listing, sources []Source) (map[topicpartition.Key]Copy, error) {
	drafts := make(map[topicpartition.Key]*draft, len(sources))
	var first, last []*renewal // a long replacement must not hold up the other partitions in every round
	for i, s := range sources {
		stored, d := round.Stored[s.Key], c.drafts[s.Key]
		if d == nil || !d.stored.same(stored) {
			d = &draft{stored: stored, best: stored}
		}
		drafts[s.Key] = d
		if r := (&renewal{&sources[i], round, d, present}); d.next == nil {
			first = append(first, r)
		} else {
			last = append(last, r)
		}
	}
	renewals := append(first, last...)
	failures := make([]error, len(renewals))
	var all errgroup.Group
	all.SetLimit(Parallel)
	for i, r := range renewals {
		all.Go(func() error {
			if err := r.run(ctx); err != nil {
				failures[i] = fmt.Errorf("%s-%d: %w", r.Name, r.Index, err)
			}
			return nil
		})
	}
	_ = all.Wait() // the errors are in failures
	copies := make(map[topicpartition.Key]Copy, len(renewals))
	for i, r := range renewals {
		r.best.Behind = failures[i] != nil
		if !r.best.Behind { // a failure must not hide a rewind that the copy has yet to follow
			r.best.CheckedEpoch = r.LeaderEpoch
		}
		copies[r.Key] = r.best
		if errors.Is(failures[i], ErrLost) || failures[i] == nil && r.best.same(r.stored) {
			delete(drafts, r.Key)
		}
		if errors.Is(failures[i], ErrLost) && r.OnLoss == Keep {
			failures[i] = nil
		}
	}
	c.drafts = drafts
	return copies, summarize(failures)
}

// summarize returns one of the failures, by preference one that needs an operator.
func summarize(failures []error) error {
	failures = slices.DeleteFunc(failures, func(err error) bool { return err == nil })
	if len(failures) == 0 {
		return nil
	}
	err := failures[max(slices.IndexFunc(failures, func(err error) bool { return errors.Is(err, ErrLost) }), 0)]
	if len(failures) > 1 {
		return fmt.Errorf("%d partitions, among them %w", len(failures), err)
	}
	return err
}

// Prune deletes the parts that no state names. states has the keys of all stored states, the newest
// first, and named returns the copies of one.
func (c *Copier) Prune(ctx context.Context, round *Round, present Listing, states []string, named func(state string) (map[topicpartition.Key]Copy, error)) error {
	now := round.Clock.Elapsed()
	unfinished := c.unfinished(round)
	c.noteUnused(round, present, unfinished, now)
	if len(states) == 0 { // they have been lost, and may be put back
		return nil
	}
	doomed := maps.Clone(c.unused)
	maps.DeleteFunc(doomed, func(key string, u *unusedPart) bool {
		return unfinished(key) || now-u.since < round.PruneDelay || slices.Contains(states, u.state)
	})
	for _, state := range states {
		if len(doomed) == 0 {
			break
		}
		copies, err := named(state)
		if err != nil {
			return err
		}
		for key := range keysOf(copies) {
			if u := doomed[key]; u != nil {
				u.state = state
				delete(doomed, key)
			}
		}
	}
	for key := range doomed {
		if err := round.Store.Delete(ctx, key); err != nil {
			return fmt.Errorf("delete %s: %w", round.Store.URL(key), err)
		}
		delete(present, key)
	}
	return nil
}

// unfinished returns a test for the parts of partitions with unfinished work, which another broker may be
// doing too.
func (c *Copier) unfinished(round *Round) func(key string) bool {
	dirs := map[string]bool{}
	for id, d := range c.drafts {
		dirs[dirOf(id, round.Prefix)] = d.stored.same(round.Stored[id])
	}
	return func(key string) bool {
		dir, _ := path.Split(key)
		return dirs[dir]
	}
}

// noteUnused starts no delay during unfinished work, but lets those go on that have begun. If they began
// again, one failed round in each PruneDelay would keep a partition's old parts forever.
func (c *Copier) noteUnused(round *Round, present Listing, unfinished func(key string) bool, now time.Duration) {
	used, unused := keysOf(round.Stored), map[string]*unusedPart{}
	for key := range present {
		switch {
		case used[key] || path.Ext(key) != partSuffix:
		case c.unused[key] != nil:
			unused[key] = c.unused[key]
		case !unfinished(key):
			unused[key] = &unusedPart{since: now}
		}
	}
	c.unused = unused
}

func keysOf(copies map[topicpartition.Key]Copy) map[string]bool {
	keys := map[string]bool{}
	for _, c := range copies {
		for _, p := range c.Parts {
			keys[p.Key] = true
		}
	}
	return keys
}
