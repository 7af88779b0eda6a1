package owntopic

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice/protocol/ext/queuewire"
)

const (
	cleanupPolicy   = "cleanup.policy"
	retentionMs     = "retention.ms"
	retentionBytes  = "retention.bytes"
	uncleanElection = "unclean.leader.election.enable"
	remoteStorage   = "remote.storage.enable"
	maxMessageBytes = "max.message.bytes"
)

// minMessageBytes is the lowest max.message.bytes of a protected topic. The brokers size their batches
// for Kafka's default, which has always been a little more.
const minMessageBytes = 1_000_000

// off has the other features that delete records, each with its default, which turns it off.
var off = map[string]string{
	remoteStorage:                  "false",
	"remote.log.delete.on.disable": "false",
	queuewire.DeleteOnAck:          "false",
	queuewire.KeepFinishedMs:       "-1",
	queuewire.KeepUnfinished:       "false",
}

// CheckConfigs returns the reason why a topic's overrides must not go from before to after, or nil.
// before is empty for a new topic. Only changes count, so that an unsafe value from an earlier release
// does not block other changes.
func CheckConfigs(name string, before, after map[string]string) error {
	if !Protected(name, after) {
		return nil
	}
	if before[ClaimKey] != after[ClaimKey] { // the cluster would lose its tiered storage, or take another's
		return Check(name, after, "have another "+ClaimKey+" than the brokers have set")
	}
	limit, err := strconv.Atoi(strings.TrimSpace(after[maxMessageBytes]))
	if err == nil && limit < minMessageBytes && after[maxMessageBytes] != before[maxMessageBytes] {
		return Check(name, after, "have a "+maxMessageBytes+" below "+strconv.Itoa(minMessageBytes))
	}
	needs := Find(name).needs
	safe := maps.Clone(off)
	maps.Copy(safe, needs)
	for _, key := range slices.Sorted(maps.Keys(safe)) {
		value, set := after[key]
		old, wasSet := before[key]
		_, needed := needs[key]
		switch {
		case set && (!wasSet || value != old) && !same(value, safe[key]):
			return Check(name, after, "have another "+key+" than "+safe[key])
		case !set && needed && same(old, safe[key]):
			return Check(name, after, "do without "+key+"="+safe[key])
		}
	}
	return nil
}

// CheckStored returns the reason why a topic's overrides are unsafe, or nil.
func CheckStored(name string, overrides map[string]string) error {
	return CheckConfigs(name, map[string]string{ClaimKey: overrides[ClaimKey]}, overrides)
}

// Shield returns the overrides by which a broker runs a topic: the stored ones, and for a protected
// topic whatever else keeps its records. effective returns a config's canonical value under the stored
// overrides and the broker's defaults. Shield changes only the values that are unsafe, and does not
// modify stored.
func Shield(name string, stored map[string]string, effective func(key string) string) map[string]string {
	if !Protected(name, stored) {
		return stored
	}
	shielded := map[string]string{}
	maps.Copy(shielded, stored)
	pin := func(value string, keys ...string) {
		for _, key := range keys {
			if effective(key) != value {
				shielded[key] = value
			}
		}
	}
	policy := effective(cleanupPolicy)
	if t := Find(name); !t.shared { // compaction could delete records that another program needs
		policy = t.needs[cleanupPolicy]
		pin(policy, cleanupPolicy)
	}
	tiered := effective(remoteStorage) == "true"
	if tiered || strings.Contains(policy, "delete") {
		pin("-1", retentionMs, retentionBytes)
	}
	if tiered { // it stays so, because the store may have the only copy of some records
		pin("true", "remote.log.copy.disable")
		pin("-1", "local."+retentionMs, "local."+retentionBytes)
	}
	return shielded
}
