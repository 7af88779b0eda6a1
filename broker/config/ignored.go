package config

// IgnoredTopicConfig returns why a topic config has no effect, or "" if it has one or is unknown.
func IgnoredTopicConfig(key string) string {
	if row := topicTable.byName[key]; row != nil {
		return row.Ignored
	}
	return ""
}
