package metrics

import (
	"fmt"
	"slices"
	"strings"
)

// SetMaxSeries sets the source of the number of series above which the metrics of one subject are
// summed. Each scrape calls it. Without one, nothing is summed.
func (b *Broker) SetMaxSeries(limit func() int) { b.maxSeries.Store(&limit) }

// A subject is a set of metrics whose series grow with the cluster. They lose their labels
// together, so that a query can still join them.
type subject struct {
	name  string
	drops []string // the labels, in the order in which they are given up
	// A series without a label is the sum, or the maximum, of the series that differed in it.
	sums, maxima []int // rows of table
}

// subjects lists the metrics that can be summed.
var subjects = [...]subject{
	{name: "traffic", drops: []string{"topic"},
		sums: []int{topicBytesIn, topicRecordsIn, topicBytesOut, topicProduceFailures, topicFetchFailures, verificationFailures}},
	{name: "partitions", drops: []string{"partition", "topic"},
		sums: []int{
			logSize, logStartOffset, logEndOffset, highWatermark, partitionIsLeader, partitionUnderReplicated, partitionUnderMinISR,
			lastStableOffsetLag,
		}},
	{name: "tiering", drops: []string{"partition", "topic"},
		sums:   []int{tieredLocalStart, tieredSegments, tieredBytes, tieredLagSegments, tieredLagBytes, tieredLost},
		maxima: []int{tieredPendingAge, tieredStalled}},
	{name: "mirrors", drops: []string{"topic"}, sums: []int{mirrorLagRecords}, maxima: []int{mirrorLagSeconds}},
	{name: "shares", drops: []string{"partition", "topic", "group"},
		sums:   []int{shareLocked, shareLag, queueRecords, queueDeadLetters, queueLockTimeouts, queueLost, queueProblem, queueDeletionHeld},
		maxima: []int{queueOldestAge}},
	{name: "members", drops: []string{"group"}, sums: []int{groupMembers}},
	{name: "offsets", drops: []string{"partition", "topic", "group"}, sums: []int{groupCommitted, groupLag}, maxima: []int{groupLagSeconds}},
	// Few partitions are stalled, so an alert names them even when the offsets are summed.
	{name: "stalls", drops: []string{"partition", "topic", "group"}, sums: []int{groupStalled}},
}

func (s subject) rows() []int { return slices.Concat(s.sums, s.maxima) }

func (s subject) mergeOf(row int) merge {
	if slices.Contains(s.maxima, row) {
		return byMaximum
	}
	return bySum
}

// writeSubjects writes the section of the reference page.
func writeSubjects(b *strings.Builder) {
	b.WriteString("\n## Subjects\n\nA subject with more series than `sluice.metrics.max.series` [loses labels](../operate/monitoring.md#large-clusters) in this order.\n\n")
	b.WriteString("| subject | labels | summed | the highest value |\n|---|---|---|---|\n")
	names := func(rows []int) string {
		var quoted []string
		for _, row := range rows {
			quoted = append(quoted, "`"+table[row].Name+"`")
		}
		return strings.Join(quoted, ", ")
	}
	for _, s := range subjects {
		fmt.Fprintf(b, "| %s | %s | %s | %s |\n", s.name, strings.Join(s.drops, ", "), names(s.sums), names(s.maxima))
	}
}
