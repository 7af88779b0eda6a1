package liveconfig

import (
	"sluice/broker/config"
	"sluice/internal/addon/bucket/tier"
	"sluice/internal/addon/bucket/tier/reader"
	"sluice/replication/replica"
)

// statesPerAudit makes a leader look for lost objects once an hour by default.
const statesPerAudit = 12

// Tiered returns the broker configs that tiered storage uses.
func (s *Settings) Tiered() tier.Config {
	b := s.broker.Load()
	r := b.Remote()
	return tier.Config{
		Limits: reader.Limits{
			CacheBytes: r.CacheBytes, Threads: r.ReadThreads, MaxPending: r.MaxPendingReads, BytesPerSecond: r.FetchBytesPerSecond,
			TimeoutMs: r.TimeoutMs, SearchTimeoutMs: b.RemoteListOffsetsTimeoutMs(), FromLastTiered: r.FollowerStartsAtLastTiered,
		},
		IntervalMs: r.IntervalMs, BackoffMs: r.BackoffMs, MaxBackoffMs: r.MaxBackoffMs, CopyThreads: r.CopyThreads, DeleteThreads: r.DeleteThreads,
		CopyBytesPerSecond: r.CopyBytesPerSecond, MetadataPartitions: r.MetadataPartitions,
		DeleteGraceMs: r.DeleteGraceMs, AuditIntervalMs: statesPerAudit * b.StateUploadIntervalMs(), StateIntervalMs: b.StateUploadIntervalMs(),
	}
}

func remoteConfig(t config.RemoteTopic) replica.RemoteConfig {
	return replica.RemoteConfig{
		CopyDisabled: t.CopyDisable, DeleteOnDisable: t.DeleteOnDisable, CopyLagMs: t.CopyLagMs, CopyLagBytes: t.CopyLagBytes, MaxAgeMs: t.UploadMaxAgeMs,
		DeleteAtOnce: t.DeleteAtOnce,
	}
}
