package mirror

import "strings"

// The built-in retention counts from a record's write, and one that is set counts from its timestamp. A copy
// must keep the former whatever its own brokers have set, so it gets both of these as topic configs.
const (
	// BuiltInRetentionMs is the value of retention.ms.
	BuiltInRetentionMs = "604800000"
	// FromWriteKey is true. It has no effect beside another retention.ms, which somebody has chosen.
	FromWriteKey = "sluice.retention.from.write"
)

// PinsBuiltInRetention reports whether a topic's own configs give it the built-in retention.
func PinsBuiltInRetention(configs map[string]string) bool {
	return configs["retention.ms"] == BuiltInRetentionMs && strings.EqualFold(configs[FromWriteKey], "true")
}
