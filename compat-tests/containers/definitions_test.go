package containers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// project is a Compose file whose services name the image. It does not build anything.
type project struct {
	*engine
	name, file string
}

func (e *engine) project(t *testing.T, name string) project {
	t.Helper()
	e.removeContainersAfter(t)
	return project{e, name, absolute(t, "testdata/"+name+".yaml")}
}

func (p project) compose(t *testing.T, args ...string) string {
	t.Helper()
	return p.run(t, slices.Concat([]string{"docker-compose", "-p", p.name, "-f", p.file}, args)...)
}

// container returns the id of a service's container.
func (p project) container(t *testing.T, service string) string {
	t.Helper()
	return p.run(t, "podman", "ps", "--all", "--quiet", "--filter", "label=com.docker.compose.service="+service)
}

// wantOutput runs a command and checks that it succeeds and prints want.
func (e *engine) wantOutput(t *testing.T, want string, line ...string) {
	t.Helper()
	if out := e.run(t, line...); !strings.Contains(out, want) {
		t.Errorf("%s printed %q, want %q", line, out, want)
	}
}

// wantFailure runs a command and checks that it fails and prints want.
func (e *engine) wantFailure(t *testing.T, want string, line ...string) {
	t.Helper()
	if _, err := e.try(t.Context(), line...); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want a failure with %q", line, err, want)
	}
}

func get(url string) []string { return []string{"busybox", "wget", "-qO-", url} }

func (e *engine) testRedpanda(t *testing.T) {
	p := e.project(t, "redpanda")
	bootstrap := map[string]string{"joined": "localhost:19001", "first-argument": "localhost:19002", "string": "localhost:9092", "shell": "localhost:19004"}
	p.compose(t, "up", "--detach", "joined", "first-argument", "string", "shell", "secured")
	e.pinBridgeAddress(t, "redpanda_default")
	for service, address := range bootstrap {
		e.awaitHealthy(t, p.container(t, service))
		e.produce(t, address, "orders", service)
		e.wantRecords(t, address, "orders", service)
	}
	e.wantOutput(t, "3*", "podman", "exec", p.container(t, "string"), "rpk", "cluster", "info")
	e.wantOutput(t, "orders  2", "podman", "exec", p.container(t, "string"), "rpk", "topic", "list")

	p.compose(t, "up", "--detach", "init")
	e.wantOutput(t, "0", "podman", "wait", p.container(t, "init"))
	e.wantOutput(t, `"created-by-init" with 2 partitions`, "kcat", "-L", "-b", bootstrap["joined"])

	// A schema that is registered on one port is served on the other, also by a new container.
	e.run(t, "busybox", "wget", "-qO-", "--header", "Content-Type: application/json", "--post-data", `{"schema": "\"string\""}`,
		"http://127.0.0.1:18001/subjects/names/versions")
	p.compose(t, "up", "--detach", "--force-recreate", "joined")
	e.awaitHealthy(t, p.container(t, "joined"))
	e.wantOutput(t, `["names"]`, "podman", "exec", p.container(t, "shell"), "curl", "http://joined:8081/subjects")
	e.wantFailure(t, "501", "podman", "exec", p.container(t, "shell"), "curl", "http://joined:8082/topics")
	e.wantRecords(t, bootstrap["joined"], "orders", "joined")

	secured := p.container(t, "secured")
	e.awaitHealthy(t, secured)
	e.run(t, "sh", "-c", "echo first | kcat -P -b localhost:19005 -t orders -X security.protocol=SASL_PLAINTEXT "+
		"-X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=admin -X sasl.password=admin-secret")
	e.wantFailure(t, "a login (--user)", "podman", "exec", secured, "rpk", "topic", "list")
	e.wantFailure(t, "401", get("http://127.0.0.1:18005/subjects")...)
	e.wantOutput(t, "[]", get("http://admin:admin-secret@127.0.0.1:18005/subjects")...)

	e.wantFailure(t, "is another node", "podman", "run", image, "redpanda", "start", "--seeds", "joined:33145")
	e.wantFailure(t, "may concern security", "podman", "run", image, "redpanda", "start", "--set redpanda.audit_enabled=true")
}

func (e *engine) testKafkaFiles(t *testing.T) {
	p := e.project(t, "kafka")
	p.compose(t, "up", "--detach")
	for i, service := range []string{"sample-zookeeper", "sample-kraft", "sample-standalone", "mounted"} {
		address := fmt.Sprintf("localhost:%d", 19001+i)
		e.awaitHealthy(t, p.container(t, service))
		e.produce(t, address, "orders", service)
		e.wantOutput(t, service, "kcat", "-b", address, "-G", "billing", "-X", "auto.offset.reset=earliest", "-c", "1", "orders")
	}
	e.wantFailure(t, "KAFKA_CONTROLLER_QUORUM_VOTERS=", "podman", "run", "--env", "KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181",
		"--env", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3", image)
}

// testStack runs the example with a set-up file.
func (e *engine) testStack(t *testing.T) {
	compose := e.compose(t, "stack", "examples/stack/compose.yaml")
	// The second start finds everything in the volume, and must not seed the topic again.
	for range 2 {
		e.run(t, slices.Concat([]string{"env", "SHOP_PASSWORD=shop-secret"}, compose("up", "--no-build", "--detach", "--force-recreate"))...)
		e.awaitHealthy(t, "stack-kafka")
		e.wantOutput(t, `["orders-value"]`, get("http://127.0.0.1:8081/subjects")...)
		e.wantOutput(t, "<html", get("http://127.0.0.1:9644/")...)
		e.wantOutput(t, "emails", "podman", "exec", "stack-kafka", "sluice", "queue", "list")
		keys := strings.Fields(e.run(t, "kcat", "-C", "-b", "127.0.0.1:9092", "-t", "orders", "-e", "-q", "-f", `%k\n`))
		if slices.Sort(keys); !slices.Equal(keys, []string{"alice", "bob"}) {
			t.Errorf("orders has the keys %q", keys)
		}
	}
}

// testRestrictedSetUp applies that example's file under OpenShift's restrictions, on a broker whose
// listener requires the file's user.
func (e *engine) testRestrictedSetUp(t *testing.T) {
	e.removeContainersAfter(t)
	run := []string{
		"podman", "run", "--read-only", "--user", "123456:0", "--cap-drop", "all", "-p", "9092:9092",
		"-v", absolute(t, checkout+"/examples/stack") + ":/setup:ro", "-e", "SLUICE_INIT=/setup/setup.yaml", "-e", "SLUICE_SCHEMA_REGISTRY=0.0.0.0:8081",
	}
	e.wantFailure(t, "SHOP_PASSWORD", slices.Concat(run, []string{"--rm", image})...)

	container := e.run(t, slices.Concat(run, []string{"--detach", "-e", "SHOP_PASSWORD=shop-secret", image, "/etc/kafka/docker/run", "--user", "admin:admin-secret"})...)
	e.awaitHealthy(t, container)
	e.wantOutput(t, `"total":12.5`, "podman", "exec", "-e", "SLUICE_SASL_PASSWORD=shop-secret", "-e", "SLUICE_SCHEMA_REGISTRY_PASSWORD=shop-secret",
		container, "sluice", "consume", "orders", "--until-end", "--sasl-user", "shop", "--sasl-mechanism", "SCRAM-SHA-512",
		"--decode", "--schema-registry", "http://localhost:8081", "--schema-registry-user", "shop")
	if log := e.run(t, "sh", "-c", `podman logs "$0" 2>&1`, container); strings.Contains(log, "shop-secret") {
		t.Errorf("the log has the password:\n%s", log)
	}
}
