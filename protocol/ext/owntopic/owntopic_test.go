package owntopic

import (
	"cmp"
	"maps"
	"strings"
	"testing"
)

func configs(text string) map[string]string {
	all := map[string]string{}
	for setting := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(setting, "=")
		all[key] = value
	}
	return all
}

func TestCheckConfigs(t *testing.T) {
	for _, c := range []struct{ topic, before, after, refusal string }{
		{"orders", "", "retention.ms=1 remote.storage.enable=true", ""},
		{Schemas, "", "cleanup.policy=compact retention.ms=1 unclean.leader.election.enable=FALSE", ""},
		{Schemas, "", "", ""},
		{Schemas, "", "cleanup.policy=delete", "another cleanup.policy than compact"},
		{Schemas, "cleanup.policy=compact", "cleanup.policy=compact,delete", "another cleanup.policy"},
		{Schemas, "cleanup.policy=compact", "cleanup.policy=", "another cleanup.policy"},
		{Schemas, "", "cleanup.policy=", "another cleanup.policy"},
		{Schemas, "", "unclean.leader.election.enable=true", "unclean"},
		{Offsets, "cleanup.policy=compact", "segment.bytes=2000000", "do without cleanup.policy=compact"},
		{ShareState, "", "retention.bytes=100", "retention.bytes"},
		{ShareState, "", "sluice.delete.on.ack.enable=true", "sluice.delete.on.ack.enable"},
		{Catalog, "", "remote.storage.enable=true", "remote.storage.enable"},
		{Catalog, "remote.storage.enable=false", "", ""},
		{Catalog, "", "retention.ms=1 sluice.protection.enable=false", ""},
		{Offsets, "", "max.message.bytes=999999", "max.message.bytes below 1000000"},
		{ServiceState, "max.message.bytes=2000000", "max.message.bytes=1000012", ""},
		{"orders", "", "max.message.bytes=1", ""},
		// What an earlier release has stored may stay, or be corrected, but not be made worse.
		{Schemas, "max.message.bytes=100", "max.message.bytes=100 segment.ms=5", ""},
		{Schemas, "max.message.bytes=100", "", ""},
		{Catalog, "retention.ms=1000", "retention.ms=1000 segment.ms=5", ""},
		{Catalog, "retention.ms=1000", "retention.ms=-1", ""},
		{Catalog, "retention.ms=1000", "", ""},
		{Catalog, "retention.ms=1000", "retention.ms=1", "retention.ms"},
		{Catalog, "remote.storage.enable=true", "remote.log.delete.on.disable=true", "delete.on.disable"},
	} {
		err := CheckConfigs(c.topic, configs(c.before), configs(c.after))
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s from %q to %q: got %v, want %q", c.topic, c.before, c.after, err, c.refusal)
		}
	}
}

func TestShield(t *testing.T) {
	defaults := configs("cleanup.policy=delete retention.ms=1000 retention.bytes=1000 remote.storage.enable=false local.retention.ms=5 local.retention.bytes=-1")
	for _, c := range []struct{ topic, stored, changed string }{
		{"orders", "", ""},
		{Offsets, "cleanup.policy=compact", ""},
		{Offsets, "", "cleanup.policy=compact"},
		{Schemas, "cleanup.policy=compact", ""},
		{Schemas, "", "retention.ms=-1 retention.bytes=-1"},
		{Schemas, "cleanup.policy=compact,delete retention.ms=5", "retention.ms=-1 retention.bytes=-1"},
		{ShareState, "cleanup.policy=delete retention.ms=-1", "retention.bytes=-1"},
		{Catalog, "cleanup.policy=compact retention.ms=-1 retention.bytes=-1", "cleanup.policy=delete"},
		{Catalog, "remote.storage.enable=true", "retention.ms=-1 retention.bytes=-1 local.retention.ms=-1 remote.log.copy.disable=true"},
		{Catalog, "sluice.protection.enable=false", ""},
	} {
		stored := configs(c.stored)
		got := Shield(c.topic, stored, func(key string) string { return cmp.Or(stored[key], defaults[key]) })
		if want := configs(c.stored + " " + c.changed); !maps.Equal(got, want) || !maps.Equal(stored, configs(c.stored)) {
			t.Errorf("%s with %q: got %v, want %v; stored is now %v", c.topic, c.stored, got, want, stored)
		}
	}
}

func TestCheckStored_AcceptsTheClaim(t *testing.T) {
	if err := CheckStored(Catalog, map[string]string{ClaimKey: "{}"}); err != nil {
		t.Error(err)
	}
	if CheckStored(Catalog, map[string]string{ClaimKey: "{}", "retention.ms": "1"}) == nil {
		t.Error("a retention time is accepted")
	}
}
