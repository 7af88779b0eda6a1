package api

// The versions that Kafka 4.0 removed (KIP-896) use the same handlers as the current ones. This
// file, fetch/legacy.go and upconvert in package produce hold what differs; docs/guides/kafka-versions.md describes the behavior.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/replication/partition"
)

// The special timestamps of ListOffsets that version 0 relies on.
const (
	latestTimestamp   = -1
	earliestTimestamp = -2
	maxTimestamp      = -3
)

// listOffsetsV0 returns descending offsets from which a consumer misses no record at or after the
// requested time: the closest one, then the log start offset. Kafka returns segment base offsets.
func (h *Handlers) listOffsetsV0(topic string, p *kmsg.ListOffsetsRequestTopicPartition, query partition.OffsetQuery) ([]int64, error) {
	replica, err := h.Replicas.Get(topic, p.Partition)
	lookUp := func(timestampMs int64) int64 {
		var found partition.TimestampOffset
		if err == nil {
			query.TimestampMs, query.LeaderEpoch = timestampMs, record.NoLeaderEpoch
			found, err = replica.ListOffset(query)
		}
		return found.Offset
	}
	start, closest := lookUp(earliestTimestamp), lookUp(p.Timestamp)
	// No match means that all records are older, unless they have no timestamps (format v0).
	if closest == record.NoOffset && lookUp(maxTimestamp) != record.NoOffset {
		closest = lookUp(latestTimestamp)
	}
	if err != nil {
		return nil, err
	}
	offsets := slices.Compact([]int64{max(closest, start), start})
	return offsets[:min(len(offsets), max(0, int(p.MaxNumOffsets)))], nil
}
