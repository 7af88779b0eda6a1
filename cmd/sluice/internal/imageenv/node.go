package imageenv

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice/broker/config"
)

// zooKeeperAuthorizers are Kafka's predecessors of StandardAuthorizer, which takes the same configs.
var zooKeeperAuthorizers = []string{"kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"}

// configureNode sets the node's id and roles. A ZooKeeper broker becomes its own controller.
func (t *translation) configureNode() error {
	if roles := t.get("process.roles"); roles == "" || roles == "combined" {
		t.configs["process.roles"] = "broker,controller"
	}
	t.setDefault("node.id", "1")
	t.ZooKeeper = t.get("zookeeper.connect") != ""
	maps.DeleteFunc(t.configs, func(key, _ string) bool { return strings.HasPrefix(key, "zookeeper.") })
	if !t.ZooKeeper || t.hasQuorum() {
		return nil
	}
	t.setDefault("sluice.dynamic.advertised.listeners", "true")
	t.warnf("ZooKeeper is not used: this node runs alone, as a cluster of one broker. To form a cluster, start every node with an empty volume and " +
		"KAFKA_CONTROLLER_QUORUM_VOTERS=1@HOST1:29093,2@HOST2:29093,3@HOST3:29093 (broker ids and host names). " +
		"Where they are set, add CONTROLLER://:29093 to KAFKA_LISTENERS and CONTROLLER:PLAINTEXT to KAFKA_LISTENER_SECURITY_PROTOCOL_MAP")
	if class := t.get("authorizer.class.name"); slices.Contains(zooKeeperAuthorizers, class) {
		t.configs["authorizer.class.name"] = config.StandardAuthorizer
		t.warnf("StandardAuthorizer replaces %s: ACLs stored in ZooKeeper do not apply", class)
	}
	for _, key := range []string{"default.replication.factor", "offsets.topic.replication.factor", "transaction.state.log.replication.factor"} {
		if replicas, _ := strconv.Atoi(t.get(key)); replicas > 1 { // the broker reports a malformed value
			t.warnf("%s=%d needs a cluster: this node cannot create such topics alone", key, replicas)
		}
	}
	return nil
}

func (t *translation) hasQuorum() bool {
	return t.get("controller.quorum.voters") != "" || t.get("controller.quorum.bootstrap.servers") != ""
}

func (t *translation) hasRole(role string) bool {
	return slices.Contains(t.list("process.roles"), role)
}
