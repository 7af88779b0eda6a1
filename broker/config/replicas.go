package config

// Unless somebody has set them, default.replication.factor and min.insync.replicas follow the size of
// the cluster and of the partition. Package isr has the rules.

import (
	"cmp"
	"slices"
	"strconv"

	"sluice/replication/isr"
)

const (
	minISRKey          = "min.insync.replicas"
	defaultReplicasKey = "default.replication.factor"
)

// IsChosen reports whether the operator has given a static config, rather than a default or the profile.
func (b *Broker) IsChosen(key string) bool {
	_, set := b.layers.static[key]
	return set && !b.FromProfile(key)
}

// ChosenReplicas returns default.replication.factor, or 0 if nobody has set it.
func (b *Broker) ChosenReplicas() int16 {
	if !b.DefaultReplicationFactorSet {
		return 0
	}
	return cmp.Or(b.DefaultReplicationFactor, -1) // a 0 that is set stays invalid
}

// CommitsAlone reports whether the operator has started the node with min.insync.replicas=1.
func (b *Broker) CommitsAlone() bool {
	static, why := brokerTable.byName[minISRKey].parse(b.layers.static[minISRKey])
	return why == nil && static.number == 1
}

// minISRIsUnset reports whether the brokers' min.insync.replicas is a 1 that nobody has chosen.
func (b *Broker) minISRIsUnset() bool {
	_, own := b.layers.own[minISRKey]
	return b.MinInsyncReplicas == 1 && !own && !b.layers.clusterChoseMinISR && !b.CommitsAlone()
}

// topicMinISR returns a topic's min.insync.replicas, or isr.Unset.
func (b *Broker) topicMinISR(v values, overrides map[string]string) int {
	if _, own := overrides[minISRKey]; !own && b.minISRIsUnset() {
		return isr.Unset
	}
	return v.int(minISRKey)
}

// ShowTopicDefaults corrects the result of DescribeTopic for a topic with that many replicas.
func (b *Broker) ShowTopicDefaults(entries []Entry, replicas int) []Entry {
	if replicas >= isr.SafeReplicas && b.minISRIsUnset() {
		showDefault(entries, minISRKey, isr.SafeMinimum)
	}
	return entries
}

// ShowBrokerDefaults corrects the result of DescribeBroker for a cluster in which a new topic gets that
// many replicas if no factor is set.
func (b *Broker) ShowBrokerDefaults(entries []Entry, replicas int) []Entry {
	if b.DefaultReplicationFactorSet {
		replicas = int(b.DefaultReplicationFactor)
	} else {
		showDefault(entries, defaultReplicasKey, replicas)
	}
	// An export leaves out a value that equals the default, and would lose a 1 that somebody has set.
	if i := slices.IndexFunc(entries, isMinISR); i >= 0 && replicas >= isr.SafeReplicas && b.layers.clusterChoseMinISR {
		entries[i].Synonyms = slices.DeleteFunc(entries[i].Synonyms, func(s SynonymEntry) bool { return s.Source == SourceDefault })
	}
	return b.ShowTopicDefaults(entries, replicas)
}

// HideUnsetMinISR corrects the result of DescribeClusterDefault for a cluster of that many brokers. A
// tool that wants min.insync.replicas=1 would take the stored default for it, and never set it.
func (b *Broker) HideUnsetMinISR(entries []Entry, brokers int) []Entry {
	if brokers < isr.SafeReplicas || !b.minISRIsUnset() {
		return entries
	}
	return slices.DeleteFunc(entries, isMinISR)
}

func isMinISR(e Entry) bool { return e.Name == minISRKey }

// showDefault replaces the entry of a key by a default, unless it is a topic's own.
func showDefault(entries []Entry, key string, value int) {
	for i := range entries {
		if e := &entries[i]; e.Name == key && e.Source != SourceTopic {
			e.Value, e.Source = new(strconv.Itoa(value)), SourceDefault
			e.Synonyms = []SynonymEntry{{key, e.Value, SourceDefault}}
		}
	}
}
