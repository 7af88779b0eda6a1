package containers

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// compose returns the command line of Compose for an example. An override file makes the services
// use the image that the test has built, because a build through the API could not mount Go.
func (e *engine) compose(t *testing.T, project, example string) func(args ...string) []string {
	t.Helper()
	e.removeContainersAfter(t)
	path := absolute(t, filepath.Join(checkout, example))
	text, err := os.ReadFile(path)
	must(t, err)
	var file struct {
		Services map[string]struct{ Build string }
	}
	must(t, yaml.Unmarshal(text, &file))
	override := "services:\n"
	for name, service := range file.Services {
		if dir := filepath.Join(filepath.Dir(path), service.Build); dir != absolute(t, checkout) {
			t.Errorf("service %s builds %s, not the checkout", name, dir)
		}
		override += fmt.Sprintf("  %s: {image: %s, container_name: %s-%[1]s}\n", name, image, project)
	}
	overridePath := filepath.Join(t.TempDir(), "override.yaml")
	must(t, os.WriteFile(overridePath, []byte(override), 0o600))
	return func(args ...string) []string {
		return slices.Concat([]string{"docker-compose", "-p", project, "-f", path, "-f", overridePath}, args)
	}
}

func (e *engine) testCompose(t *testing.T) {
	const greeting = "hello from a container"
	compose := e.compose(t, "single", "examples/compose.yaml")
	// The client depends on the broker's health, which only this test can refresh.
	e.run(t, compose("up", "--no-build", "--detach", "kafka")...)
	e.awaitHealthy(t, "single-kafka")
	e.run(t, compose("up", "--no-build", "--detach")...)
	if status := e.run(t, "podman", "wait", "single-client"); status != "0" {
		t.Fatalf("the client exited with status %s", status)
	}
	if out := e.run(t, "podman", "logs", "single-client"); !strings.Contains(out, greeting) {
		t.Errorf("the client printed %q", out)
	}
	e.wantRecords(t, "localhost:9092", "greetings", greeting)
	e.run(t, "busybox", "wget", "-qO-", "http://127.0.0.1:9644/ready")

	// The volume outlives the container.
	e.run(t, compose("down")...)
	e.run(t, compose("up", "--no-build", "--detach", "kafka")...)
	e.wantRecords(t, "localhost:9092", "greetings", greeting)
}

func (e *engine) testComposeCluster(t *testing.T) {
	compose := e.compose(t, "cluster", "examples/cluster/compose.yaml")
	up := func() {
		e.run(t, compose("up", "--no-build", "--detach")...)
		e.pinBridgeAddress(t, "cluster_default")
		for _, node := range []string{"kafka1", "kafka2", "kafka3"} {
			e.awaitHealthy(t, "cluster-"+node)
		}
	}
	inContainer := func(args ...string) string {
		return e.run(t, slices.Concat([]string{"podman", "exec", "-e", "SLUICE_BOOTSTRAP=kafka2:19092", "cluster-kafka3"}, args)...)
	}
	up()
	inContainer("sluice", "topic", "create", "orders", "--partitions", "3")
	if out := inContainer("kafka-topics", "--describe", "--bootstrap-server", "kafka2:19092"); !strings.Contains(out, "ReplicationFactor: 3") {
		t.Errorf("the topic is not replicated:\n%s", out)
	}
	if _, err := e.try(t.Context(), "podman", "exec", "cluster-kafka3", "sluice", "reset", "--admin", "localhost:9644"); err == nil {
		t.Error("a node of the cluster accepted a reset")
	}
	e.produce(t, "localhost:9092", "orders", "from the host")

	e.run(t, compose("stop", "kafka1")...)
	inContainer("sluice", "produce", "orders", "with two nodes")
	e.wantRecords(t, "localhost:9094", "orders", "from the host", "with two nodes")

	// New containers get the volumes of the old ones, but not necessarily their addresses.
	e.run(t, compose("down")...)
	up()
	inContainer("sluice", "wait", "--in-sync", "--timeout", timeout.String())
	e.produce(t, "localhost:9093", "orders", "after down and up")
	e.wantRecords(t, "localhost:9092", "orders", "from the host", "with two nodes", "after down and up")
}
