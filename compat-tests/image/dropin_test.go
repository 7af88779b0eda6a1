package image

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

const (
	started     = "Kafka Server started"
	startWithin = time.Minute
)

// wantOutput runs a shell command in the container and matches its output.
func (c *container) wantOutput(command, pattern string) {
	c.t.Helper()
	if out := c.must("sh", "-ec", command); !regexp.MustCompile(pattern).MatchString(out) {
		c.t.Errorf("%s: the output does not match %s:\n%s", command, pattern, out)
	}
}

func (c *container) wantFailure(command string) {
	c.t.Helper()
	if out, code := c.exec("sh", "-c", command); code != 1 {
		c.t.Errorf("%s: exit code %d, want 1:\n%s", command, code, out)
	}
}

func TestImage_HealthChecksAndInitSteps(t *testing.T) {
	c := run(t, newRoot(t), nil, "/etc/confluent/docker/run")
	c.waitForLog(started)
	const server = " --bootstrap-server localhost:9092"
	c.wantOutput("cub kafka-ready -b localhost:9092 1 20; kafka-topics --create --if-not-exists --topic invoices --partitions 4 --replication-factor 1"+server, "Created")
	for _, tool := range []string{"kafka-topics.sh", "/bin/kafka-topics", "/opt/kafka/bin/kafka-topics.sh", "/opt/bitnami/kafka/bin/kafka-topics.sh", "/kafka/bin/kafka-topics.sh"} {
		c.wantOutput(tool+" --list"+server, "^invoices\n$")
	}
	c.wantOutput(`bash -c 'ports=(9092); : > /dev/tcp/localhost/${ports[0]}'; nc -z localhost 9092; echo open`, "open")
	c.wantFailure("nc -z localhost 9099")
	c.wantFailure(": > /dev/tcp/localhost/9099 || exit 1")
	c.stop()
}

func TestImage_ApacheStartScripts(t *testing.T) {
	for name, script := range map[string]string{
		"entry point": "echo export KAFKA_NODE_ID=4 >> /etc/kafka/docker/configure; exec /__cacert_entrypoint.sh /etc/kafka/docker/run",
		"steps":       "cd /etc/kafka/docker; . ./bash-config; export KAFKA_NODE_ID=4; . ./configureDefaults; . ./configure; . ./launch",
	} {
		t.Run(name, func(t *testing.T) {
			c := run(t, newRoot(t), nil, "sh", "-ec", script)
			c.waitForLog(started)
			c.wantOutput("/opt/kafka/bin/kafka-metadata-quorum.sh --bootstrap-server localhost:9092 describe --status", `LeaderId: +4\n`)
			c.stop()
		})
	}
}

func TestImage_StorageAndServerStart(t *testing.T) {
	c := run(t, newRoot(t), nil, "sh", "-ec", `printf '%s\n' node.id=4 process.roles=broker,controller log.dirs=/tmp/data > /tmp/p
kafka-storage.sh format -t "$(kafka-storage.sh random-uuid)" -c /tmp/p
exec kafka-server-start.sh /tmp/p --override listeners=PLAINTEXT://:9095`)
	c.waitForLog(started)
	c.wantOutput("kafka-broker-api-versions --bootstrap-server localhost:9095", `\(id: 4 `)
	c.stop()
}

func TestImage_Wurstmeister(t *testing.T) {
	root := newRoot(t)
	for range 2 { // the second start finds the topics
		c := run(t, root, []string{"KAFKA_ZOOKEEPER_CONNECT=localhost:2181", "HOSTNAME_COMMAND=echo 127.0.0.7", "KAFKA_CREATE_TOPICS=invoices:4:1, prices:1:1:compact"}, "start-kafka.sh")
		c.waitForLog("(?s)runs alone.*" + started)
		c.wantOutput("kafka-topics --bootstrap-server :9092 --describe", `invoices.*PartitionCount: 4(?s:.*)prices.*cleanup.policy=compact`)
		c.wantOutput("sluice cluster describe", `127\.0\.0\.7:9092`)
		c.stop()
		if strings.Contains(c.out.String(), "ERROR") {
			t.Error("the broker logged an error")
		}
	}
}

func TestImage_SASLRequiresALogin(t *testing.T) {
	c := run(t, newRoot(t), []string{
		"KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092", "KAFKA_CFG_ADVERTISED_LISTENERS=SASL_PLAINTEXT://localhost:9092",
		"KAFKA_CLIENT_USERS=a", "KAFKA_CLIENT_PASSWORDS=b",
	})
	c.waitForLog(started)
	c.wantOutput("SLUICE_SASL_PASSWORD=b sluice cluster describe --sasl-user a", `localhost:9092`)
	c.wantFailure("SLUICE_SASL_PASSWORD=c sluice cluster describe --sasl-user a")
	c.wantOutput("! sluice cluster describe 2>&1", "closed the connection")
}

// Without users, no default account stands in.
func TestImage_SASLStopsTheStart(t *testing.T) {
	c := run(t, newRoot(t), []string{"KAFKA_CFG_LISTENERS=PLAINTEXT://:9091,SASL_PLAINTEXT://:9092"})
	sluicetest.Until(t, startWithin, "the container's exit", func() bool { return !c.running() })
	if c.err == nil || !strings.Contains(c.out.String(), "SASL_PLAINTEXT") {
		t.Errorf("the container ended with %v", c.err)
	}
}

// Both families must end up requiring a client certificate.
func TestImage_TLS(t *testing.T) {
	const listeners = "ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,SSL://localhost:9093 "
	for family, env := range map[string]string{
		"apache": "KAFKA_" + listeners + "KAFKA_SSL_KEYSTORE_FILENAME=broker.p12 KAFKA_SSL_KEYSTORE_CREDENTIALS=pass KAFKA_SSL_KEY_CREDENTIALS=pass " +
			"KAFKA_SSL_TRUSTSTORE_FILENAME=trust.jks KAFKA_SSL_TRUSTSTORE_CREDENTIALS=pass KAFKA_SSL_CLIENT_AUTH=required",
		"bitnami": "KAFKA_CFG_" + listeners + "KAFKA_CERTIFICATE_PASSWORD=opensesame",
	} {
		t.Run(family, func(t *testing.T) {
			root := newRoot(t)
			if err := os.CopyFS(filepath.Join(root, "etc/kafka/secrets"), os.DirFS("../../broker/security/ssl/testdata")); err != nil {
				t.Fatal(err)
			}
			c := run(t, root, strings.Fields(env), "sh", "-ec", `cd /etc/kafka/secrets; echo opensesame > pass
certs=/bitnami/kafka/config/certs; mkdir -p $certs; cp broker.jks $certs/kafka.keystore.jks; cp trust.jks $certs/kafka.truststore.jks
exec /entrypoint.sh /run.sh`)
			c.waitForLog(started)
			const (
				secure  = "security.protocol=SSL\n"
				trust   = "ssl.truststore.location=/etc/kafka/secrets/trust.jks\nssl.truststore.password=opensesame\n"
				key     = "ssl.keystore.location=/etc/kafka/secrets/client.p12\nssl.keystore.password=opensesame\n"
				command = "kafka-cluster cluster-id -b localhost:9093 -c /tmp/client"
			)
			c.copyIn("/tmp/client", secure+trust+key, 0o644)
			c.wantOutput(command, "Cluster ID")
			for _, incomplete := range []string{secure + trust, secure + key} {
				c.copyIn("/tmp/client", incomplete, 0o644)
				c.wantFailure(command)
			}
		})
	}
}

// Three nodes share one container here, and so one network stack.
func TestImage_ClusterWithoutID(t *testing.T) {
	for name, env := range map[string]string{
		"ZooKeeper settings plus voters": "KAFKA_ZOOKEEPER_CONNECT=localhost:2181 KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9111,2@localhost:9112,3@localhost:9113",
		"initial controllers": "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=localhost:9111,localhost:9112,localhost:9113 KAFKA_INITIAL_CONTROLLERS=" +
			"1@localhost:9111:" + sluicetest.DirectoryID(1) + ",2@localhost:9112:" + sluicetest.DirectoryID(2) + ",3@localhost:9113:" + sluicetest.DirectoryID(3),
	} {
		t.Run(name, func(t *testing.T) {
			c := run(t, newRoot(t), strings.Fields(env+" KAFKA_CREATE_TOPICS=orders:1:3"), "sh", "-c", `for n in 1 2 3; do
KAFKA_BROKER_ID=$n KAFKA_LOG_DIRS=/tmp/$n CONTROLLER_PORT=911$n KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:910$n /etc/kafka/docker/run --admin off &
done; wait`)
			c.waitForLog("(?s)(" + started + ".*){3}")
			sluicetest.Until(t, startWithin, "a topic on three brokers", func() bool {
				out, _ := c.exec("kafka-topics", "--bootstrap-server", "localhost:9101", "--describe")
				return strings.Contains(out, "ReplicationFactor: 3")
			})
		})
	}
}

func TestImage_Bitnami(t *testing.T) {
	root := newRoot(t)
	for _, id := range []string{"abcdefghijklmnopqrstuv", ""} { // the volume keeps its id
		c := run(t, root, []string{
			"VOLUMES=/bitnami", "KAFKA_KRAFT_CLUSTER_ID=" + id, "KAFKA_CFG_NODE_ID=0", "KAFKA_CFG_AUTO_CREATE_TOPICS_ENABLE=false",
			"KAFKA_CFG_LISTENERS=IN://:9092,OUT://:9094", "KAFKA_CFG_ADVERTISED_LISTENERS=IN://localhost:9092,OUT://127.0.0.1:9094",
			"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=IN:PLAINTEXT,OUT:PLAINTEXT", "KAFKA_CFG_INTER_BROKER_LISTENER_NAME=IN",
		})
		c.waitForLog(started)
		c.wantOutput("sluice cluster describe -b localhost:9094", `(?s)abcdefghijklmnopqrstuv.*127\.0\.0\.1:9094`)
		c.wantOutput("sluice config get broker 0 auto.create.topics.enable log.dirs", `(?s)false.*/bitnami/kafka/data`)
		c.stop()
	}
}

// Two brokers replicate over SCRAM, with credentials from Bitnami's variables.
func TestImage_BitnamiSCRAM(t *testing.T) {
	c := run(t, newRoot(t), []string{
		"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=IN:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "KAFKA_CFG_INTER_BROKER_LISTENER_NAME=IN",
		"KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@localhost:9111,2@localhost:9112", "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512",
		"KAFKA_CLIENT_USERS=a", "KAFKA_CLIENT_PASSWORDS=b", `KAFKA_INTER_BROKER_PASSWORD="x,y]`, "KAFKA_CONTROLLER_PASSWORD=z",
	}, "sh", "-c", `for n in 1 2; do
KAFKA_CFG_NODE_ID=$n KAFKA_CFG_LOG_DIRS=/tmp/$n KAFKA_CFG_LISTENERS=IN://localhost:909$n,CONTROLLER://:911$n /run.sh --admin off &
done; wait`)
	c.waitForLog("(?s)(" + started + ".*){2}")
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		login := " --sasl-user a --sasl-mechanism " + mechanism
		c.must("sh", "-ec", "export SLUICE_SASL_PASSWORD=b; sluice topic create "+mechanism+" --replication-factor 2 --config min.insync.replicas=2"+login+
			"; echo replicated | sluice produce "+mechanism+login)
		c.wantFailure("SLUICE_SASL_PASSWORD=c sluice cluster describe" + login)
		c.wantOutput("! SLUICE_SASL_PASSWORD=b sluice cluster describe -b localhost:9111 2>&1"+login, "(?i)mechanism|password")
	}
}

func TestImage_DebeziumCommands(t *testing.T) {
	c := run(t, newRoot(t), []string{"NODE_ROLE=combined", "PORT=9095"}, "start")
	c.waitForLog(started)
	const broker = "KAFKA_BROKER=localhost:9095 "
	c.wantOutput(broker+"create-topic -p 2 -c compact prices", "Created")
	c.wantOutput("kafka-topics --bootstrap-server localhost:9095 --describe", "PartitionCount: 2.*cleanup.policy=compact")
	c.wantOutput("KAFKA_PORT_9092_TCP=tcp://localhost:9095 /docker-entrypoint.sh list-topics", "^prices\n$")
	c.wantOutput("echo tea:3 | sluice produce prices -K : -b localhost:9095; "+broker+"watch-topic -a -k -m 1 prices --max-messages 1", "tea\t3")
	c.wantOutput("/docker-entrypoint.sh echo other", "other")
	c.wantFailure("watch-topic -a")
	c.wantFailure("create-topic -x prices")
	c.stop()
}
