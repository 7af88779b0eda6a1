package inspect

import (
	"cmp"

	"sluice/broker/config"
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
)

// maxSkippedConfigs keeps a node's report within the size of a config's value.
const maxSkippedConfigs = 5

// SkippedConfigs returns the stored configs that have no effect on this node, or nil if there are none.
func SkippedConfigs(static *config.Broker, image *metadata.Image) *report.SkippedConfigs {
	var all report.SkippedConfigs
	add := func(resource string, skipped []config.Warning) {
		for _, w := range skipped {
			if len(all.First) == maxSkippedConfigs {
				all.More++
				continue
			}
			all.First = append(all.First, report.SkippedConfig{Resource: resource, Key: w.Key, Problem: Shorten(w.Message)})
		}
	}
	for r, stored := range image.ConfigResources() {
		switch r.Type {
		case metadata.TopicResource:
			add("topic "+r.Name, static.TopicWithoutEffect(stored))
		case metadata.BrokerResource:
			add("broker "+cmp.Or(r.Name, "default"), static.DynamicWithoutEffect(stored))
		default: // their tables are the same in every release
		}
	}
	if len(all.First) == 0 {
		return nil
	}
	return &all
}
