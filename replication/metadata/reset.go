package metadata

import (
	"maps"
	"slices"

	"sluice/protocol/ext/owntopic"
	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

// Reset deletes all topics, including internal ones, and all dynamic configs, ACLs, credentials,
// quotas and tokens. It keeps nodes, features and the producer id counter, so that no id is reused.
// It is specific to Sluice and has no response.
func Reset() Op {
	return func(m *Machine, _ int64) (Result, error) {
		var records []logrecord.ClusterRecord
		for t := range btree.Values(m.next.topics) {
			if !owntopic.Find(t.Name).SurvivesReset {
				records = append(records, &logrecord.RemoveTopicRecord{TopicID: t.ID}) // also deletes its configs
			}
		}
		for key, configs := range btree.All(m.next.configs) {
			if r := key.resource(); r.Type != TopicResource {
				records = append(records, m.resetConfigs(r, configs)...)
			}
		}
		return Result{Records: append(records, m.resetSecurity()...), Splittable: true}, nil
	}
}

// resetConfigs deletes a resource's configs, except the one that ActivationRecords writes.
func (m *Machine) resetConfigs(r ConfigResource, configs map[string]string) (records []logrecord.ClusterRecord) {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		record := &logrecord.ConfigRecord{ResourceType: int8(r.Type), ResourceName: r.Name, Name: name}
		if r.Type == BrokerResource && r.Name == "" && name == configMinInSyncReplicas && m.next.elrEnabled() {
			initial := m.initialMinimum()
			if configs[name] == initial {
				continue
			}
			record.Value = &initial
		}
		records = append(records, record)
	}
	return records
}

func (m *Machine) resetSecurity() (records []logrecord.ClusterRecord) {
	for entry := range btree.Values(m.next.security.acls) {
		records = append(records, &logrecord.RemoveAccessControlEntryRecord{ID: entry.ID})
	}
	for credential := range btree.Values(m.next.security.scram) {
		records = append(records, &logrecord.RemoveUserScramCredentialRecord{Name: credential.Name, Mechanism: credential.Mechanism})
	}
	for quota := range btree.Values(m.next.security.quotas) {
		for _, key := range slices.Sorted(maps.Keys(quota.Values)) {
			records = append(records, &logrecord.ClientQuotaRecord{Entity: quota.Entity, QuotaKey: key, Remove: true})
		}
	}
	for token := range btree.Values(m.next.security.tokens) {
		records = append(records, &logrecord.RemoveDelegationTokenRecord{TokenID: token.TokenID})
	}
	return records
}
