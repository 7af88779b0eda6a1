// Package image tests the container image without a container engine: the root file system that the Dockerfile lays out, in namespaces, with the
// environments and start scripts that people bring for other Kafka images. Package containers tests it on an engine.
package image

import (
	"archive/tar"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// wantRoundTrip produces and consumes in a group inside the container.
func (c *container) wantRoundTrip(bootstrap string) {
	c.t.Helper()
	c.must("sluice", "produce", "-b", bootstrap, "roundtrip", "hello")
	if out := c.must("sluice", "consume", "-b", bootstrap, "roundtrip", "--group", "readers", "--from", "beginning", "--until-end", "--format", "%v\\n"); out != "hello\n" {
		c.t.Errorf("consumed %q", out)
	}
}

// TestImage_WithoutAnything is `docker run -p 9092:9092 sluice`.
func TestImage_WithoutAnything(t *testing.T) {
	c := run(t, newRoot(t), nil)
	sluicetest.Until(t, healthyWithin, "the health check", func() bool {
		_, code := c.exec(c.image.health...)
		if code != 0 && code != 1 {
			t.Fatalf("the health check ends with %d, which Docker reserves", code)
		}
		return code == 0
	})
	c.wantRoundTrip("localhost:9092")
	if out := c.must("sluice", "cluster", "describe"); !strings.Contains(out, "localhost:9092") {
		t.Errorf("not told localhost:9092 on loopback:\n%s", out)
	}
	data := filepath.Join(c.root, "var/lib/kafka/data")
	if owner := ownerOf(t, filepath.Join(data, "meta.properties")); owner != 1000 {
		t.Errorf("the data belongs to user %d", owner)
	}
	if out := c.must("sluice", "reset"); !strings.Contains(out, "is empty") {
		t.Error(out)
	}
	for _, command := range []string{"[[ -n $HOME || 1 ]] && echo ok", "source /dev/null; f() { local x=ok; echo $x; }; f", "sleep 0; echo ok | cat"} {
		if out := c.must("bash", "-c", command); out != "ok\n" {
			t.Errorf("bash -c %q: %s", command, out)
		}
	}
	if out := c.must("id", "-u"); out != "1000\n" {
		t.Errorf("commands run as user %s", out)
	}
	c.stop()

	again := run(t, c.root, nil)
	again.waitForLog("Kafka Server started")
	if out, code := again.exec("sluice", "topic", "list"); code != 0 {
		t.Errorf("after a restart: %s", out)
	}
	again.stop()
}

// healthyWithin is how soon a container with nothing in it must be healthy: the first health check that Docker makes is after two seconds.
const healthyWithin = 10 * time.Second

// TestImage_OneVariable sets one config, and keeps the defaults of all others.
func TestImage_OneVariable(t *testing.T) {
	c := run(t, newRoot(t), []string{"KAFKA_NUM_PARTITIONS=3"})
	c.waitForLog("Kafka Server started")
	c.wantRoundTrip("localhost:9092")
	if out := c.must("sluice", "topic", "describe", "roundtrip", "-o", "json"); strings.Count(out, `"leader"`) != 3 {
		t.Errorf("not three partitions: %s", out)
	}
	if out := c.must("sluice", "config", "get", "broker", "1", "offsets.topic.replication.factor", "group.initial.rebalance.delay.ms"); !regexp.MustCompile(`(?s)delay\.ms +0 .*replication\.factor +1 `).MatchString(out) {
		t.Errorf("other defaults are lost:\n%s", out)
	}
	c.stop()
}

// TestImage_Compose has the variables of Apache Kafka's own example of a single node in Docker Compose.
func TestImage_Compose(t *testing.T) {
	c := run(t, newRoot(t), []string{
		"KAFKA_NODE_ID=1", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
		"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092", "KAFKA_PROCESS_ROLES=broker,controller",
		"KAFKA_CONTROLLER_QUORUM_VOTERS=1@broker:29093", "KAFKA_LISTENERS=CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092",
		"KAFKA_INTER_BROKER_LISTENER_NAME=PLAINTEXT", "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER", "CLUSTER_ID=4L6g3nShT-eMCtK--X86sw",
		"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1", "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0", "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1",
		"KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1", "KAFKA_LOG_DIRS=/tmp/kraft-combined-logs", "KAFKA_HEAP_OPTS=-Xmx1g",
	})
	c.waitForLog("Kafka Server started")
	c.wantRoundTrip("localhost:9092")
	out := c.must("sluice", "cluster", "describe")
	if !strings.Contains(out, "4L6g3nShT-eMCtK--X86sw") || !strings.Contains(out, "localhost:9092") {
		t.Errorf("not the cluster id and address of the environment:\n%s", out)
	}
	if _, err := os.Stat(filepath.Join(c.root, "tmp/kraft-combined-logs/meta.properties")); err != nil {
		t.Error(err)
	}
	c.stop()
}

// TestImage_ConfigMount has a server.properties where the image looks for one, and a variable that wins over it.
func TestImage_ConfigMount(t *testing.T) {
	root := newRoot(t)
	properties := `process.roles=broker,controller
node.id=7
controller.quorum.voters=7@localhost:9093
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://:9095,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://localhost:9095
log.dirs=/var/lib/kafka/data
num.partitions=5
offsets.topic.replication.factor=1
`
	if err := os.WriteFile(filepath.Join(root, "mnt/shared/config/server.properties"), []byte(properties), 0o644); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second start finds the directory formatted
		c := run(t, root, []string{"KAFKA_NUM_PARTITIONS=2", "CLUSTER_ID=4L6g3nShT-eMCtK--X86sw"})
		c.waitForLog(`\[KafkaRaftServer nodeId=7\] Kafka Server started`)
		c.must("sluice", "produce", "-b", "localhost:9095", "mounted", "hello")
		if out := c.must("sluice", "topic", "describe", "-b", "localhost:9095", "mounted", "-o", "json"); strings.Count(out, `"leader"`) != 2 {
			t.Errorf("not the partitions of the variable: %s", out)
		}
		if out, code := c.exec("sluice", "reset"); code != 1 || !strings.Contains(out, "dev profile") {
			t.Errorf("reset with a properties file: %d, %s", code, out)
		}
		c.stop()
	}
}

// maxPullBytes limits the compressed size of the image.
const maxPullBytes = 30 << 20

// TestImage_Size packs the root file system as a layer.
func TestImage_Size(t *testing.T) {
	root := newRoot(t)
	var packed, unpacked countingWriter
	zipped := gzip.NewWriter(&packed)
	archive := tar.NewWriter(io.MultiWriter(zipped, &unpacked))
	if err := archive.AddFS(os.DirFS(root)); err != nil {
		t.Fatal(err)
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	if err := zipped.Close(); err != nil {
		t.Fatal(err)
	}
	t.Logf("pull size %.1f MiB (%.1f MiB unpacked)", float64(packed)/(1<<20), float64(unpacked)/(1<<20))
	if packed > maxPullBytes {
		t.Errorf("the pull size is %d bytes, over the limit of %d", packed, maxPullBytes)
	}
}

type countingWriter int64

func (w *countingWriter) Write(p []byte) (int, error) {
	*w += countingWriter(len(p))
	return len(p), nil
}
