package inspect

import (
	"sluice/broker/config"
	"sluice/internal/addon/bucket/tier"
	"sluice/internal/addon/doctor/health"
	"sluice/internal/contract/owntopic"
	"sluice/replication/metadata"
)

// Backup describes a broker's part in the backups. It is nil if s is.
func Backup(s *tier.Service, settings *config.Broker, topic func(name string) *config.Topic, image *metadata.Image) *health.Backup {
	if s == nil {
		return nil
	}
	b := &health.Backup{Store: s.Store().URL(""), ReadOnly: s.ReadOnly(), IntervalMs: settings.StateUploadIntervalMs(), Begun: !tier.Generation(image).IsZero()}
	for _, p := range s.Partitions() {
		if p.WaitedMs <= 0 || p.CopyDisabled {
			continue
		}
		w := &health.Waiting{Topic: p.Topic, Partition: p.Partition, AgeMs: p.WaitedMs, MaxAgeMs: topic(p.Topic).Remote.UploadMaxAgeMs}
		if w.Late() && (b.Overdue == nil || w.AgeMs > b.Overdue.AgeMs) {
			b.Overdue = w
		}
	}
	for t := range image.Topics() {
		own := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name})
		_, decided := own[config.BackupKey]
		// A copy is made only with the states, which begin once a topic is tiered or asks for them.
		covered := topic(t.Name).Remote.Enable || settings.AsksForBackup(own) || b.Begun && settings.CopiesToBackup(own)
		if covered || decided || owntopic.Is(t.Name) {
			continue
		}
		b.Uncovered++
		if len(b.FirstUncovered) <= health.MaxNamed { // one more, so that the finding says that there are others
			b.FirstUncovered = append(b.FirstUncovered, t.Name)
		}
	}
	return b
}
