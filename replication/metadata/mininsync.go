package metadata

// min.insync.replicas as the controller sees it.
//
// The eligible leader replicas are sound only if the leader needs at least as many replicas in sync as
// the controller assumes. So the controller applies the safe default of package isr only to a partition
// whose brokers have all registered that they apply it.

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

func (m *Machine) minInSyncReplicas(topic string) int32 {
	if value, set := m.topicConfig(topic, configMinInSyncReplicas); set {
		if n, err := strconv.ParseInt(value, 10, 32); err == nil {
			return int32(n)
		}
	}
	return m.settings.MinInSyncReplicas
}

// configuredMinimum returns a partition's min.insync.replicas, or isr.Unset.
func (m *Machine) configuredMinimum(topic string, replicas []BrokerID) int {
	configured := int(m.minInSyncReplicas(topic))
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
	if i >= 0 && !overridden && len(replicas) >= isr.SafeReplicas && m.configuredMinimum(topic, replicas) == isr.Unset {
		configs[i].Value, configs[i].Source = new(strconv.Itoa(isr.SafeMinimum)), sourceDefault
	}
}

// initialMinimum returns the cluster-wide value that the eligible leader replicas need (KIP-966).
func (m *Machine) initialMinimum() string {
	if m.settings.MinInSyncReplicas == 1 && m.settings.MinInSyncReplicasSet {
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
	// The brokers raise the 1 with which they have created an internal topic, once it has more replicas.
	case (ofCluster || r.Type == TopicResource && owntopic.Is(r.Name)) && e.value != nil && strings.TrimSpace(*e.value) == isr.StoredDefault:
		e.value = new(isr.StoredChoice)
	}
	return e, nil
}
