package cluster

import (
	"fmt"
	"testing"
	"time"
)

// A flowKind is a kind of work whose gaps the failover matrix reports.
type flowKind int

const (
	writeFlow flowKind = iota
	commitFlow
	queueFlow
	transactionFlow
	flowKinds
)

// A flow is the work of one client on one partition.
type flow struct {
	kind      flowKind
	group     string // empty for writes
	partition int32
}

func (f flow) String() string {
	return fmt.Sprintf("%s %s/%d", [flowKinds]string{"writes", "commits", "queue", "transactions"}[f.kind], f.group, f.partition)
}

// A flow that pauses for longer than stallTime has stalled. It has recovered after calmTime without
// a stall: before that, it may only be finishing what was under way, or waiting for the next timeout.
const stallTime, calmTime = time.Second, 3 * time.Second

// A gapMeter finds the longest time for which each flow makes no progress. Its times count from
// the first observation.
type gapMeter struct {
	limit time.Duration // at which it gives up on a flow
	now   time.Duration
	flows map[flow]*flowGaps
}

type flowGaps struct {
	count           int64
	moved, stalled  time.Duration // when count last grew, and when the flow was last seen in a stall
	longest, ending time.Duration // the longest gap, and when it ended
}

func newGapMeter(limit time.Duration) *gapMeter {
	return &gapMeter{limit: limit, flows: map[flow]*flowGaps{}}
}

// observe takes a counter of each flow.
func (m *gapMeter) observe(now time.Duration, counts map[flow]int64) {
	m.now = now
	for f, count := range counts {
		if m.flows[f] == nil {
			m.flows[f] = &flowGaps{count: count}
		}
		g := m.flows[f]
		if now-g.moved > g.longest {
			g.longest, g.ending = now-g.moved, now
		}
		if now-g.moved > stallTime {
			g.stalled = now
		}
		if count > g.count {
			g.count, g.moved = count, now
		}
	}
}

// settled reports whether each kind of work has recovered, or has a gap beyond the limit. Work that
// limps for twice the limit counts as settled too, once its current gaps are not its longest.
func (m *gapMeter) settled() bool {
	longest := m.longest()
	for f, g := range m.flows {
		recovered := m.now-g.stalled >= calmTime && m.now-g.moved < stallTime/2
		limps := m.now >= 2*m.limit && m.now-g.moved < longest[f.kind]
		if !recovered && !limps && longest[f.kind] <= m.limit {
			return false
		}
	}
	return true
}

func (m *gapMeter) longest() (longest [flowKinds]time.Duration) {
	for f, g := range m.flows {
		longest[f.kind] = max(longest[f.kind], g.longest)
	}
	return longest
}

func TestGapMeter(t *testing.T) {
	const limit = 20 * time.Second
	for name, c := range map[string]struct {
		moves            func(seconds float64) bool
		longest, settled time.Duration
	}{
		"one gap":                   {func(s float64) bool { return s < 1 || s >= 5 }, 4100 * time.Millisecond, 8 * time.Second},
		"a longer gap follows soon": {func(s float64) bool { return s == 2 || s >= 9 }, 7 * time.Second, 12 * time.Second},
		"no recovery":               {func(float64) bool { return false }, limit + 100*time.Millisecond, limit + 100*time.Millisecond},
		"it limps":                  {func(s float64) bool { return s == float64(int(s)/2*2) }, 2 * time.Second, 2 * limit},
	} {
		m := newGapMeter(limit)
		counts := map[flow]int64{{kind: queueFlow}: 0}
		for now := time.Duration(0); now == 0 || !m.settled(); now += 100 * time.Millisecond {
			counts[flow{kind: queueFlow, partition: 1}]++
			if c.moves(now.Seconds()) {
				counts[flow{kind: queueFlow}]++
			}
			m.observe(now, counts)
		}
		if got := m.longest(); got != [flowKinds]time.Duration{queueFlow: c.longest} || m.now != c.settled {
			t.Errorf("%s: gaps of %v after %v, want %v after %v", name, got, m.now, c.longest, c.settled)
		}
	}
}
