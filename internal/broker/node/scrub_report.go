package node

import (
	"encoding/json"
	"fmt"
	"slices"

	"sluice/internal/addon/doctor/health"
)

// maxListedFindings keeps the report far below the 32 KiB that old versions of DescribeConfigs allow.
const maxListedFindings = 20

// ScrubReport returns the value of config.ScrubReportKey, or "" on a node that is no broker.
func (n *Node) ScrubReport() string {
	if n.role == nil {
		return ""
	}
	stats := n.scrubber.Stats()
	var damaged []string
	for _, f := range stats.Damaged { // a partition's files are adjacent
		damaged = append(damaged, fmt.Sprintf("%s-%d", f.Topic, f.Partition))
	}
	damaged = slices.Compact(damaged)
	report := health.ScrubReport{Damaged: len(damaged), FirstDamaged: damaged[:min(len(damaged), maxListedFindings)], Diverged: len(stats.Diverged)}
	for _, d := range stats.Diverged[:min(len(stats.Diverged), maxListedFindings)] {
		report.FirstDiverged = append(report.FirstDiverged, health.Divergence{
			Topic: d.Topic, Partition: d.Partition, Broker: int32(d.Broker), Other: int32(d.Other), Offset: d.Offset, OpenTransaction: d.Open,
		})
	}
	text, _ := json.Marshal(report) // cannot fail for these types
	return string(text)
}
