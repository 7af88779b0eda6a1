package wholenode

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker"
)

// The times are virtual. Each node is isolated in turn, so the active controller is among them.
func TestFailover_IsolatedNode(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		overrides     map[string]string
		after, within time.Duration
	}{
		"by default":             {nil, 1400 * time.Millisecond, 3 * time.Second},
		"with a session timeout": {map[string]string{"broker.session.timeout.ms": "6000"}, 5 * time.Second, 11 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startLab(t, 3, broker.Config{Overrides: c.overrides})
				l.Must(l.Nodes[0].CreateTopic(l.Ctx, broker.Topic{Name: "t", Partitions: 1}))
				work := l.BeginWork()
				for node := int32(1); node <= 3; node++ {
					l.Eventually("the ISR is full", func() bool { return len(l.Partition().ISR) == 3 })
					time.Sleep(3 * time.Second)
					l.Must(l.Controls.IsolateNode(l.Ctx, node))
					time.Sleep(c.after)
					if p := l.Partition(); len(p.ISR) < 3 {
						t.Errorf("node %d: the ISR is %v after %v", node, p.ISR, c.after)
					}
					time.Sleep(c.within - c.after)
					if p := l.Partition(); slices.Contains(p.ISR, node) || len(p.ISR) != 2 {
						t.Errorf("node %d: the ISR is %v after %v", node, p.ISR, c.within)
					}
					l.Must(l.Controls.HealNode(l.Ctx, node))
				}
				l.Audit(work)
			})
		})
	}
}
