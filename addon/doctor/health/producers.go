package health

import (
	"fmt"
	"time"

	"sluice/protocol/ext/report"
)

// producerEventsLast is how long a forgotten producer or an unverified batch remains a finding.
const producerEventsLast = time.Hour

func isRecent(e *report.ProducerEvent, nowMs int64) bool {
	return e != nil && nowMs-e.AtMs < producerEventsLast.Milliseconds()
}

// checkProducers finds brokers that cannot remember all their idempotent producers.
func checkProducers(c Cluster, f *findings) {
	const fix = "reuse producers instead of creating one for each record, or raise sluice.producer.state.max.bytes"
	for _, b := range c.Brokers {
		n := b.Node()
		if n == nil || n.Producers == nil {
			continue
		}
		if p := n.Producers; isRecent(p.Forgotten, n.NowMs) {
			f.add(Warning, "producers-forgotten", fmt.Sprintf("broker %d has reached its limit of %d producers, counted once for each partition, "+
				"and forgets idle ones early, most recently in %s", b.ID, p.Limit, p.Forgotten.Partition), fix)
		}
		if e := n.Producers.Unverified; isRecent(e, n.NowMs) {
			f.add(Warning, "duplicates-possible", fmt.Sprintf("broker %d has appended batches of forgotten producers that may be duplicates, "+
				"most recently to %s; its log has their offsets", b.ID, e.Partition), fix)
		}
	}
}
