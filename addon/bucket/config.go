package bucket

import (
	"sluice/addon/bucket/tier"
	"sluice/broker/config"
)

// statesPerAudit makes a leader look for lost objects once an hour by default.
const statesPerAudit = 12

// tierConfig returns the broker configs that tiered storage uses.
func tierConfig(b *config.Broker) tier.Config {
	r := b.Remote()
	return tier.Config{
		CacheBytes: r.CacheBytes, Threads: r.ReadThreads, MaxPending: r.MaxPendingReads, BytesPerSecond: r.FetchBytesPerSecond,
		TimeoutMs: r.TimeoutMs, SearchTimeoutMs: b.RemoteListOffsetsTimeoutMs(), FromLastTiered: r.FollowerStartsAtLastTiered,
		IntervalMs: r.IntervalMs, BackoffMs: r.BackoffMs, MaxBackoffMs: r.MaxBackoffMs, CopyThreads: r.CopyThreads, DeleteThreads: r.DeleteThreads,
		CopyBytesPerSecond: r.CopyBytesPerSecond, MetadataPartitions: r.MetadataPartitions,
		DeleteGraceMs: r.DeleteGraceMs, AuditIntervalMs: statesPerAudit * b.StateUploadIntervalMs(), StateIntervalMs: b.StateUploadIntervalMs(),
	}
}
