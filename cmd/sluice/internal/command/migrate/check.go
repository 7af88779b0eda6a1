package migrate

import (
	"fmt"
	"slices"
	"strings"

	"sluice/broker/config"
	"sluice/broker/node/feature"
	"sluice/replication/metadata"
)

// oldestTestedLevel is the metadata.version of Kafka 3.9.
const oldestTestedLevel = 21

func check(inv inventory) (*report, error) {
	defaults, _, err := config.Load(config.Sources{Profile: config.DevProfile()})
	if err != nil {
		return nil, err
	}
	r := &report{Findings: []finding{}, seen: map[[2]string]bool{}}
	r.checkFeatures(inv.features)
	r.checkQuorum(inv)
	r.checkTiered(inv)
	for _, n := range inv.nodes {
		r.checkNode(n)
	}
	for _, t := range inv.topics {
		r.checkTopic(t, defaults)
	}
	for _, what := range inv.withheld {
		r.add(blocker, "cluster", what, "the cluster refuses to show this, as a managed service does: its nodes cannot be checked")
	}
	r.Ways = []string{}
	if r.Blockers == 0 {
		r.Ways = append(r.Ways, "replace")
	}
	if !inv.tooOldToMirror {
		r.Ways = append(r.Ways, "mirror")
	}
	return r, nil
}

func (r *report) checkFeatures(levels map[string]int16) {
	if levels[metadata.FeatureMetadataVersion] == 0 {
		r.add(blocker, "cluster", metadata.FeatureMetadataVersion, "the cluster does not use KRaft: mirror it, or migrate it from ZooKeeper with Kafka 3.9 first")
	}
	for name, level := range levels {
		if err := metadata.CheckFeatureLevel(feature.Served(), name, level); err != nil {
			r.add(blocker, "cluster", name, err.Error())
		}
	}
	if levels[metadata.FeatureMetadataVersion] < oldestTestedLevel {
		r.add(warning, "cluster", metadata.FeatureMetadataVersion, "older than 3.9-IV0: upgrade every node to Kafka 3.9 or later first")
	}
}

func (r *report) checkQuorum(inv inventory) {
	if n := len(inv.voters); n == 1 || n == 2 {
		r.add(warning, "cluster", "quorum", "with fewer than three voters, there is no active controller while one restarts")
	}
	for _, voter := range inv.lagging {
		r.add(blocker, fmt.Sprint("controller ", voter.ReplicaID), "quorum", "the voter is down or behind: restore it before stopping another")
	}
	for _, voter := range inv.voters {
		id := fmt.Sprint(voter)
		if !slices.ContainsFunc(inv.nodes, func(n node) bool { return n.id == id }) {
			r.add(warning, "controller "+id, "configs", "not checked: pass the node's properties file with --config")
		}
	}
}

func (r *report) checkTopic(t topic, defaults *config.Broker) {
	name := "topic " + t.Topic
	for key, value := range t.overrides {
		if key == tieredTopicKey && isTrue(value) {
			r.add(warning, name, key, "not checked: the objects in the bucket; read the oldest records through the first replaced broker")
		} else if err := defaults.Validator().ValidateTopicConfigs(map[string]string{key: value}); err != nil {
			r.add(warning, name, key, "change or delete this override: "+err.Error())
		} else if reason := config.IgnoredTopicConfig(key); reason != "" {
			r.add(ignored, name, key, "has no effect: "+reason)
		}
	}
	for _, p := range t.Partitions {
		if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
			r.add(blocker, name, "ISR", "partitions are offline or under-replicated: restore every replica before stopping a node")
		}
		if len(p.Replicas) <= max(t.minISR, 1) {
			r.add(warning, name, "replication factor", "not above min.insync.replicas, so writes fail while a replica restarts: add replicas with `sluice cluster reassign start --replicas`")
		}
	}
}

func isTrue(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }
