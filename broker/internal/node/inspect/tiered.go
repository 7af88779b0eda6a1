package inspect

import (
	"sluice/broker/metrics"
	"sluice/internal/tier"
)

// TieredMetrics returns the source of the metrics of tiered storage; nil if s is.
func TieredMetrics(s *tier.Service) func() metrics.Tiered {
	if s == nil {
		return nil
	}
	return func() metrics.Tiered {
		c := s.Stats()
		t := metrics.Tiered{
			Uploads: c.Uploads, UploadedBytes: c.UploadedBytes, UploadErrors: c.UploadErrors, Deletions: c.Deletions, DeleteErrors: c.DeleteErrors,
			Downloads: c.Reads.Downloads, DownloadedBytes: c.Reads.DownloadedBytes, ReadErrors: c.Reads.Errors, CachedBytes: c.Reads.CachedBytes,
		}
		for _, p := range s.Partitions() {
			t.Partitions = append(t.Partitions, metrics.TieredPartition{
				Topic: p.Topic, Partition: p.Partition, LocalLogStartOffset: p.LocalLogStartOffset, RemoteSegments: p.RemoteSegments, RemoteBytes: p.RemoteBytes,
				LagSegments: p.LagSegments, LagBytes: p.LagBytes, WaitedMs: p.WaitedMs, StalledMs: p.StalledMs,
			})
		}
		return t
	}
}
