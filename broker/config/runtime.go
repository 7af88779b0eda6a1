package config

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"sluice/internal/base/memory"
	"sluice/internal/contract/mirror"
)

// Names under which DescribeConfigs reports facts about a running broker. They cannot be set, and
// are returned only to a request that names them.
const (
	// InstanceIDKey identifies one run of one node. Cluster ids cannot: containers share a default.
	InstanceIDKey = "sluice.instance.id"
	// VersionKey is the version of the broker's program.
	VersionKey = "sluice.version"
	// AdminAddressKey is the HOST:PORT of the admin port, or empty if it is off.
	AdminAddressKey = "sluice.admin.address"
	// TieredLagBytesKey is the size of the closed segments that this broker has yet to upload.
	TieredLagBytesKey = "sluice.tiered.lag.bytes"
	// TieredStalledMsKey is the longest time for which one of its uploads has been due without success.
	TieredStalledMsKey = "sluice.tiered.stalled.ms"
	// TieredPendingAgeMsKey is an upper bound on the age of the oldest record that this broker has yet to upload.
	TieredPendingAgeMsKey = "sluice.tiered.pending.age.ms"
	// TieredPendingPartitionKey names that record's partition as TOPIC-INDEX, or is empty.
	TieredPendingPartitionKey = "sluice.tiered.pending.partition"
	// TieredDeleteErrorKey is the error of a deletion from the store that this broker is retrying, or empty.
	TieredDeleteErrorKey = "sluice.tiered.delete.error"
	// TieredGraceMsKey is how long the store keeps expired records, also if the config for that is not set.
	TieredGraceMsKey = "sluice.tiered.grace.ms"
	// TieredRestorableKey lists, with commas, the topics of which this broker leads a partition that
	// ends before its records in the store.
	TieredRestorableKey = "sluice.tiered.restorable.topics"
	// TieredErrorKey is the error of a recent request to the store, or empty.
	TieredErrorKey = "sluice.tiered.error"
	// TieredFencedKey says why this cluster may not write to the store, or is empty.
	TieredFencedKey = "sluice.tiered.fenced"
	// TieredLostKey describes the objects that this broker has found the store to have lost, or is empty.
	TieredLostKey = "sluice.tiered.lost"
	// TieredUnconfirmedKey is true while a restore waits for its confirmation.
	TieredUnconfirmedKey = "sluice.tiered.unconfirmed"
	// TieredBackupAgeMsKey is the age of the newest complete backup; 0 unless this broker uploads it.
	TieredBackupAgeMsKey = "sluice.tiered.backup.age.ms"
	// TieredBackupErrorKey is the error of this broker's last attempt at a backup, or empty.
	TieredBackupErrorKey = "sluice.tiered.backup.error"
	// BalanceStatusKey is the state of automatic balancing, as JSON for the commands.
	BalanceStatusKey = "sluice.balance.status"
	// QueueFailuresKey is the JSON of this broker's queuewire.Failures.
	QueueFailuresKey = "sluice.queue.failures"
	// OversizeOperationsKey lists, as JSON, each coordinator's latest operation that was too large to store.
	OversizeOperationsKey = "sluice.coordinator.oversize.operations"
	// RefusalsKey is the JSON of this broker's report.Refusals.
	RefusalsKey = "sluice.refusals"
	// ScrubReportKey is the JSON of this broker's health.ScrubReport.
	ScrubReportKey = "sluice.scrub.report"
	// ServicesKey lists, as JSON, the background services that this broker runs, with their errors.
	ServicesKey = "sluice.services"
	// NodeReportKey is the JSON of this node's health.Node.
	NodeReportKey = "sluice.node.report"
	// NodeContactsKey lists, as JSON, the results of new connections to the controllers and to other brokers.
	NodeContactsKey = "sluice.node.contacts"
)

// AdminLookupClientID is the client ID with which commands request these facts. Faults and the trace
// treat it as internal, so a fault cannot block the command that removes it.
const AdminLookupClientID = "sluice-admin-lookup"

// Runtime is what a node knows about itself beyond its settings.
type Runtime struct {
	MemoryBytes int64 // available to this node; 0 if unknown
	// SoftMemoryBytes is MemoryBytes or, if that is lower, this node's part of GOMEMLIMIT; 0 if unknown.
	SoftMemoryBytes int64

	InstanceID    string
	Version       string
	AdminAddress  func() string
	Tiered        func() TieredFacts
	BalanceStatus func() string
	QueueFailures func() string
	Services      func() string
	ScrubReport   func() string
	Refusals      func() string
	Mirrors       func() string // the value of mirror.ReportKey
	// MirrorAudit returns the response to a name that asks for an audit of a mirror.
	MirrorAudit func(key string) string

	OversizeOperations       func() string
	NodeReport, NodeContacts func() string
}

// TieredFacts holds the values of the keys about tiered storage.
type TieredFacts struct {
	LagBytes, StalledMs int64
	PendingAgeMs        int64
	GraceMs             int64
	PendingPartition    string
	DeleteError         string
	Restorable          []string
	Error               string
	Fenced, Lost        string
	Unconfirmed         bool
	BackupAgeMs         int64
	BackupError         string
}

// WithRuntime returns a snapshot that, like those derived from it, takes r into account.
func (b *Broker) WithRuntime(r Runtime) *Broker {
	next := *b
	next.layers.runtime = r
	next.fitMemory()
	return &next
}

// MemoryBytes returns the memory that the node divides into shares, or 0 if it is unknown.
func (b *Broker) MemoryBytes() int64 {
	return cmp.Or(b.layers.runtime.SoftMemoryBytes, b.layers.runtime.MemoryBytes)
}

// MaxItemBytes returns the most memory that one response or decompressed batch may need. Larger
// ones are refused, so the soft limit of GOMEMLIMIT does not lower it.
func (b *Broker) MaxItemBytes() int64 { return memory.Assume(b.layers.runtime.MemoryBytes) / 4 }

// IsSet reports whether the operator has set a config, statically or dynamically.
func (b *Broker) IsSet(key string) bool {
	_, set := b.layers.set[key]
	return set
}

// defaultRequestBudget is the server's limit if queued.max.request.bytes is not positive.
const defaultRequestBudget = 512 << 20

// holdsAnyRequestBytes is the least memory in which a node serves requests of Kafka's default limit,
// 100 MiB. Clients assume that limit and cannot ask for another: franz-go repeats a larger request for ever.
const holdsAnyRequestBytes = 240 << 20

const minTieredCacheBytes = 8 << 20

// fitMemory lowers the defaults that the available memory could not hold. It never changes a value
// that the operator has set.
func (b *Broker) fitMemory() {
	// These two limits refuse records, so the soft limit of GOMEMLIMIT does not lower them.
	quarter := b.MaxItemBytes()
	if !b.IsSet("sluice.ephemeral.max.bytes") {
		b.EphemeralMaxBytes = quarter
	}
	if !b.IsSet("socket.request.max.bytes") && memory.Assume(b.layers.runtime.MemoryBytes) < holdsAnyRequestBytes {
		b.SocketRequestMaxBytes = int(min(int64(b.SocketRequestMaxBytes), quarter))
	}
	if share := memory.Requests.Of(b.MemoryBytes()); b.QueuedMaxRequestBytes <= 0 && share < defaultRequestBudget {
		b.QueuedMaxRequestBytes = share
	}
	remote := *b.remote // an earlier snapshot shares it
	remote.CacheBytes = max(b.shareUnlessSet(memory.TieredCache, "sluice.tiered.cache.bytes"), minTieredCacheBytes)
	b.remote = &remote
	b.LogCleanerDedupeBufferSize = b.shareUnlessSet(memory.Cleaner, "log.cleaner.dedupe.buffer.size")
}

// ProducerStateMaxBytes returns sluice.producer.state.max.bytes or, if that is not set, its share.
func (b *Broker) ProducerStateMaxBytes() int64 {
	return b.shareUnlessSet(memory.Producers, "sluice.producer.state.max.bytes")
}

// MetricsMaxSeries returns sluice.metrics.max.series. If that is not set, it rises to as many series as
// the share for scrapes holds.
func (b *Broker) MetricsMaxSeries() int {
	const key = "sluice.metrics.max.series"
	if b.IsSet(key) {
		return b.values.int(key)
	}
	return max(b.values.int(key), int(memory.Scrapes.Of(b.MemoryBytes())/memory.SeriesBytes))
}

// HTTPMemoryBytes returns the memory for the bodies of HTTP requests and responses.
func (b *Broker) HTTPMemoryBytes() int64 {
	if queued := b.values.int64("queued.max.request.bytes"); queued > 0 {
		return 2 * min(max(queued, 16<<20), 256<<20) // for requests, and as much for responses
	}
	return memory.HTTP.Of(b.MemoryBytes())
}

// shareUnlessSet returns the size of a share in bytes, or the value of the config that overrides it.
func (b *Broker) shareUnlessSet(share memory.Share, key string) int64 {
	if b.IsSet(key) {
		return b.values.int64(key)
	}
	return share.Of(b.MemoryBytes())
}

func (r Runtime) describe(wanted Wanted) []Entry {
	var entries []Entry
	add := func(key, value string) {
		entries = append(entries, Entry{Name: key, Value: &value, Type: String, Source: SourceStatic, ReadOnly: true})
	}
	for _, fact := range []struct {
		key  string
		read func() string
	}{
		{AdminAddressKey, r.AdminAddress}, {BalanceStatusKey, r.BalanceStatus}, {QueueFailuresKey, r.QueueFailures}, {ServicesKey, r.Services},
		{OversizeOperationsKey, r.OversizeOperations}, {ScrubReportKey, r.ScrubReport}, {RefusalsKey, r.Refusals},
		{NodeContactsKey, r.NodeContacts}, {NodeReportKey, r.NodeReport}, // the report has the time, so it follows the slow contacts
	} {
		if fact.read != nil && slices.Contains(wanted, fact.key) {
			add(fact.key, fact.read())
		}
	}
	if r.Mirrors != nil && slices.Contains(wanted, mirror.ReportKey) {
		describeMirrors(r.Mirrors(), add)
	} else if i := slices.IndexFunc(wanted, isMirrorAudit); i >= 0 && r.MirrorAudit != nil {
		describeMirrors(r.MirrorAudit(wanted[i]), add)
	}
	for _, fact := range [][2]string{{InstanceIDKey, r.InstanceID}, {VersionKey, r.Version}} {
		if fact[1] != "" && slices.Contains(wanted, fact[0]) {
			add(fact[0], fact[1])
		}
	}
	if r.Tiered == nil || !slices.ContainsFunc(wanted, func(key string) bool { return strings.HasPrefix(key, "sluice.tiered.") }) {
		return entries
	}
	facts := r.Tiered()
	for _, fact := range [][2]string{
		{TieredLagBytesKey, strconv.FormatInt(facts.LagBytes, 10)},
		{TieredStalledMsKey, strconv.FormatInt(facts.StalledMs, 10)},
		{TieredPendingAgeMsKey, strconv.FormatInt(facts.PendingAgeMs, 10)},
		{TieredPendingPartitionKey, facts.PendingPartition},
		{TieredDeleteErrorKey, facts.DeleteError},
		{TieredGraceMsKey, strconv.FormatInt(facts.GraceMs, 10)},
		{TieredRestorableKey, strings.Join(facts.Restorable, ",")},
		{TieredErrorKey, facts.Error},
		{TieredFencedKey, facts.Fenced},
		{TieredLostKey, facts.Lost},
		{TieredUnconfirmedKey, strconv.FormatBool(facts.Unconfirmed)},
		{TieredBackupAgeMsKey, strconv.FormatInt(facts.BackupAgeMs, 10)},
		{TieredBackupErrorKey, facts.BackupError},
	} {
		if slices.Contains(wanted, fact[0]) {
			add(fact[0], fact[1])
		}
	}
	return entries
}
