package imageenv

import (
	"slices"
	"strconv"
	"strings"

	"sluice/addon/doctor/health"
	"sluice/broker/config"
	"sluice/protocol/kafkaversion"
)

// singleBrokerConfigs are the dev profile's settings without which groups and transactions on a
// single broker hang or wait.
var singleBrokerConfigs = []string{
	"offsets.topic.replication.factor", "transaction.state.log.replication.factor", "transaction.state.log.min.isr",
	"share.coordinator.state.topic.replication.factor", "share.coordinator.state.topic.min.isr", "group.initial.rebalance.delay.ms",
}

// configureNode sets the node's id and roles. A ZooKeeper broker becomes its own controller.
func (t *translation) configureNode() error {
	if roles := t.get("process.roles"); roles == "" || roles == "combined" {
		t.configs["process.roles"] = "broker,controller"
	}
	t.setDefault("node.id", "1")
	t.ZooKeeper = t.get("zookeeper.connect") != ""
	t.dropZooKeeperConfigs()
	if t.ZooKeeper {
		t.setDefault(config.LenientKey, "true") // the broker says what that changes
	}
	if !t.ZooKeeper || t.hasQuorum() {
		return nil
	}
	t.setDefault("sluice.dynamic.advertised.listeners", "true")
	t.warnf("ZooKeeper is not used: this node runs alone, as a cluster of one broker. To form a cluster, %s", health.ZooKeeperJoin)
	if class := t.get("authorizer.class.name"); kafkaversion.IsRemovedAuthorizer(class) {
		t.configs["authorizer.class.name"] = config.StandardAuthorizer
		t.warnf("StandardAuthorizer replaces %s: ACLs stored in ZooKeeper do not apply", class)
	}
	if t.ConfigFile != "" { // a file turns the dev profile off
		for _, key := range singleBrokerConfigs {
			t.setDefault(key, config.DevProfile()[key])
		}
	}
	t.setDefault(health.ZooKeeperBrokersConfig, strconv.Itoa(t.expectedBrokers()))
	return nil
}

// dropZooKeeperConfigs names them in one warning, in place of the broker's warning for each.
func (t *translation) dropZooKeeperConfigs() {
	var dropped []string
	for _, source := range []map[string]string{t.configs, t.file} {
		for key := range source {
			if strings.HasPrefix(key, "zookeeper.") {
				dropped = append(dropped, key)
				delete(source, key)
			}
		}
	}
	slices.Sort(dropped)
	dropped = slices.Compact(dropped)
	// configureNode says more about zookeeper.connect on a node that runs alone.
	if len(dropped) > 1 || len(dropped) == 1 && (!t.ZooKeeper || t.hasQuorum()) {
		t.warnf("no effect: %s: the controllers store the metadata in place of ZooKeeper", strings.Join(dropped, ", "))
	}
}

// expectedBrokers returns how many brokers the settings need for groups and new topics, and warns
// of each replication factor above one.
func (t *translation) expectedBrokers() int {
	brokers := 1
	if strings.EqualFold(t.get("sluice.cap.replication.factor"), "true") {
		return brokers
	}
	const transactions = "transaction.state.log.replication.factor"
	for _, key := range []string{"default.replication.factor", "offsets.topic.replication.factor", transactions} {
		replicas, _ := strconv.Atoi(t.get(key)) // the broker reports a malformed value
		if replicas > 1 {
			t.warnf("%s=%d needs a cluster: this node cannot create such topics alone", key, replicas)
		}
		if key != transactions { // single brokers that use no transactions often have Kafka's default
			brokers = max(brokers, replicas)
		}
	}
	return brokers
}

func (t *translation) hasQuorum() bool {
	return t.get("controller.quorum.voters") != "" || t.get("controller.quorum.bootstrap.servers") != ""
}

func (t *translation) hasRole(role string) bool {
	return slices.Contains(t.list("process.roles"), role)
}
