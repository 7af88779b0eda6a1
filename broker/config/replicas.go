package config

// Unless somebody has set them, the replication factors and minimums follow isr.Defaults.

import (
	"cmp"
	"slices"
	"strconv"

	"sluice/protocol/ext/owntopic"
	"sluice/replication/isr"
)

const (
	minISRKey          = "min.insync.replicas"
	defaultReplicasKey = "default.replication.factor"
)

// internalPrefixes has the prefixes of the configs replication.factor and min.isr, by internal topic.
var internalPrefixes = map[string]string{
	owntopic.Offsets: "offsets.topic.", owntopic.Transactions: "transaction.state.log.", owntopic.ShareState: "share.coordinator.state.topic.",
}

// Chosen has what the operator has set for an internal topic, and otherwise 0.
type Chosen struct{ Factor, Minimum int }

// ChosenFor returns the settings of an internal topic. One without its own has those of the offsets topic.
func (b *Broker) ChosenFor(topic string) Chosen {
	number := func(suffix string) int {
		key := cmp.Or(internalPrefixes[topic], internalPrefixes[owntopic.Offsets]) + suffix
		if row := brokerTable.byName[key]; row != nil && b.IsChosen(key) {
			value, _ := row.parse(b.layers.static[key]) // Load has checked it
			return int(value.number)
		}
		return 0
	}
	c := Chosen{number("replication.factor"), number("min.isr")}
	if remote := b.Remote(); topic == owntopic.Catalog && remote != nil {
		c = Chosen{cmp.Or(int(remote.MetadataReplicationFactor), c.Factor), int(remote.MetadataMinISR)}
	}
	return c
}

// Among completes the settings for a cluster of that many brokers.
func (c Chosen) Among(brokers int) (factor, minimum int) {
	factor, minimum = isr.Defaults(cmp.Or(c.Factor, brokers))
	return cmp.Or(c.Factor, factor), cmp.Or(c.Minimum, minimum)
}

// ExpectedBrokers guesses how many brokers a new cluster will have, up to isr.SafeReplicas. Nothing says
// so, and it goes by the controllers and the default replicas of the offsets topic.
func (b *Broker) ExpectedBrokers() int {
	expected := len(b.ControllerQuorumVoters)
	if !b.KnowsItsPeers() {
		expected = max(expected, len(b.ControllerQuorumBootstrapServers), int(b.OffsetsTopicReplicationFactor))
	}
	return min(expected, isr.SafeReplicas)
}

// KnowsItsPeers reports whether the node is a controller that has all its fellow voters from the start.
func (b *Broker) KnowsItsPeers() bool {
	return b.IsController && len(b.ControllerQuorumBootstrapServers) <= 1
}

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

// ShowTopicDefaults corrects the result of DescribeTopic for a topic in which isr.Unset means minimum.
func (b *Broker) ShowTopicDefaults(entries []Entry, minimum int) []Entry {
	if minimum > 1 && b.minISRIsUnset() {
		showDefault(entries, minISRKey, minimum)
	}
	return entries
}

// ShowBrokerDefaults corrects the result of DescribeBroker for a cluster of that many brokers, in which
// a new topic gets that many replicas if no factor is set.
func (b *Broker) ShowBrokerDefaults(entries []Entry, brokers, replicas int) []Entry {
	for name, prefix := range internalPrefixes {
		factor, minimum := b.ChosenFor(name).Among(brokers)
		for key, value := range map[string]int{prefix + "replication.factor": factor, prefix + "min.isr": minimum} {
			if !b.IsChosen(key) {
				showDefault(entries, key, value)
			}
		}
	}
	if b.DefaultReplicationFactorSet {
		replicas = int(b.DefaultReplicationFactor)
	} else {
		showDefault(entries, defaultReplicasKey, replicas)
	}
	_, minimum := isr.Defaults(replicas)
	// An export leaves out a value that equals the default, and would lose a 1 that somebody has set.
	if i := slices.IndexFunc(entries, isMinISR); i >= 0 && minimum > 1 && b.layers.clusterChoseMinISR {
		entries[i].Synonyms = slices.DeleteFunc(entries[i].Synonyms, func(s SynonymEntry) bool { return s.Source == SourceDefault })
	}
	return b.ShowTopicDefaults(entries, minimum)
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
