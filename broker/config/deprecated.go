package config

// This file keeps the released way to give DescribeBroker the reports of a node. Package report
// defines the reports.

import (
	"slices"
	"strings"

	"sluice/internal/contract/report"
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
	// ScrubReportKey is the JSON of this broker's report.Scrubber.
	ScrubReportKey = "sluice.scrub.report"
	// ServicesKey lists, as JSON, the background services that this broker runs, with their errors.
	ServicesKey = "sluice.services"
	// NodeReportKey is the JSON of this node's report.Node.
	NodeReportKey = "sluice.node.report"
	// NodeContactsKey lists, as JSON, the results of new connections to the controllers and to other brokers.
	NodeContactsKey = "sluice.node.contacts"
)

// TieredFacts holds the values of the keys about tiered storage.
type TieredFacts = report.Tiering

const mirrorsKey, mirrorAuditPrefix = "sluice.mirror.report", "sluice.mirror.audit."

// reports returns a row for each field that is set.
func (r Runtime) reports() (table report.Table) {
	constant := func(text string) func() string {
		if text == "" {
			return nil
		}
		return func() string { return text }
	}
	for _, field := range []struct {
		key  string
		read func() string
	}{
		{InstanceIDKey, constant(r.InstanceID)}, {VersionKey, constant(r.Version)}, {AdminAddressKey, r.AdminAddress},
		{BalanceStatusKey, r.BalanceStatus}, {QueueFailuresKey, r.QueueFailures}, {ServicesKey, r.Services},
		{OversizeOperationsKey, r.OversizeOperations}, {ScrubReportKey, r.ScrubReport}, {RefusalsKey, r.Refusals},
		{NodeContactsKey, r.NodeContacts}, {NodeReportKey, r.NodeReport},
	} {
		if field.read != nil {
			table = append(table, report.Text(field.key).From(field.read))
		}
	}
	if r.Tiered != nil {
		table = append(table, report.OfTiering.From(r.Tiered))
	}
	return append(table, r.describeMirrors)
}

func (r Runtime) describeMirrors(wanted []string) map[string]string {
	audit := slices.IndexFunc(wanted, func(key string) bool { return strings.HasPrefix(key, mirrorAuditPrefix) })
	switch {
	case r.Mirrors != nil && slices.Contains(wanted, mirrorsKey):
		return report.LongText(mirrorsKey).Configs(r.Mirrors())
	case r.MirrorAudit != nil && audit >= 0:
		return report.LongText(mirrorsKey).Configs(r.MirrorAudit(wanted[audit]))
	}
	return nil
}
