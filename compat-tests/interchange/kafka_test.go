package interchange

import (
	"path/filepath"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// kafka is one Apache Kafka process, broker and controller, with a directory that outlives it.
type kafka struct {
	address    string // of the broker's listener, HOST:PORT
	properties string // path of its server.properties
	node       *sluicetest.Kafka
}

// newKafka formats a directory for Apache Kafka. extra are more lines of its server.properties.
func newKafka(t *testing.T, extra string) *kafka {
	t.Helper()
	node := sluicetest.NewKafka(t, "../reference/kafka", "offsets.topic.num.partitions=4", "transaction.state.log.num.partitions=4", extra)
	return &kafka{address: node.Address, properties: node.Config, node: node}
}

// dataDir is its log directory.
func (k *kafka) dataDir() string { return filepath.Join(filepath.Dir(k.properties), "data") }

// start starts the process and waits until it accepts connections.
func (k *kafka) start() {
	k.node.Address = k.address // A test may have replaced the listeners.
	k.node.Launch()
	k.node.WaitReady()
}

// stop ends the process with SIGTERM, which closes its logs, and waits until it is gone.
func (k *kafka) stop() { k.node.Stop() }
