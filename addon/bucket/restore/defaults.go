package restore

import (
	"maps"

	"sluice/addon/bucket/restore/plan"
	"sluice/broker/config"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

// topicDefaults returns the values of plan.LifetimeKeys in a topic without overrides.
func topicDefaults(b *config.Broker) map[string]string {
	defaults := map[string]string{}
	for _, e := range b.DescribeTopic(nil, plan.LifetimeKeys) {
		if e.Value != nil {
			defaults[e.Name] = *e.Value
		}
	}
	return defaults
}

// defaultsAfter returns topicDefaults once a restore has added its cluster-wide configs. A topic keeps following
// those, and needs no override of its own.
func (s *Service) defaultsAfter(records []logrecord.ClusterRecord) map[string]string {
	b, image := s.Config(), s.Image()
	cluster := map[string]string{}
	for _, record := range records {
		c, isConfig := record.(*logrecord.ConfigRecord)
		if isConfig && c.ResourceType == int8(metadata.BrokerResource) && c.ResourceName == "" && c.Value != nil {
			cluster[c.Name] = *c.Value
		}
	}
	if len(cluster) > 0 {
		maps.Copy(cluster, image.Configs(metadata.ConfigResource{Type: metadata.BrokerResource})) // what the cluster has set itself stays
		b, _ = b.WithDynamic(cluster, nil)
	}
	defaults := topicDefaults(b)
	if b.RetentionIsBuiltIn(nil) {
		defaults[mirror.FromWriteKey] = "true"
	}
	return defaults
}
