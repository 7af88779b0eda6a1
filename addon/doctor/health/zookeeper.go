package health

import "fmt"

// What the log, the health check and `sluice doctor` say about a node whose settings were written for a
// ZooKeeper cluster. Such a node runs alone.

// ZooKeeperBrokersConfig is the config in which the image records how many brokers the settings expect.
const ZooKeeperBrokersConfig = "sluice.zookeeper.brokers"

// ZooKeeperJoin is the change that makes several such nodes one cluster.
const ZooKeeperJoin = "start every node with an empty volume and " +
	"KAFKA_CONTROLLER_QUORUM_VOTERS=1@HOST1:29093,2@HOST2:29093,3@HOST3:29093 (broker ids and host names); " +
	"where they are set, add CONTROLLER://:29093 to KAFKA_LISTENERS and CONTROLLER:PLAINTEXT to KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"

// ZooKeeperJoinOrCap is Join for settings that may also be meant for a single broker.
const ZooKeeperJoinOrCap = ZooKeeperJoin + "; for a single broker, set KAFKA_SLUICE_CAP_REPLICATION_FACTOR=true instead"

// ZooKeeperAlone describes a node whose settings expect this many brokers.
func ZooKeeperAlone(brokers int) string {
	return fmt.Sprintf("the replication factors need %d brokers, but ZooKeeper is not used, so each node is a cluster of its own", brokers)
}
