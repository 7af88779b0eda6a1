package inspect

import (
	"errors"
	"fmt"
	"slices"

	"sluice/broker/config"
	"sluice/broker/metrics"
	"sluice/internal/addon/bucket/restore"
	"sluice/internal/addon/bucket/tier"
)

// TieredMetrics returns the source of the metrics of tiered storage and its backups; nil if s is.
func TieredMetrics(s *tier.Service, backups *restore.Service) func() metrics.Tiered {
	if s == nil {
		return nil
	}
	return func() metrics.Tiered {
		c, ownerErr := s.Stats(), s.OwnershipError()
		t := metrics.Tiered{
			Uploads: c.Uploads, UploadedBytes: c.UploadedBytes, UploadErrors: c.UploadErrors, Deletions: c.Deletions, DeleteErrors: c.DeleteErrors,
			Downloads: c.Reads.Downloads, DownloadedBytes: c.Reads.DownloadedBytes, ReadErrors: c.Reads.Errors, CachedBytes: c.Reads.CachedBytes,
			StateAgeMs: backups.Status().AgeMs, Unconfirmed: s.Claim().Held,
			Fenced: tier.IsFenced(ownerErr), Unreachable: ownerErr != nil && !tier.IsFenced(ownerErr),
		}
		for _, p := range s.Partitions() {
			t.Partitions = append(t.Partitions, metrics.TieredPartition{
				Topic: p.Topic, Partition: p.Partition, LocalLogStartOffset: p.LocalLogStartOffset, RemoteSegments: p.RemoteSegments, RemoteBytes: p.RemoteBytes,
				LagSegments: p.LagSegments, LagBytes: p.LagBytes, WaitedMs: p.WaitedMs, StalledMs: p.StalledMs, LostSegments: p.LostSegments,
			})
		}
		return t
	}
}

// TieredFacts sums up a broker's tiered storage for the health checks. An error appears only under the
// most specific fact that fits it.
func TieredFacts(s *tier.Service, backups *restore.Service) config.TieredFacts {
	status := backups.Status()
	facts := config.TieredFacts{Unconfirmed: s.Claim().Held, BackupAgeMs: status.AgeMs}
	facts.GraceMs = backups.Config().Remote().DeleteGraceMs
	var lost int64
	var example string
	for _, p := range s.Partitions() {
		facts.LagBytes += p.LagBytes
		facts.StalledMs = max(facts.StalledMs, p.StalledMs)
		if p.WaitedMs > facts.PendingAgeMs && !p.CopyDisabled {
			facts.PendingAgeMs = p.WaitedMs
			facts.PendingPartition = fmt.Sprintf("%s-%d", p.Topic, p.Partition)
		}
		if p.Restorable {
			facts.Restorable = append(facts.Restorable, p.Topic)
		}
		if p.LostSegments > 0 {
			lost += p.LostSegments
			example = s.Store().URL(p.LostObject)
		}
	}
	if err := s.DeleteError(); err != nil && !tier.IsFenced(err) {
		facts.DeleteError = err.Error()
	}
	facts.Restorable = slices.Compact(facts.Restorable) // the partitions are ordered by topic
	if lost > 0 {
		facts.Lost = fmt.Sprintf("an object is missing, damaged or archived in %d of its segments, such as that of %s", lost, example)
	}
	switch err := s.Problem(); {
	case tier.IsFenced(err):
		facts.Fenced = err.Error()
	case errors.Is(err, tier.ErrCopiesElsewhere):
		facts.Lost = err.Error()
	case err != nil:
		facts.Error = err.Error()
	}
	if status.Err != nil && !tier.IsFenced(status.Err) && !errors.Is(status.Err, tier.ErrCopiesElsewhere) {
		facts.BackupError = status.Err.Error()
	}
	return facts
}
