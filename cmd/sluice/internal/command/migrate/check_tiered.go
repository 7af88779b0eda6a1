package migrate

import (
	"os"
	"slices"
	"strings"

	"sluice/broker/config"
)

const (
	tieredTopicKey  = "remote.storage.enable"
	tieredSystemKey = "remote.log.storage.system.enable"
)

// checkTiered finds the brokers on which Sluice would lack the store that Kafka has.
func (r *report) checkTiered(inv inventory) {
	level, advice := warning, "tier no topic during the migration"
	if slices.ContainsFunc(inv.topics, func(t topic) bool { return isTrue(t.overrides[tieredTopicKey]) }) {
		level, advice = blocker, "copy the tiered topics to local ones, or disable tiering and lose the remote records"
	}
	for _, n := range inv.nodes {
		loaded, _, err := config.Load(config.Sources{File: n.configs, Environ: os.Environ()})
		if err != nil || !loaded.IsBroker || loaded.TieredStorageProblem() == "" {
			continue // checkNode reports the error
		}
		switch {
		case !n.hidesStore():
			r.add(level, n.name, tieredSystemKey, "Sluice would have no tiered storage ("+loaded.TieredStorageProblem()+"): "+advice)
		case slices.ContainsFunc(inv.nodes, func(file node) bool { return file.id == n.id && !file.hidesStore() }):
			r.settle(n.name, tieredSystemKey)
		default:
			r.add(level, n.name, tieredSystemKey, "not checked: Kafka hides the plugin's settings, so pass the broker's properties file with --config")
		}
	}
}

// hidesStore reports whether the node has settings of Aiven's plugin whose values Kafka withholds.
func (n node) hidesStore() bool {
	return slices.ContainsFunc(n.hidden, func(key string) bool { return strings.HasSuffix(key, "storage.backend.class") })
}

// settle keeps later checks from reporting a resource's subject.
func (r *report) settle(resource, subject string) { r.seen[[2]string{resource, subject}] = true }
