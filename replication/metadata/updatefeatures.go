package metadata

import (
	"fmt"
	"maps"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

// The upgrade types of UpdateFeatures.
const (
	upgradeOnly     int8 = 1
	safeDowngrade   int8 = 2
	unsafeDowngrade int8 = 3
)

// UpdateFeatures changes finalized feature levels atomically (KIP-584, KIP-778). The response is a
// *kmsg.UpdateFeaturesResponse.
func UpdateFeatures(req *kmsg.UpdateFeaturesRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		resp := req.ResponseKind().(*kmsg.UpdateFeaturesResponse)
		proposed := maps.Collect(btree.All(m.next.features))
		var updates []kmsg.UpdateFeaturesRequestFeatureUpdate
		named := map[string]int{} // index in updates
		for _, u := range req.FeatureUpdates {
			if req.Version == 0 {
				u.UpgradeType = upgradeOnly // the default of later versions; AllowDowngrade is ignored
			}
			proposed[u.Feature] = u.MaxVersionLevel
			if at, twice := named[u.Feature]; twice {
				updates[at] = u // the last update of a feature wins
				continue
			}
			named[u.Feature] = len(updates)
			updates = append(updates, u)
		}
		has := func(feature string) bool { _, is := named[feature]; return is }
		var records []logrecord.ClusterRecord
		for i := range updates {
			record, reason := m.updateFeature(&updates[i], proposed)
			if reason != "" {
				rejected := reject(kerr.InvalidUpdateVersion, "The update failed for all features since the following feature had an error: %s", reason)
				resp.ErrorCode, resp.ErrorMessage = rejected.Code, rejected.message()
				return Result{Response: resp}, nil
			}
			if record != nil {
				records = append(records, record)
			}
		}
		if req.Version <= 1 {
			for _, u := range req.FeatureUpdates {
				out := kmsg.NewUpdateFeaturesResponseResult()
				none := "NONE"
				out.Feature, out.ErrorMessage = u.Feature, &none
				resp.Results = append(resp.Results, out)
			}
		}
		if req.ValidateOnly {
			return Result{Response: resp}, nil
		}
		if has(FeatureELR) && proposed[FeatureELR] > 0 {
			records = append(m.elrSafetyRecords(), records...)
		}
		result := Result{Records: records, Response: resp}
		if has(FeatureKRaftVersion) && proposed[FeatureKRaftVersion] > m.kraftVersion() {
			result.KRaftVersion = proposed[FeatureKRaftVersion]
		}
		return result, nil
	}
}

// KRaft gives access to kraft.version, which quorum control records finalize outside the machine
// (KIP-853).
type KRaft interface {
	KRaftVersion() int16
	// CheckKRaftVersion returns an error if the quorum cannot upgrade to level.
	CheckKRaftVersion(level int16) error
}

func (m *Machine) kraftVersion() int16 {
	if m.settings.KRaft == nil {
		return 0
	}
	return m.settings.KRaft.KRaftVersion()
}

// voters returns the voters of the metadata quorum.
func (m *Machine) voters() []BrokerID {
	if m.settings.CurrentVoters == nil {
		return m.settings.Voters
	}
	return m.settings.CurrentVoters()
}

// updateFeature returns the record of one update, or the reason to reject it.
func (m *Machine) updateFeature(u *kmsg.UpdateFeaturesRequestFeatureUpdate, proposed map[string]int16) (record logrecord.ClusterRecord, reason string) {
	invalid := func(format string, args ...any) (logrecord.ClusterRecord, string) {
		return nil, fmt.Sprintf("Invalid update version %d for feature %s. ", u.MaxVersionLevel, u.Feature) + fmt.Sprintf(format, args...)
	}
	level, now := u.MaxVersionLevel, m.next.level(u.Feature)
	if u.Feature == FeatureKRaftVersion {
		now = m.kraftVersion()
	}
	if u.UpgradeType < upgradeOnly || u.UpgradeType > unsafeDowngrade {
		return invalid("The controller does not support the given upgrade type.")
	}
	if level < 0 {
		return invalid("A feature version cannot be less than 0.")
	}
	if missing := m.reasonNotSupported(u.Feature, level); missing != "" {
		return invalid("%s", missing)
	}
	switch {
	case level < now && u.UpgradeType == upgradeOnly:
		return invalid("Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.")
	case level > now && u.UpgradeType != upgradeOnly:
		return invalid("Can't downgrade to a newer version.")
	}
	switch u.Feature {
	case FeatureKRaftVersion:
		switch {
		case level == now && u.UpgradeType != upgradeOnly:
			return nil, ""
		case level < now:
			return invalid("Can't downgrade the version of this feature.")
		case level > now && m.settings.KRaft == nil:
			return invalid("The voters of this quorum are fixed.")
		case level > now:
			if err := m.settings.KRaft.CheckKRaftVersion(level); err != nil {
				return nil, fmt.Sprintf("Invalid upgrade of %s to %d because %s", u.Feature, level, err)
			}
		}
		return &logrecord.NoOpRecord{}, "" // as in Kafka, so that the response waits for a commit
	case FeatureMetadataVersion:
		if level < now && metadataChanged(level, now) {
			why := "Refusing to perform the requested downgrade because it might delete metadata information."
			if u.UpgradeType == unsafeDowngrade {
				why = "Unsafe metadata downgrade is not supported in this version."
			}
			return nil, fmt.Sprintf("Unsupported metadata.version downgrade from %d to %d. %s", now, level, why)
		}
	default:
		f, known := m.feature(u.Feature)
		if !known {
			return invalid("Feature %s not found.", u.Feature)
		}
		if needs := f.NeedsMetadataVersion; level > 0 && proposed[FeatureMetadataVersion] < needs {
			return invalid("%s could not be set to %d because it depends on metadata.version level %d", u.Feature, level, needs)
		}
	}
	return &logrecord.FeatureLevelRecord{Name: u.Feature, FeatureLevel: level}, ""
}

// metadataChanged reports whether record formats changed between the levels low and high.
func metadataChanged(low, high int16) bool {
	for level := high; level > low; level-- {
		if levelsWithChanges[level] {
			return true
		}
	}
	return false
}

// levelsWithChanges are the levels of metadata.version that added records or fields.
var levelsWithChanges = map[int16]bool{8: true, 11: true, 13: true, 14: true, 15: true, 17: true, 23: true, 30: true, 32: true, 33: true}

// reasonNotSupported names the first node that does not support a level, or returns "". It checks
// this node, the brokers and the controllers.
func (m *Machine) reasonNotSupported(feature string, level int16) string {
	unsupported := func(who string, r FeatureRange) string {
		switch {
		case level >= r.Min && level <= r.Max:
			return ""
		case r.Max == 0:
			return who + " does not support this feature."
		case r.Min == r.Max:
			return fmt.Sprintf("%s only supports versions %d", who, r.Min)
		}
		return fmt.Sprintf("%s only supports versions %d-%d", who, r.Min, r.Max)
	}
	local := FeatureRange{}
	if f, known := m.feature(feature); known && !f.Unserved {
		local = FeatureRange{f.Min, f.Max}
	}
	if reason := unsupported("Local controller "+strconv.Itoa(int(m.settings.NodeID)), local); reason != "" {
		return reason
	}
	for id, b := range btree.All(m.next.brokers) {
		if reason := unsupported("Broker "+strconv.Itoa(int(id)), b.Features[feature]); reason != "" {
			return reason
		}
	}
	if m.next.metadataVersion() < LevelControllerRegistration {
		return ""
	}
	for id, c := range btree.All(m.next.controllers) {
		if id == m.settings.NodeID {
			continue
		}
		if reason := unsupported("Controller "+strconv.Itoa(int(id)), c.Features[feature]); reason != "" {
			return reason
		}
	}
	for _, id := range m.voters() {
		if _, registered := btree.Get(m.next.controllers, id); !registered && id != m.settings.NodeID {
			return fmt.Sprintf("controller %d has not registered, and may not support this feature", id)
		}
	}
	return ""
}

// elrSafetyRecords makes min.insync.replicas cluster-wide, so that the ELR does not depend on which
// broker leads.
func (m *Machine) elrSafetyRecords() []logrecord.ClusterRecord {
	var records []logrecord.ClusterRecord
	if _, set := m.next.configsOf(ConfigResource{Type: BrokerResource})[configMinInSyncReplicas]; !set {
		value := m.initialMinimum()
		records = append(records, &logrecord.ConfigRecord{ResourceType: int8(BrokerResource), Name: configMinInSyncReplicas, Value: &value})
	}
	for key, configs := range btree.All(m.next.configs) {
		r := key.resource()
		if _, set := configs[configMinInSyncReplicas]; set && r.Type == BrokerResource && r.Name != "" {
			records = append(records, &logrecord.ConfigRecord{ResourceType: int8(BrokerResource), ResourceName: r.Name, Name: configMinInSyncReplicas})
		}
	}
	return records
}
