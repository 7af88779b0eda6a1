package operations

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sluice/compat-tests/sluicetest"
)

const (
	plainLogin = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret" user_admin="secret";`
	scramLogin = "org.apache.kafka.common.security.scram.ScramLoginModule required"
	smallJVM   = "-Xms128m -Xmx384m -XX:TieredStopAtLevel=1"

	// smallNode saves memory and files, and tolerates JVM pauses on a small machine.
	smallNode = `node.id=$ID
controller.listener.names=CONTROLLER
log.dirs=` + dataDir + `
log.cleaner.dedupe.buffer.size=4000000
offsets.topic.num.partitions=3
transaction.state.log.num.partitions=3
share.coordinator.state.topic.num.partitions=3
group.initial.rebalance.delay.ms=0
controller.quorum.fetch.timeout.ms=6000
initial.broker.registration.timeout.ms=240000
`
	securedNode = `process.roles=broker,controller
controller.quorum.voters=1@kafka1:9093,2@kafka2:9093,3@kafka3:9093
listeners=CLIENT://$HOST:9092,CONTROLLER://$HOST:9093
listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
inter.broker.listener.name=CLIENT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.mechanism.controller.protocol=PLAIN
listener.name.client.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256
listener.name.client.plain.sasl.jaas.config=` + plainLogin + `
listener.name.controller.plain.sasl.jaas.config=` + plainLogin + `
listener.name.client.scram-sha-256.sasl.jaas.config=` + scramLogin + `;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
default.replication.factor=3
min.insync.replicas=2
`
)

func forEachRelease(t *testing.T, test func(t *testing.T, release string)) {
	for _, release := range []string{"4.4.0", "3.9.1"} {
		t.Run(release, func(t *testing.T) {
			t.Setenv("KAFKA_REF_VERSION", release)
			t.Setenv("KAFKA_REF_OPTS", smallJVM)
			test(t, release)
		})
	}
}

func (m *machine) configure(properties string) {
	m.shell("cat > " + configFile + " <<EOF\n" + smallNode + properties + "\nEOF")
}

func (m *machine) formatWithKafka(flags ...string) {
	m.t.Helper()
	args := append([]string{"tool", "storage", "format", "-t", clusterID, "-c", m.root + configFile}, flags...)
	if out, err := exec.Command(kafkaScript, args...).CombinedOutput(); err != nil {
		m.t.Fatalf("%v\n%s", err, out)
	}
}

func TestMigrationGuide(t *testing.T) {
	classpath := sluicetest.InstallJava(t, "../eos/java/pom.xml", "out", "Copy.java")
	forEachRelease(t, func(t *testing.T, release string) {
		g, nodes := readGuide(t, "operate/migration.md"), startSecuredKafka(t)
		one := nodes[0]
		l := newLoad(one, kgo.SASL(scram.Auth{User: "app", Pass: "secret"}.AsSha256Mechanism()))
		l.addGroup("app-classic")
		streamsProtocol := "classic"
		if release != "3.9.1" {
			streamsProtocol = "streams"
			l.addGroup("app-consumer", kgo.ServerSideBalancer())
			l.addShareGroup(one, "app-share")
		}
		streams := sluicetest.StartProgram(t, sluicetest.Program{Name: "Kafka Streams", Command: sluicetest.Java(classpath, "Copy", ordersTopic, copiesTopic,
			"bootstrap.servers="+one.bootstrap(), "application.id=app-streams", "group.protocol="+streamsProtocol, "state.dir="+t.TempDir(),
			"commit.interval.ms=500", "transaction.timeout.ms=60000", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256",
			"sasl.jaas.config="+scramLogin+` username="app" password="secret";`)})
		l.addReader("the output of Kafka Streams", nil, kgo.ConsumeTopics(copiesTopic))
		l.startProducer(nodes...)
		l.awaitProgress()
		t.Log(g.run("Check the cluster 1", one), one.shell("sluice group list"))

		for _, block := range []string{"Replace a node 1", "Go back 1"} {
			for _, m := range nodes {
				g.run(block, m)
				l.awaitProgress()
				for _, peer := range nodes {
					peer.wantOutput("! sluice topic create forbidden --timeout 1m -b $HOST:9092 --sasl-user app --sasl-mechanism SCRAM-SHA-256", "(?i)authoriz")
				}
			}
		}
		l.finish()
		streams.Terminate(patience)
		wantOnlyKafkaRejections(t, streams, nodes)
		awaitInSync(nodes)
		for _, m := range nodes {
			m.units["kafka"].Kill() // without a quorum, the last node's controlled shutdown takes minutes
		}
		wantEqualReplicas(t, nodes)
		g.wantAllRan()
	})
}

// wantOnlyKafkaRejections checks that a Kafka node logged each INVALID_TXN_STATE that the Streams
// application recovered from. See endTxnWatcher.
func wantOnlyKafkaRejections(t *testing.T, streams *sluicetest.Program, nodes []*machine) {
	t.Helper()
	rejection := regexp.MustCompile(`TransactionalId: app-streams\S+ state is \w+, but received transaction marker`)
	logged := 0
	for _, m := range nodes {
		logged += len(rejection.FindAllString(m.units["kafka"].Output(), -1))
	}
	if replaced := strings.Count(streams.Output(), "Replacing thread"); replaced > logged {
		t.Errorf("Streams replaced %d threads, but Kafka rejected only %d commits", replaced, logged)
	} else if replaced > 0 {
		t.Logf("Kafka rejected %d commits of Streams", logged)
	}
}

// startSecuredKafka starts three nodes, where the SCRAM user app may use names that begin with app-.
func startSecuredKafka(t *testing.T) []*machine {
	nodes := newMachines(t, 3)
	for _, m := range nodes {
		contexts := "prod.sasl-user=admin\nprod.bootstrap-server=" + m.bootstrap()
		must(t, os.WriteFile(m.root+"/contexts", []byte(contexts), 0o600))
		m.env = append(m.env, "SLUICE_CONTEXTS="+m.root+"/contexts", "SLUICE_CONTEXT=prod", "SLUICE_SASL_PASSWORD=secret")
		m.configure(securedNode)
		m.formatWithKafka("--add-scram", "SCRAM-SHA-256=[name=app,password=secret]")
		m.systemctl("start kafka")
	}
	awaitInSync(nodes)
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(strings.Split(nodes[0].bootstrap(), ",")...), kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism()))
	must(t, err)
	defer admin.Close()
	created, err := admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:app").Topics("app-").Groups("app-").TransactionalIDs("app-").
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll))
	must(t, err)
	for _, acl := range created {
		must(t, acl.Err)
	}
	return nodes
}
