package operations

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// TestJoinKafka adds an empty Sluice broker and an empty Sluice controller to one Kafka node with
// default feature levels. The Sluice controller then takes over, and Kafka replays its records.
func TestJoinKafka(t *testing.T) {
	forEachRelease(t, func(t *testing.T, _ string) {
		nodes := newMachines(t, 3)
		kafka, broker, controller := nodes[0], nodes[1], nodes[2]
		const quorum = "controller.quorum.bootstrap.servers=kafka1:9093,kafka3:9093\n"
		const brokerOnly = quorum + "process.roles=broker\nlisteners=PLAINTEXT://$HOST:9092"
		kafka.configure(quorum + "process.roles=broker,controller\nlisteners=PLAINTEXT://$HOST:9092,CONTROLLER://$HOST:9093\n" +
			"num.io.threads=2\nsasl.enabled.mechanisms=GSSAPI,DIGEST-MD5\nvendor.option=1")
		broker.configure(brokerOnly)
		controller.configure(quorum + "process.roles=controller\nlisteners=CONTROLLER://$HOST:9093")
		kafka.formatWithKafka("--standalone")
		kafka.systemctl("start kafka")
		awaitInSync(nodes[:1])
		kafka.wantOutput("! sluice migrate check", `(?s)DIGEST-MD5.*ignored +num.io.threads.*ignored +vendor.option.*blockers: 1,`)
		for _, m := range []*machine{controller, broker} {
			m.shell("sluice format --config " + configFile + " --cluster-id $CLUSTER_ID --no-initial-controllers")
			m.systemctl("start sluice")
		}
		awaitInSync(nodes[:2])
		wantForwardableVersions(t, broker, kafka)
		exercise := func(topic string) {
			t.Helper()
			broker.wantOutput("topic="+topic+`
sluice topic create $topic --partitions 2 --replication-factor 1 --set retention.ms=86400000
seq 100 | sluice produce $topic
sluice cluster reassign start $topic --replicas 2
sluice cluster reassign wait
sluice consume $topic --until-end | wc -l`, `\n100\n$`)
		}
		exercise("under-kafka")

		controller.shell("sluice cluster quorum add 3@kafka3:9093 --bootstrap-controller kafka1:9093")
		controller.shell("sluice cluster quorum remove 1 --bootstrap-controller kafka3:9093")
		kafka.systemctl("stop kafka")
		kafka.configure(brokerOnly)
		kafka.systemctl("start kafka")
		awaitInSync(nodes[:2])
		controller.wantOutput("sluice cluster quorum describe --bootstrap-controller kafka1:9093,kafka3:9093", "^leader 3 ")
		exercise("under-sluice")
	})
}

// TestJoinRefused starts a broker in a cluster at Kafka's next, unreleased metadata.version.
func TestJoinRefused(t *testing.T) {
	t.Setenv("KAFKA_REF_OPTS", smallJVM)
	nodes := newMachines(t, 2)
	kafka, broker := nodes[0], nodes[1]
	const quorum = "controller.quorum.voters=1@kafka1:9093\n"
	kafka.configure(quorum + "process.roles=controller\nlisteners=CONTROLLER://$HOST:9093\nunstable.feature.versions.enable=true")
	kafka.formatWithKafka()
	kafka.systemctl("start kafka")
	broker.configure(quorum + "process.roles=broker\nlisteners=PLAINTEXT://$HOST:9092")
	broker.shell("sluice format --cluster-id $CLUSTER_ID --config " + configFile)
	broker.wantOutput("! timeout 90 sluice serve --admin off --config "+configFile, `metadata.version.*supports at most.*features downgrade`)
}

// wantForwardableVersions checks that a broker offers no version that it could not forward.
func wantForwardableVersions(t *testing.T, broker, controller *machine) {
	t.Helper()
	newest := func(address string, key kmsg.Key) int16 {
		for _, api := range sluicetest.Ask[*kmsg.ApiVersionsResponse](sluicetest.Dial(t, address), kmsg.NewPtrApiVersionsRequest(), 0).ApiKeys {
			if api.ApiKey == key.Int16() {
				return api.MaxVersion
			}
		}
		return -1
	}
	for _, key := range []kmsg.Key{kmsg.CreateTopics, kmsg.AlterPartitionAssignments, kmsg.UpdateFeatures, kmsg.AddRaftVoter, kmsg.UnregisterController} {
		if got, want := newest(broker.Broker(), key), newest(controller.Controller(), key); got != want {
			t.Errorf("%s: the broker offers version %d, the controller %d", key.Name(), got, want)
		}
	}
}
