package config

import (
	"maps"
	"slices"
	"testing"
)

func TestRuntime_StillGivesReports(t *testing.T) {
	text := func(value string) func() string { return func() string { return value } }
	b := load(t, nil).WithRuntime(Runtime{
		InstanceID: "id", Version: "v1", AdminAddress: text("admin"), BalanceStatus: text("balance"), QueueFailures: text("queues"),
		Services: text("services"), ScrubReport: text("scrub"), Refusals: text("refusals"), OversizeOperations: text("oversize"),
		NodeReport: text("node"), NodeContacts: text("contacts"), Mirrors: text("mirrors"), MirrorAudit: func(key string) string { return key },
		Tiered: func() TieredFacts {
			return TieredFacts{
				LagBytes: 1, StalledMs: 2, PendingAgeMs: 3, GraceMs: 4, PendingPartition: "t-0", DeleteError: "delete", Restorable: []string{"t", "u"},
				Error: "error", Fenced: "fenced", Lost: "lost", Unconfirmed: true, BackupAgeMs: 5, BackupError: "backup",
			}
		},
	})
	describe := func(keys ...string) map[string]string {
		values := map[string]string{}
		for _, e := range b.DescribeBroker(keys) {
			values[e.Name] = *e.Value
		}
		return values
	}
	want := map[string]string{
		InstanceIDKey: "id", VersionKey: "v1", AdminAddressKey: "admin", BalanceStatusKey: "balance", QueueFailuresKey: "queues",
		ServicesKey: "services", ScrubReportKey: "scrub", RefusalsKey: "refusals", OversizeOperationsKey: "oversize",
		NodeReportKey: "node", NodeContactsKey: "contacts",
		TieredLagBytesKey: "1", TieredStalledMsKey: "2", TieredPendingAgeMsKey: "3", TieredGraceMsKey: "4", TieredPendingPartitionKey: "t-0",
		TieredDeleteErrorKey: "delete", TieredRestorableKey: "t,u", TieredErrorKey: "error", TieredFencedKey: "fenced", TieredLostKey: "lost",
		TieredUnconfirmedKey: "true", TieredBackupAgeMsKey: "5", TieredBackupErrorKey: "backup",
	}
	if got := describe(slices.Collect(maps.Keys(want))...); !maps.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
	for key, want := range map[string]string{"sluice.mirror.report": "mirrors", "sluice.mirror.audit.m.1": "sluice.mirror.audit.m.1"} {
		if got := describe(key); !maps.Equal(got, map[string]string{"sluice.mirror.report.0": want}) {
			t.Errorf("%s: got %v", key, got)
		}
	}
}
