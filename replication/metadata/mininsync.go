package metadata

// min.insync.replicas as the controller sees it.
//
// The eligible leader replicas are sound only if the leader needs at least as many replicas in sync as
// the controller assumes. So the controller applies the safe default of package isr only to a partition
// whose brokers have all registered that they apply it. And a leader counts unregistered brokers as
// long as the controller keeps a replica eligible.

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/protocol/ext/owntopic"
	"sluice/replication/internal/btree"
	"sluice/replication/isr"
)

// sourceDefault is TopicConfig.Source for a value that nobody has set.
const sourceDefault = 5

// Unregistered returns a partition's replicas on former brokers. One without a directory belongs to a
// voter that has yet to start.
func (s *state) Unregistered(p *Partition) (former []BrokerID) {
	for i, id := range p.Replicas {
		if !s.isRegistered(id) && p.Directories[i] != DirectoryUnassigned {
			former = append(former, id)
		}
	}
	return former
}

func (s *state) isRegistered(id BrokerID) bool {
	_, found := s.broker(id)
	return found
}

// Gone returns the replicas that a leader does not count for an unset minimum.
func (i *Image) Gone(p *Partition) []BrokerID {
	// A controller of Kafka or of release 0.10 counts every replica. It would elect an eligible one,
	// which lacks what the leader has committed alone. An unregistered one is not eligible when it returns.
	if slices.ContainsFunc(p.ELR, i.isRegistered) {
		return nil
	}
	return i.Unregistered(p)
}

// Minimum returns how many replicas a leader needs in sync. configured may be isr.Unset.
func (i *Image) Minimum(p *Partition, configured int) int {
	return isr.Minimum(configured, p.Replicas, p.Adding, p.Removing, i.Gone(p))
}

// DefaultMinimum returns the highest unset minimum among a topic's partitions.
func (i *Image) DefaultMinimum(t *Topic) (highest int) {
	for index := range t.Partitions {
		highest = max(highest, i.Minimum(&t.Partitions[index], isr.Unset))
	}
	return highest
}

// configuredMinimum returns a partition's min.insync.replicas, or isr.Unset.
func (m *Machine) configuredMinimum(topic string, replicas []BrokerID) int {
	value, _ := m.topicConfig(topic, configMinInSyncReplicas)
	configured, err := strconv.Atoi(value)
	if err != nil {
		configured = int(m.settings.MinInSyncReplicas)
	}
	if configured != 1 {
		return configured
	}
	_, ofTopic := m.next.configsOf(ConfigResource{TopicResource, topic})[configMinInSyncReplicas]
	_, ofNode := m.nodeConfigs()[configMinInSyncReplicas]
	stored, ofCluster := m.clusterConfigs()[configMinInSyncReplicas]
	commitsAlone := func(id BrokerID) bool {
		b, registered := m.next.broker(id)
		if !registered {
			return false // it cannot lead
		}
		_, safe := b.Features[isr.MinimumFeature]
		return !safe
	}
	if ofTopic || ofNode || ofCluster && stored != isr.StoredDefault || slices.ContainsFunc(replicas, commitsAlone) {
		return configured
	}
	return isr.Unset
}

// showDefaultMinimum corrects the configs of a topic that is about to be created on those replicas.
func (m *Machine) showDefaultMinimum(configs []TopicConfig, topic string, own map[string]string, replicas []BrokerID) {
	_, overridden := own[configMinInSyncReplicas]
	i := slices.IndexFunc(configs, func(c TopicConfig) bool { return c.Name == configMinInSyncReplicas })
	_, minimum := isr.Defaults(len(replicas))
	if i >= 0 && !overridden && minimum > 1 && !m.settings.MinInSyncReplicasSet && m.configuredMinimum(topic, replicas) == isr.Unset {
		configs[i].Value, configs[i].Source = new(strconv.Itoa(minimum)), sourceDefault
	}
}

// initialMinimum returns the cluster-wide value that the eligible leader replicas need (KIP-966).
func (m *Machine) initialMinimum() string {
	// A broker applies its own 1, and a stored choice would outrank a later change of its file.
	if m.settings.MinInSyncReplicas == 1 && m.settings.MinInSyncReplicasSet && !m.settings.Combined {
		return isr.StoredChoice
	}
	return strconv.Itoa(int(m.settings.MinInSyncReplicas))
}

// storedMinimum returns the edit that stores an operator's change of min.insync.replicas.
func (m *Machine) storedMinimum(r ConfigResource, e configEdit) (configEdit, *Error) {
	ofCluster := r == ConfigResource{Type: BrokerResource}
	switch {
	case r.Type == BrokerResource && !ofCluster && m.next.elrEnabled():
		return e, reject(kerr.InvalidConfig, "Broker-level min.insync.replicas cannot be altered while ELR is enabled.")
	case ofCluster && e.value == nil && m.next.elrEnabled():
		// Kafka always refuses. Here no number stands for the default, so nothing else could restore it.
		if m.settings.MinInSyncReplicasSet || btree.Len(m.next.brokers) < isr.SafeReplicas {
			return e, reject(kerr.InvalidConfig, "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.")
		}
		e.value = new(isr.StoredDefault)
	case e.value == nil:
	case ofCluster && strings.TrimSpace(*e.value) == isr.StoredDefault,
		r.Type == TopicResource && owntopic.Is(r.Name) && isr.IsStoredDefault(strings.TrimSpace(*e.value)):
		e.value = new(isr.ChoicePrefix + strings.TrimSpace(*e.value))
	}
	return e, nil
}
