package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	remoteEnableKey = "remote.storage.enable"
	// sameAsTotal is the local retention that follows the total one.
	sameAsTotal = -2
	// defaultUploadMaxAgeMs gives a quiet partition four segments a day. Every broker holds all remote segments
	// in memory, so an hour would cost too much at 50,000 partitions.
	defaultUploadMaxAgeMs = 6 * hourMs
)

// RemoteTopic holds a topic's settings for tiered storage.
type RemoteTopic struct {
	Enable, CopyDisable, DeleteOnDisable  bool
	LocalRetentionMs, LocalRetentionBytes int64 // effective: never -2
	CopyLagMs, CopyLagBytes               int64
	UploadMaxAgeMs                        int64
	DeleteAtOnce                          bool
}

func remoteTopicOf(v values) RemoteTopic {
	t := RemoteTopic{
		Enable: v.bool(remoteEnableKey), CopyDisable: v.bool("remote.log.copy.disable"), DeleteOnDisable: v.bool("remote.log.delete.on.disable"),
		LocalRetentionMs:    localRetention(v.int64("local.retention.ms"), v.int64("retention.ms")),
		LocalRetentionBytes: localRetention(v.int64("local.retention.bytes"), v.int64("retention.bytes")),
		CopyLagMs:           v.int64("remote.copy.lag.ms"), CopyLagBytes: v.int64("remote.copy.lag.bytes"),
		UploadMaxAgeMs: v.wait("sluice.remote.upload.max.age.ms"), DeleteAtOnce: v.bool("sluice.remote.delete.immediately"),
	}
	lagMs := t.CopyLagMs
	if lagMs < 0 {
		lagMs = t.LocalRetentionMs
	}
	// The operator has asked for that delay, and Kafka would keep to it.
	if t.UploadMaxAgeMs == defaultUploadMaxAgeMs && (lagMs < 0 || lagMs > t.UploadMaxAgeMs) {
		t.UploadMaxAgeMs = min(lagMs, LongestWaitMs)
	}
	return t
}

func localRetention(local, total int64) int64 {
	if local == sameAsTotal {
		return total
	}
	return local
}

// checkTiered applies Kafka's rules for a tiered topic, in Kafka's order and with its messages.
func (v Validator) checkTiered(get func(key string) value) *Invalid {
	if !v.broker.allowsTieredTopics() {
		return &Invalid{Key: remoteEnableKey, Message: "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage."}
	}
	if slices.Contains(get("cleanup.policy").list, "compact") {
		return &Invalid{Key: "cleanup.policy", Message: "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list."}
	}
	for _, check := range []func(get func(string) value, unit string) *Invalid{checkLocalRetention, checkCopyLag, checkCopyDisabled} {
		for _, unit := range []string{"bytes", "ms"} {
			if invalid := check(get, unit); invalid != nil {
				return invalid
			}
		}
	}
	return nil
}

func invalidNumber(key string, n int64, format string, args ...any) *Invalid {
	return invalid(key, strconv.FormatInt(n, 10), fmt.Sprintf(format, args...))
}

func checkLocalRetention(get func(string) value, unit string) *Invalid {
	key := "retention." + unit
	total, local := get(key).number, get("local."+key).number
	switch {
	case total < 0 || local == sameAsTotal:
	case local == -1:
		return invalidNumber("local."+key, local, "Value must not be -1 as %s value is set as %d.", key, total)
	case local > total:
		return invalidNumber("local."+key, local, "Value must not be more than %s property value: %d", key, total)
	}
	return nil
}

func checkCopyLag(get func(string) value, unit string) *Invalid {
	key := "remote.copy.lag." + unit
	lag, local := get(key).number, localRetention(get("local.retention."+unit).number, get("retention."+unit).number)
	if local >= 0 && lag > local {
		return invalidNumber(key, lag, "Value must not exceed local.retention.%s (effective value: %d)", unit, local)
	}
	return nil
}

func checkCopyDisabled(get func(string) value, unit string) *Invalid {
	key := "retention." + unit
	if local := get("local." + key).number; get("remote.log.copy.disable").number == 0 || local == sameAsTotal || local == get(key).number {
		return nil
	}
	return &Invalid{Key: "local." + key, Message: fmt.Sprintf("When `remote.log.copy.disable` is set to true, the `local.%[1]s` and `%[1]s` "+
		"must be set to the identical value because there will be no more logs copied to the remote storage.", key)}
}

// ValidateTopicChange checks the rules that depend on a topic's present overrides. after has passed
// ValidateTopicConfigs.
func (Validator) ValidateTopicChange(before, after map[string]string) error {
	on := func(configs map[string]string, key string) bool {
		return strings.EqualFold(strings.TrimSpace(configs[key]), "true")
	}
	if !on(before, remoteEnableKey) || on(after, remoteEnableKey) || on(after, "remote.log.delete.on.disable") {
		return nil
	}
	return &Invalid{Key: remoteEnableKey, Message: "It is invalid to disable remote storage without deleting remote data. " +
		"If you want to keep the remote data and turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. " +
		"If you want to disable remote storage and delete all remote data, please set `remote.storage.enable=false,remote.log.delete.on.disable=true`."}
}
