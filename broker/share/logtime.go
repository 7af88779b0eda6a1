package share

import (
	"math"

	"sluice/broker/backend"
	"sluice/protocol/record"
	"sluice/replication/partition"
)

// LogTime relates record timestamps to Options.Clock, which a test can advance beyond them.
type LogTime interface {
	// NowMs returns the timestamp that a record appended now would get.
	NowMs() int64
	// LeadMs returns how far Options.Clock was ahead when a record was appended. It waits for an
	// advance in progress, so the caller must hold no lock that a timer needs.
	LeadMs(r backend.Replica, offset int64) int64
}

// clockTime converts the timestamp of the record at an offset to the time of Options.Clock.
func (p *sharePartition) clockTime(offset, timestampMs int64) int64 {
	if p.leader.LogTime == nil || timestampMs < 0 {
		return timestampMs
	}
	return timestampMs + min(p.leader.LogTime.LeadMs(p.replica, offset), math.MaxInt64-timestampMs)
}

// latest is the ListOffsets timestamp for the high watermark.
const latest = -1

// offsetAt resolves a ListOffsets timestamp. A time after the last record means the log's end.
func offsetAt(replica backend.Replica, epoch record.LeaderEpoch, timestampMs int64) (int64, error) {
	query := partition.OffsetQuery{TimestampMs: latest, Isolation: partition.ReadUncommitted, LeaderEpoch: epoch}
	end, err := replica.ListOffset(query) // first, so that a record appended meanwhile is not passed
	if timestampMs == latest {
		return end.Offset, replicaError(err)
	}
	query.TimestampMs = timestampMs
	found, searchErr := replica.ListOffset(query)
	if searchErr == nil && found.Offset == record.NoOffset {
		return end.Offset, replicaError(err)
	}
	return found.Offset, replicaError(searchErr)
}

func (l *Leader) logNowMs() int64 {
	if l.LogTime == nil {
		return l.Clock.NowMs()
	}
	return l.LogTime.NowMs()
}
