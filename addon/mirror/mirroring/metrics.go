package mirroring

import (
	"sluice/addon/mirror/status"
	"sluice/broker/metrics"
)

// Metrics sums up Reports.
func (m *Mirrors) Metrics(yield func(metrics.Mirror) bool) {
	for _, r := range m.Reports() {
		if !yield(metricsOf(r)) {
			return
		}
	}
}

func metricsOf(r status.Report) metrics.Mirror {
	sum := metrics.Mirror{Name: r.Name, Lags: map[string]metrics.MirrorLag{}, Partitions: map[string]int{}, Failures: map[string]int{}}
	for _, p := range r.Partitions {
		if p.State == status.Stopped {
			continue
		}
		lag := sum.Lags[p.Topic]
		sum.Lags[p.Topic] = metrics.MirrorLag{Records: lag.Records + p.LagRecords, Ms: max(lag.Ms, p.LagMs)}
		sum.Partitions[string(p.State)]++
		if p.State.Failed() {
			sum.Failures[string(p.State)]++
		}
	}
	if r.Overview != nil {
		for _, p := range r.Overview.Problems {
			sum.Failures[string(p.State)]++
		}
	}
	return sum
}
