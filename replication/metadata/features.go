package metadata

import (
	"fmt"
	"slices"

	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

// Features that affect the controller.
const (
	FeatureMetadataVersion = "metadata.version"
	FeatureELR             = "eligible.leader.replicas.version"
	FeatureKRaftVersion    = "kraft.version"
)

// A Feature holds the supported levels of a feature and its level in a new cluster.
type Feature struct {
	Name      string
	Min, Max  int16 // inclusive
	Bootstrap int16 // finalized level of a newly formatted cluster; 0: not finalized
	// NeedsMetadataVersion is the metadata.version that levels above 0 need.
	NeedsMetadataVersion int16
	// Unserved marks a feature whose finalized level is preserved but not implemented. Brokers do
	// not register it or report it to clients. Its level must not affect any record that Sluice
	// interprets.
	Unserved bool
}

// Served returns the features that brokers register and advertise.
func Served(table []Feature) []Feature {
	return slices.DeleteFunc(slices.Clone(table), func(f Feature) bool { return f.Unserved })
}

// Levels of metadata.version at which records got new versions or fields.
const (
	MinMetadataVersion          = 7  // 3.3-IV3, the oldest that Kafka 4 reads
	levelMigration              = 8  // 3.4-IV0: RegisterBrokerRecord 2
	LevelScram                  = 11 // 3.5-IV2: SCRAM credentials
	levelTransactions           = 13 // 3.6-IV1: metadata transactions
	LevelControllerRegistration = 15 // 3.7-IV0: controllers register
	levelDirectories            = 17 // 3.7-IV2: log directory ids
	LevelELR                    = 23 // 4.0-IV1: eligible leader replicas
	levelCordoned               = 30 // 4.3-IV0: cordoned log directories
	levelCIDR                   = 32 // 4.4-IV1: CIDR ranges as ACL hosts
	levelControllerRemoval      = 33 // 4.4-IV2: controllers can be unregistered
	LatestMetadataVersion       = 33 // 4.4-IV2
)

func (s *state) level(feature string) int16 {
	level, _ := btree.Get(s.features, feature)
	return level
}

func (s *state) metadataVersion() int16 { return s.level(FeatureMetadataVersion) }
func (s *state) elrEnabled() bool       { return s.level(FeatureELR) >= 1 }

// RecordVersion returns the record version to write at a finalized metadata.version.
func RecordVersion(metadataVersion int16, record logrecord.ClusterRecord) int16 {
	switch r := record.(type) {
	case *logrecord.RegisterBrokerRecord:
		switch {
		case metadataVersion >= levelCordoned:
			return 4
		case metadataVersion >= levelDirectories:
			return 3
		case metadataVersion >= levelMigration:
			return 2
		}
		return 1
	case *logrecord.PartitionRecord, *logrecord.PartitionChangeRecord:
		switch {
		case metadataVersion >= LevelELR:
			return 2
		case metadataVersion >= levelDirectories:
			return 1
		}
		return 0
	case *logrecord.BrokerRegistrationChangeRecord:
		// Use the lowest version that can hold the change, so that older nodes can read it.
		switch {
		case r.CordonedLogDirs != nil:
			return 3
		case len(r.LogDirs) > 0:
			return 2
		case r.InControlledShutdown != 0:
			return 1
		}
		return 0
	}
	return record.MaxVersion()
}

// feature looks up a feature by name.
func (m *Machine) feature(name string) (Feature, bool) {
	for _, f := range m.settings.Features {
		if f.Name == name {
			return f, true
		}
	}
	return Feature{}, false
}

// CheckFeatureLevel returns an error that names the remedy if table does not support a finalized
// level. Level 0 means that the feature is disabled.
func CheckFeatureLevel(table []Feature, name string, level int16) error {
	var supported Feature // an unknown feature supports only level 0
	if i := slices.IndexFunc(table, func(f Feature) bool { return f.Name == name }); i >= 0 {
		supported = table[i]
	}
	switch {
	case level > supported.Max:
		return fmt.Errorf("the cluster has finalized level %d of feature %q, but this version supports at most %d: "+
			"run a newer Sluice, or lower the level with `sluice cluster features downgrade`", level, name, supported.Max)
	case level != 0 && level < supported.Min:
		return fmt.Errorf("the cluster has finalized level %d of feature %q, but this version needs at least %d: "+
			"raise the level with `sluice cluster features upgrade` while Kafka runs the cluster", level, name, supported.Min)
	}
	return nil
}

// replayFeature rejects an unsupported level, because the records after it could be misread.
func (m *Machine) replayFeature(r *logrecord.FeatureLevelRecord) error {
	if err := CheckFeatureLevel(m.settings.Features, r.Name, r.FeatureLevel); err != nil {
		return err
	}
	if r.FeatureLevel == 0 {
		btree.Remove(&m.next.features, m.edit, r.Name)
	} else {
		btree.Put(&m.next.features, m.edit, r.Name, r.FeatureLevel)
	}
	m.touched.features[r.Name] = struct{}{}
	return nil
}

// BootstrapRecords returns a new cluster's first records in the order of Kafka's storage tool:
// metadata.version, then the other features by name.
func BootstrapRecords(features []Feature) []logrecord.ClusterRecord {
	var records []logrecord.ClusterRecord
	levels := btree.Map[string, int16]{}
	for _, f := range features {
		if f.Bootstrap > 0 && f.Name != FeatureKRaftVersion {
			btree.Put(&levels, nil, f.Name, f.Bootstrap)
		}
	}
	if level, found := btree.Get(levels, FeatureMetadataVersion); found {
		records = append(records, &logrecord.FeatureLevelRecord{Name: FeatureMetadataVersion, FeatureLevel: level})
		btree.Remove(&levels, nil, FeatureMetadataVersion)
	}
	for name, level := range btree.All(levels) {
		records = append(records, &logrecord.FeatureLevelRecord{Name: name, FeatureLevel: level})
	}
	return records
}

// MetadataVersion returns the finalized metadata.version, which determines the record versions.
func (m *Machine) MetadataVersion() int16 { return m.next.metadataVersion() }
