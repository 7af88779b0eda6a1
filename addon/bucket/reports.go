package bucket

// What a broker tells about its tiered storage and its backups.

import (
	"errors"
	"fmt"
	"slices"

	"sluice/addon/bucket/tier"
	"sluice/broker/config"
	"sluice/broker/metrics"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
)

func (a *Addon) metrics() metrics.Tiered {
	s := a.tiered
	c, ownerErr := s.Stats(), s.OwnershipError()
	t := metrics.Tiered{
		Uploads: c.Uploads, UploadedBytes: c.UploadedBytes, UploadErrors: c.UploadErrors, Deletions: c.Deletions, DeleteErrors: c.DeleteErrors,
		Downloads: c.Reads.Downloads, DownloadedBytes: c.Reads.DownloadedBytes, ReadErrors: c.Reads.Errors, CachedBytes: c.Reads.CachedBytes,
		StateAgeMs: a.backups.Status().AgeMs, Unconfirmed: s.Claim().Held,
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

// tiering sums up a broker's tiered storage for the health checks. An error appears only under the
// most specific fact that fits it.
func (a *Addon) tiering() report.Tiering {
	s := a.tiered
	if s == nil {
		return report.Tiering{}
	}
	status := a.backups.Status()
	facts := report.Tiering{Unconfirmed: s.Claim().Held, BackupAgeMs: status.AgeMs}
	facts.GraceMs = a.host.Config().Remote().DeleteGraceMs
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

// backup implements addon.Parts.Backup.
func (a *Addon) backup() *report.Backup {
	s, settings, image := a.tiered, a.host.Config(), a.host.Image()
	b := &report.Backup{Store: s.Store().URL(""), ReadOnly: s.ReadOnly(), IntervalMs: settings.StateUploadIntervalMs(), Begun: !tier.Generation(image).IsZero()}
	for _, p := range s.Partitions() {
		if p.WaitedMs <= 0 || p.CopyDisabled {
			continue
		}
		w := &report.Waiting{Topic: p.Topic, Partition: p.Partition, AgeMs: p.WaitedMs, MaxAgeMs: a.broker.Topic(p.Topic).Remote.UploadMaxAgeMs}
		if w.Late() && (b.Overdue == nil || w.AgeMs > b.Overdue.AgeMs) {
			b.Overdue = w
		}
	}
	for t := range image.Topics() {
		own := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name})
		_, decided := own[config.BackupKey]
		// A copy is made only with the states, which begin once a topic is tiered or asks for them.
		covered := a.broker.Topic(t.Name).Remote.Enable || settings.AsksForBackup(own) || b.Begun && settings.CopiesToBackup(own)
		if covered || decided || owntopic.Is(t.Name) {
			continue
		}
		b.Uncovered++
		if len(b.FirstUncovered) <= report.MaxNamed {
			b.FirstUncovered = append(b.FirstUncovered, t.Name)
		}
	}
	return b
}
