package metrics

import "fmt"

// Tiered is the work of tiered storage since the start, and the state of the partitions that the broker
// leads.
type Tiered struct {
	Uploads, UploadedBytes, UploadErrors   int64
	Deletions, DeleteErrors                int64
	Downloads, DownloadedBytes, ReadErrors int64
	CachedBytes                            int64
	StateAgeMs                             int64
	Unreachable, Fenced, Unconfirmed       bool
	Partitions                             []TieredPartition
}

// TieredPartition is a tiered partition on its leader.
type TieredPartition struct {
	Topic                       string
	Partition                   int32
	LocalLogStartOffset         int64
	RemoteSegments, RemoteBytes int64
	LagSegments, LagBytes       int64
	WaitedMs, StalledMs         int64
	LostSegments                int64
}

func (t Tiered) collect(emit *page) {
	emit.send(tieredOperations, float64(t.Uploads), "upload")
	emit.send(tieredOperations, float64(t.Deletions), "delete")
	emit.send(tieredOperations, float64(t.Downloads), "read")
	emit.send(tieredErrors, float64(t.UploadErrors), "upload")
	emit.send(tieredErrors, float64(t.DeleteErrors), "delete")
	emit.send(tieredErrors, float64(t.ReadErrors), "read")
	emit.send(tieredUploadedBytes, float64(t.UploadedBytes))
	emit.send(tieredDownloadedBytes, float64(t.DownloadedBytes))
	emit.send(tieredCacheBytes, float64(t.CachedBytes))
	emit.send(tieredStateAge, float64(t.StateAgeMs)/1000)
	emit.send(tieredUnreachable, boolean(t.Unreachable))
	emit.send(tieredFenced, boolean(t.Fenced))
	emit.send(tieredUnconfirmed, boolean(t.Unconfirmed))
	for _, p := range t.Partitions {
		index := fmt.Sprint(p.Partition)
		emit.send(tieredLocalStart, float64(p.LocalLogStartOffset), index, p.Topic)
		emit.send(tieredSegments, float64(p.RemoteSegments), index, p.Topic)
		emit.send(tieredBytes, float64(p.RemoteBytes), index, p.Topic)
		emit.send(tieredLagSegments, float64(p.LagSegments), index, p.Topic)
		emit.send(tieredLagBytes, float64(p.LagBytes), index, p.Topic)
		emit.send(tieredPendingAge, float64(p.WaitedMs)/1000, index, p.Topic)
		emit.send(tieredStalled, float64(p.StalledMs)/1000, index, p.Topic)
		emit.send(tieredLost, float64(p.LostSegments), index, p.Topic)
	}
}
