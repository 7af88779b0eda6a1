package image

import (
	"slices"
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// TestImage_TestcontainersModules replays the steps by which each module starts a container and
// decides that it is ready. Ports and script paths are unified.
func TestImage_TestcontainersModules(t *testing.T) {
	const (
		dir        = "/etc/confluent/docker/"
		advertise  = "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,BROKER://$(hostname -i | cut -d' ' -f1):9093"
		zookeeper  = "echo clientPort=2181 > zookeeper.properties; zookeeper-server-start zookeeper.properties &"
		skipChecks = "echo '' > " + dir + "ensure"
		strict     = ". " + dir + "bash-config"
		format     = "sed -i /KAFKA_ZOOKEEPER_CONNECT/d " + dir + "configure\n" +
			`echo 'kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties' >> ` + dir + "configure"
		running   = "Transitioning from RECOVERY to RUNNING"
		zkStarted = `\[KafkaServer id=\d+\] started`
		voter     = "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094"
		script    = "/opt/kafka/testcontainers_start.sh"
	)
	without := func(env []string, names ...string) []string {
		return slices.DeleteFunc(slices.Clone(env), func(v string) bool { return slices.Contains(names, strings.Split(v, "=")[0]) })
	}
	kraft := slices.Concat(testcontainersEnv, []string{voter, "KAFKA_BROKER_ID=1"})
	zk := []string{
		"KAFKA_ZOOKEEPER_CONNECT=localhost:2181", "KAFKA_BROKER_ID=1", "KAFKA_INTER_BROKER_LISTENER_NAME=BROKER",
		"KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
	}
	dotnet := append(without(kraft, "KAFKA_PROCESS_ROLES", "KAFKA_CONTROLLER_LISTENER_NAMES"), zk[0])
	for _, module := range []struct {
		name       string
		env, steps []string
		log, ports string // the wait condition
	}{
		{name: "Java Confluent", env: kraft, steps: []string{advertise, dir + "run"}, log: running},
		{name: "Java deprecated", env: zk, steps: []string{advertise, skipChecks, zookeeper, dir + "run"}, log: zkStarted},
		{name: "Go", env: without(kraft, "CLUSTER_ID"), steps: []string{strict, advertise, format, skipChecks, dir + "configure", dir + "launch"}, log: running},
		{name: "Python", env: zk, steps: []string{zookeeper, advertise, strict, dir + "configure", dir + "launch"}, log: zkStarted},
		{name: "Python KRaft", env: kraft, steps: []string{format, advertise, strict, dir + "configure", dir + "launch"}, log: "Kafka Server started"},
		{name: "Node", env: zk, steps: []string{advertise, skipChecks, zookeeper, dir + "run"}, ports: "9092 2181"},
		{name: "Node KRaft", env: kraft, steps: []string{advertise, skipChecks, format, dir + "run"}, ports: "9092"},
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
			for port := range strings.FieldsSeq(module.ports) {
				sluicetest.Until(t, startWithin, "port "+port, func() bool {
					_, code := c.exec("nc", "-vz", "-w", "1", "localhost", port)
					return code == 0
				})
			}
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
