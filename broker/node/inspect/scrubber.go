package inspect

import "sluice/broker/metrics"

func (n *Node) scrubber() metrics.Scrubber {
	s := n.Scrubber.Stats()
	m := metrics.Scrubber{Passes: s.Passes, Bytes: s.Bytes, Repairs: s.Repairs, LastPassMs: s.LastPassMs, Comparisons: s.Comparisons, Diverged: len(s.Diverged)}
	for _, f := range s.Damaged {
		m.Damaged = append(m.Damaged, metrics.DamagedFile(f))
	}
	return m
}
