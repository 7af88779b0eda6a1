package eos

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

// startOldestSource starts Kafka 2.1 with its ZooKeeper.
func startOldestSource(t *testing.T) (address string) {
	classpath := sluicetest.InstallJava(t, "java/pom-2.1.1.xml", "java/out/2.1.1")
	start := func(class, properties string) {
		config := filepath.Join(t.TempDir(), "properties")
		if err := os.WriteFile(config, []byte(properties), 0o644); err != nil {
			t.Fatal(err)
		}
		sluicetest.StartProgram(t, sluicetest.Program{Name: class, Command: sluicetest.Java(classpath, class, config)})
	}
	zooKeeper, address := sluicetest.FreeAddress(t), sluicetest.FreeAddress(t)
	host, port, _ := net.SplitHostPort(zooKeeper)
	start("org.apache.zookeeper.server.ZooKeeperServerMain", fmt.Sprintf("clientPortAddress=%s\nclientPort=%s\ndataDir=%s\nadmin.enableServer=false\n", host, port, t.TempDir()))
	start("kafka.Kafka", fmt.Sprintf(`listeners=PLAINTEXT://%s
zookeeper.connect=%s
zookeeper.connection.timeout.ms=120000
zookeeper.session.timeout.ms=60000
log.dirs=%s
log.cleaner.dedupe.buffer.size=4000000
auto.create.topics.enable=false
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
`, address, zooKeeper, t.TempDir()))
	return address
}

// TestMirror_OldestSource covers what Kafka 2.1 lacks: topic IDs, the states in a list of groups, and a
// guarantee that its logs have record batches.
func TestMirror_OldestSource(t *testing.T) {
	source, destination := startOldestSource(t), sluicetest.Start(t).Address
	cl := open(t, source, kgo.UnknownTopicRetries(-1), kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin := kadm.NewClient(cl)
	create := func(topic string, configs map[string]*string, values ...string) {
		sluicetest.Eventually(t, mirrorPatience, func(ctx context.Context) error {
			_, err := admin.CreateTopic(ctx, 1, 1, configs, topic)
			return err
		})
		for _, value := range values {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	sluice := func(want string, args ...string) {
		sluicetest.Eventually(t, mirrorPatience, func(context.Context) error {
			if output, _ := sluicetest.Run(t, nil, append(args, "-b", destination)...); !regexp.MustCompile(want).MatchString(output) {
				return fmt.Errorf("sluice %v: no match for %s in\n%s", args, want, output)
			}
			return nil
		})
	}
	create("orders", map[string]*string{"retention.ms": new("123456789")}, "a")
	create("again", nil, "a", "b")
	create("ancient", map[string]*string{"message.format.version": new("0.10.2")}, "a")
	writer := open(t, source, kgo.TransactionalID("writer"), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		err := writer.BeginTransaction()
		if err == nil {
			err = writer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: fmt.Append(nil, commit)}).FirstErr()
		}
		if err == nil {
			err = writer.EndTransaction(t.Context(), commit)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	member := open(t, source, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	if err := member.CommitRecords(t.Context(), member.PollRecords(t.Context(), 1).Records()...); err != nil {
		t.Fatal(err)
	}

	sluice("Mirror: +old", "mirror", "create", "old", "--from", source, "--topics", ".*")
	sluice(`(?s)again +0 +running +2 .*ancient +0 +unreadable.*orders +0 +running +5`, "mirror", "describe", "old")
	sluice("paused", "mirror", "pause", "old")
	if _, err := admin.DeleteTopics(t.Context(), "again", "ancient"); err != nil {
		t.Fatal(err)
	}
	cl.PurgeTopicsFromClient("again")
	create("again", nil, "x", "y", "z")
	sluice(`(?s)diverged: again-0.*source-deleted: ancient-0`, "mirror", "resume", "old")
	sluice("deleted", "topic", "delete", "again")
	sluice("group billing has members on the source", "mirror", "stop", "old", "--max-wait", "10s")
	member.Close()
	sluice("after copying everything", "mirror", "stop", "old", "--max-wait", "50s")

	sluice(`^3:true $`, "consume", "orders", "--group", "billing", "--read-committed", "-n", "1", "-f", "%o:%v ")
	sluice(`^xyz$`, "consume", "again", "-e", "-f", "%v")
	sluice(`123456789`, "config", "get", "topic", "orders")
}
