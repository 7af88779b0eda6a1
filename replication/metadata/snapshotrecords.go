package metadata

import (
	"maps"
	"slices"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/internal/btree"
)

// SnapshotRecords calls each with the records that rebuild the image, in Kafka's snapshot order:
// features (metadata.version first), brokers, controllers, topics and partitions, configs, quotas,
// producer ids, ACLs, SCRAM credentials and delegation tokens. They may share memory with the
// image.
func (i *Image) SnapshotRecords(each func(logrecord.ClusterRecord)) {
	i.featureRecords(each)
	i.nodeRecords(each)
	for t := range btree.Values(i.topicIDs) {
		each(&logrecord.TopicRecord{Name: t.Name, TopicID: t.ID})
		for p := range t.Partitions {
			each(i.partitionRecord(t.ID, int32(p), &t.Partitions[p]))
		}
	}
	for r, values := range i.ConfigResources() {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			value := values[name]
			each(&logrecord.ConfigRecord{ResourceType: int8(r.Type), ResourceName: r.Name, Name: name, Value: &value})
		}
	}
	for q := range i.ClientQuotas() {
		for _, key := range slices.Sorted(maps.Keys(q.Values)) {
			each(&logrecord.ClientQuotaRecord{Entity: q.Entity, QuotaKey: key, Value: q.Values[key]})
		}
	}
	if i.nextProducerID >= 0 {
		each(&logrecord.ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: i.nextProducerID})
	}
	for r := range i.AccessControlEntries() {
		each(r)
	}
	for r := range i.ScramCredentials() {
		each(r)
	}
	for r := range i.DelegationTokens() {
		each(r)
	}
}

func (i *Image) featureRecords(each func(logrecord.ClusterRecord)) {
	if level := i.metadataVersion(); level > 0 {
		each(&logrecord.FeatureLevelRecord{Name: FeatureMetadataVersion, FeatureLevel: level})
	}
	for name, level := range btree.All(i.features) {
		if name != FeatureMetadataVersion {
			each(&logrecord.FeatureLevelRecord{Name: name, FeatureLevel: level})
		}
	}
}

func (i *Image) nodeRecords(each func(logrecord.ClusterRecord)) {
	for b := range i.Brokers() {
		r := &logrecord.RegisterBrokerRecord{
			BrokerID: int32(b.ID), IncarnationID: b.IncarnationID, BrokerEpoch: int64(b.Epoch), EndPoints: endpointRecords(b.Endpoints),
			Features: featureRecords(b.Features), Fenced: b.Fenced, InControlledShutdown: b.InControlledShutdown, LogDirs: b.Directories, CordonedLogDirs: b.CordonedDirectories,
		}
		if b.Rack != "" {
			r.Rack = &b.Rack
		}
		each(r)
	}
	for c := range i.Controllers() {
		each(controllerRecord(c))
	}
}

func controllerRecord(c *Controller) *logrecord.RegisterControllerRecord {
	return &logrecord.RegisterControllerRecord{
		ControllerID: int32(c.ID), IncarnationID: c.IncarnationID, EndPoints: endpointRecords(c.Endpoints), Features: featureRecords(c.Features),
	}
}

func endpointRecords(from map[string]Endpoint) []logrecord.Endpoint {
	to := make([]logrecord.Endpoint, 0, len(from))
	for _, name := range slices.Sorted(maps.Keys(from)) {
		e := from[name]
		to = append(to, logrecord.Endpoint{Name: name, Host: e.Host, Port: e.Port, SecurityProtocol: e.SecurityProtocol})
	}
	return to
}

func featureRecords(from map[string]FeatureRange) []logrecord.FeatureRange {
	to := make([]logrecord.FeatureRange, 0, len(from))
	for _, name := range slices.Sorted(maps.Keys(from)) {
		f := from[name]
		to = append(to, logrecord.FeatureRange{Name: name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	return to
}

func (i *Image) partitionRecord(topic uuid.UUID, index int32, p *Partition) *logrecord.PartitionRecord {
	r := &logrecord.PartitionRecord{
		PartitionID: index, TopicID: topic, Replicas: ids[int32](p.Replicas), ISR: ids[int32](p.ISR),
		RemovingReplicas: ids[int32](p.Removing), AddingReplicas: ids[int32](p.Adding),
		Leader: int32(p.Leader), LeaderEpoch: int32(p.LeaderEpoch), PartitionEpoch: int32(p.PartitionEpoch),
	}
	if p.Recovering {
		r.LeaderRecoveryState = recovering
	}
	if i.elrEnabled() {
		r.EligibleLeaderReplicas, r.LastKnownELR = ids[int32](p.ELR), ids[int32](p.LastKnownELR)
	}
	if i.metadataVersion() >= levelDirectories {
		r.Directories = p.Directories
	}
	return r
}
