package scrub

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"math"
	"slices"

	"go.uber.org/zap"

	"sluice/replication/internal/compare"
	"sluice/replication/metadata"
)

// Each pass queues a check of every compacted, replicated log. A check compares the log with one other
// member of the ISR, a different one in each pass. A difference that it finds is confirmed after a pause,
// reported, and then confirmed again and again until it is gone. The scrubber does not repair it: only the
// operator can tell a deleted key that has returned from a value that the other replica has lost.

// Divergence is a confirmed difference between two replicas of a partition.
type Divergence struct {
	Topic     string
	Partition int32
	// Broker has the value or the open transaction at Offset, and Other has not.
	Broker, Other metadata.BrokerID
	Offset        int64
	Open          bool // it is a transaction
}

const (
	catchUpMs = 1000   // the pause for a replica that is behind, and before a first confirmation
	recheckMs = 15_000 // the pause after a failure, outside the ISR, and between confirmations
	// maxSetbacks limits the failures and pauses of one check. Without it, a peer that never answers would
	// hold up the checks of all other logs.
	maxSetbacks = 10
)

// check is the comparison of one log, from its pass until its difference, if any, is gone.
type check struct {
	replica  Replica
	dueMs    int64
	serial   int64 // orders the checks that are due at the same time
	setbacks int
	// comparison is nil before the first page and after a failure.
	comparison *comparison
	// candidates is the result of a complete comparison, less those that have proved false.
	candidates []compare.Difference
	reported   bool // candidates[0] is confirmed
}

// checks holds the queued checks. Only one is comparing at a time, which bounds their memory.
type checks struct {
	waiting  checkHeap
	current  *check             // not in waiting; nil if none is comparing
	all      map[Replica]*check // waiting and current
	serial   int64
	resumeAt map[Replica]int64 // for the logs whose last comparison ran out of memory
}

func (s *Scrubber) queueCheck(r Replica) {
	if s.checks.all[r] != nil {
		return
	}
	if _, due := r.ComparesWith(); !due {
		return
	}
	if s.checks.all == nil {
		s.checks.all, s.checks.resumeAt = map[Replica]*check{}, map[Replica]int64{}
	}
	s.checks.all[r] = &check{replica: r}
	s.postpone(s.checks.all[r], 0)
}

func (s *Scrubber) postpone(c *check, pauseMs int64) {
	s.checks.serial++
	c.serial = s.checks.serial
	c.dueMs = s.nowMs() + pauseMs
	heap.Push(&s.checks.waiting, c)
}

func (s *Scrubber) untilCheckMs() int64 {
	switch {
	case s.checks.current != nil:
		return s.checks.current.dueMs - s.nowMs()
	case len(s.checks.waiting) > 0:
		return s.checks.waiting[0].dueMs - s.nowMs()
	}
	return math.MaxInt64
}

func (s *Scrubber) stepChecks(ctx context.Context) {
	if s.untilCheckMs() > 0 {
		return
	}
	c := s.checks.current
	s.checks.current = nil
	if c == nil {
		c = heap.Pop(&s.checks.waiting).(*check)
	}
	wasReported := c.reported
	pauseMs, over := s.stepCheck(ctx, c)
	if c.comparison != nil {
		s.spend(c.comparison.bytes)
		c.comparison.bytes = 0
	}
	switch {
	case over:
		delete(s.checks.all, c.replica)
	case c.comparison != nil && len(c.candidates) == 0:
		c.dueMs = s.nowMs() + pauseMs
		s.checks.current = c
	default:
		s.postpone(c, pauseMs)
	}
	if wasReported != (c.reported && !over) {
		s.publishDivergences()
	}
}

// stepCheck returns the pause before the check's next step, or that the check is over.
func (s *Scrubber) stepCheck(ctx context.Context, c *check) (pauseMs int64, over bool) {
	peers, due := c.replica.ComparesWith()
	if !due || c.replica.Gone() != nil {
		delete(s.checks.resumeAt, c.replica)
		return 0, true
	}
	if len(c.candidates) > 0 {
		return s.confirm(ctx, c)
	}
	// A replica outside the ISR is expected to differ.
	if len(peers) == 0 || c.comparison != nil && !slices.Contains(peers, c.comparison.peer) {
		c.comparison = nil
		return recheckMs, false
	}
	done, err := s.compareMore(ctx, c, peers)
	if err != nil {
		return s.setBack(ctx, c, err)
	}
	if !done {
		return 0, false
	}
	candidates, resumeAt := c.comparison.core.Result()
	c.candidates = candidates
	c.comparison.core = nil
	s.checks.resumeAt[c.replica] = resumeAt
	if resumeAt == 0 {
		delete(s.checks.resumeAt, c.replica)
	}
	s.updateStats(func(stats *Stats) { stats.Comparisons++ })
	return catchUpMs, len(candidates) == 0
}

func (s *Scrubber) compareMore(ctx context.Context, c *check, peers []metadata.BrokerID) (done bool, err error) {
	if c.comparison != nil {
		return c.comparison.step(ctx)
	}
	peer := peers[(s.pass.number-1)%int64(len(peers))]
	c.comparison, err = s.newComparison(ctx, c.replica, peer, s.checks.resumeAt[c.replica])
	return false, err
}

func (s *Scrubber) setBack(ctx context.Context, c *check, err error) (pauseMs int64, over bool) {
	c.setbacks++
	if c.setbacks >= maxSetbacks && ctx.Err() == nil {
		s.logger(c.replica).Warn("failed to compare the log with another replica; skipping it in this pass", zap.Error(err))
		return 0, true
	}
	if errors.Is(err, compare.ErrBehind) {
		return catchUpMs, false
	}
	c.comparison = nil
	return recheckMs, false
}

// confirm checks the first candidate again.
func (s *Scrubber) confirm(ctx context.Context, c *check) (pauseMs int64, over bool) {
	holds, err := false, error(nil)
	// A peer that was reassigned no longer has a replica, but one that is only down still differs.
	if slices.Contains(c.replica.Assignment(), c.comparison.peer) {
		holds, err = c.comparison.holds(ctx, c.candidates[0])
	}
	switch {
	case err != nil:
		return recheckMs, false
	case holds && !c.reported:
		c.reported = true
		d := c.divergence()
		s.logger(c.replica).Error("replicas have different contents; `sluice doctor` names the repair",
			zap.Int32("only_on_broker", int32(d.Broker)), zap.Int32("not_on_broker", int32(d.Other)),
			zap.Int64("offset", d.Offset), zap.Bool("open_transaction", d.Open))
		return recheckMs, false
	case holds:
		return recheckMs, false
	}
	c.candidates = c.candidates[1:]
	if len(c.candidates) == 0 {
		// A comparison returns only the first difference, so another must look for more.
		c.comparison = nil
		c.setbacks++
		delete(s.checks.resumeAt, c.replica)
	}
	if c.reported {
		c.reported = false
		c.setbacks = 0
	}
	return 0, c.setbacks >= maxSetbacks
}

func (c *check) divergence() Divergence {
	d := c.candidates[0]
	brokers := [2]metadata.BrokerID{compare.Local: c.replica.Broker(), compare.Peer: c.comparison.peer}
	return Divergence{c.replica.Topic(), c.replica.Index(), brokers[d.Side], brokers[d.Side.Other()], d.Offset, d.Open}
}

func (s *Scrubber) publishDivergences() {
	var found []Divergence
	for _, c := range s.checks.all {
		if c.reported {
			found = append(found, c.divergence())
		}
	}
	slices.SortFunc(found, func(a, b Divergence) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	s.updateStats(func(stats *Stats) { stats.Diverged = found })
}

// checkHeap implements heap.Interface, with the check that is due first on top.
type checkHeap []*check

func (h checkHeap) Len() int      { return len(h) }
func (h checkHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *checkHeap) Push(c any)   { *h = append(*h, c.(*check)) }

func (h checkHeap) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].dueMs, h[j].dueMs), cmp.Compare(h[i].serial, h[j].serial)) < 0
}

func (h *checkHeap) Pop() any {
	last := len(*h) - 1
	c := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return c
}
