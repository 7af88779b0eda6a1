package image

import (
	"slices"
	"strings"
	"testing"
)

// testcontainersEnv is the environment of Testcontainers' modules for apache/kafka.
var testcontainersEnv = []string{
	"CLUSTER_ID=4L6g3nShT-eMCtK--X86sw",
	"KAFKA_LISTENERS=PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094",
	"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
	"KAFKA_INTER_BROKER_LISTENER_NAME=BROKER", "KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
	"KAFKA_NODE_ID=1", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1", "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1",
	"KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1", "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1",
	"KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807", "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0",
}

// TestImage_TestcontainersModules replays the steps by which the .NET and Rust modules start a
// container and decide that it is ready. Package containers runs the other languages' libraries.
func TestImage_TestcontainersModules(t *testing.T) {
	const (
		dir        = "/etc/confluent/docker/"
		advertise  = "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,BROKER://$(hostname -i | cut -d' ' -f1):9093"
		zookeeper  = "echo clientPort=2181 > zookeeper.properties; zookeeper-server-start zookeeper.properties &"
		skipChecks = "echo '' > " + dir + "ensure"
		running    = "Transitioning from RECOVERY to RUNNING"
		zkStarted  = `\[KafkaServer id=\d+\] started`
		voter      = "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094"
		script     = "/opt/kafka/testcontainers_start.sh"
	)
	without := func(env []string, names ...string) []string {
		return slices.DeleteFunc(slices.Clone(env), func(v string) bool { return slices.Contains(names, strings.Split(v, "=")[0]) })
	}
	kraft := slices.Concat(testcontainersEnv, []string{voter, "KAFKA_BROKER_ID=1"})
	dotnet := append(without(kraft, "KAFKA_PROCESS_ROLES", "KAFKA_CONTROLLER_LISTENER_NAMES"), "KAFKA_ZOOKEEPER_CONNECT=localhost:2181")
	for _, module := range []struct {
		name       string
		env, steps []string
		log        string // the wait condition
	}{
		{name: "NET Confluent", env: dotnet, steps: []string{skipChecks, zookeeper, advertise + ",", "exec " + dir + "run"}, log: zkStarted},
		{name: "NET Apache", env: kraft, steps: []string{advertise + ",", "exec /etc/kafka/docker/run"}, log: running},
		{name: "Rust Apache", env: without(kraft, "KAFKA_NODE_ID"), steps: []string{advertise, "/etc/kafka/docker/run"}, log: "Kafka Server started"},
	} {
		t.Run(module.name, func(t *testing.T) {
			c := run(t, newRoot(t), module.env, "sh", "-c", `echo waiting; until [ -f $0 ]; do sleep 0.1; done; chmod 755 $0 && $0`, script)
			c.waitForLog("waiting")
			// Rust's module writes the script as the container's user; the others copy it in as root.
			c.must("sh", "-c", `echo "$1" > $0.part && mv $0.part $0`, script, "#!/usr/bin/env bash\n"+strings.Join(module.steps, "\n"))
			c.waitForLog(module.log)
			c.wantRoundTrip("localhost:9092")
		})
	}
}

// Rust's Confluent module learns the host's port after the start, and then advertises it.
func TestImage_TestcontainersRustConfluent(t *testing.T) {
	c := run(t, newRoot(t), []string{
		"KAFKA_ZOOKEEPER_CONNECT=localhost:2181", "KAFKA_BROKER_ID=1", "KAFKA_INTER_BROKER_LISTENER_NAME=BROKER",
		"KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
		"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9093,BROKER://localhost:9092",
	}, "/bin/bash", "-c", `echo clientPort=2181 > zookeeper.properties; zookeeper-server-start zookeeper.properties &
d=/etc/confluent/docker; . $d/bash-config && $d/configure && $d/launch`)
	c.waitForLog("Creating new log file")
	const alter = "kafka-configs --alter --bootstrap-server 0.0.0.0:9092 --entity-type brokers --entity-name 1 --add-config advertised.listeners="
	c.wantFailure(alter + "[PLAINTEXT://0.0.0.0:1]")
	c.wantOutput(alter+"[PLAINTEXT://127.0.0.7:9093,BROKER://localhost:9092]", "Completed")
	c.waitForLog("Checking need to trigger auto leader balancing")
	c.wantOutput("sluice cluster describe -b localhost:9093", `127\.0\.0\.7:9093`)
	c.wantRoundTrip("localhost:9093")
}
