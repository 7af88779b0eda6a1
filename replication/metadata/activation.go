package metadata

import "sluice/protocol/logrecord"

// OpenTransaction returns the start offset of the unfinished metadata transaction, or -1.
func (m *Machine) OpenTransaction() int64 {
	if m.transaction == nil {
		return -1
	}
	return m.transaction.startOffset
}

// ActivationRecords returns a new active controller's first operation: it aborts any open
// transaction, and writes the bootstrap records if the log has none. It has no response.
func ActivationRecords(bootstrap []logrecord.ClusterRecord) Op {
	return func(m *Machine, _ int64) (Result, error) {
		var records []logrecord.ClusterRecord
		if m.transaction != nil {
			reason := "Controller failover"
			records = append(records, &logrecord.AbortTransactionRecord{Reason: &reason})
		}
		if m.published.FeatureLevel(FeatureMetadataVersion) > 0 {
			return Result{Records: records}, nil
		}
		levels := map[string]int16{}
		for _, r := range bootstrap {
			if f, ok := r.(*logrecord.FeatureLevelRecord); ok {
				levels[f.Name] = f.FeatureLevel
			}
		}
		// As in Kafka, use a transaction if metadata.version has them, and one atomic batch
		// otherwise.
		transactional := levels[FeatureMetadataVersion] >= levelTransactions
		if transactional {
			name := "Bootstrap records"
			records = append(records, &logrecord.BeginTransactionRecord{Name: &name})
		}
		records = append(records, bootstrap...)
		if levels[FeatureELR] > 0 {
			value := m.initialMinimum()
			records = append(records, &logrecord.ConfigRecord{ResourceType: int8(BrokerResource), Name: configMinInSyncReplicas, Value: &value})
		}
		if transactional {
			records = append(records, &logrecord.EndTransactionRecord{})
		}
		return Result{Records: records}, nil
	}
}
