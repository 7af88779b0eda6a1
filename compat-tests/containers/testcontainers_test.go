package containers

import (
	"bufio"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// testTestcontainers runs one small program per library. The program starts the image with the
// library's Kafka or Redpanda module, prints "bootstrap ADDRESS", and stops the container when its
// standard input ends. The installations run outside the engine's namespaces, which have no network.
func (e *engine) testTestcontainers(t *testing.T) {
	t.Run("java", func(t *testing.T) {
		classpath := sluicetest.InstallJava(t, "java/pom.xml", "out/java", "java/Start.java")
		start := sluicetest.JavaWith([]string{"-Duser.home=" + t.TempDir()}, classpath, "Start")
		e.testModes(t, append(start, image), "apache", "confluent", "zookeeper", "redpanda")
	})
	t.Run("go", func(t *testing.T) {
		sluicetest.Install(t, "Testcontainers for Go", "go", "go", "build", "-o", "../out/start-go", ".")
		e.testModes(t, []string{"out/start-go", versionedImage}, "kraft", "redpanda")
	})
	t.Run("python", func(t *testing.T) {
		python := sluicetest.InstallPython(t, "out/python", "testcontainers==4.15.0", "packaging==25.0") // It imports packaging without requiring it.
		e.testModes(t, []string{python, "python/start.py", versionedImage}, "kraft", "zookeeper", "redpanda")
	})
	t.Run("node", func(t *testing.T) {
		sluicetest.Install(t, "Testcontainers for Node", "node", "npm", "install", "--ignore-scripts", "--no-audit", "--no-fund")
		e.testModes(t, []string{"node", "node/start.mjs", versionedImage}, "kraft", "zookeeper", "redpanda")
	})
}

func (e *engine) testModes(t *testing.T, program []string, modes ...string) {
	for _, mode := range modes {
		t.Run(mode, func(t *testing.T) { e.testStart(t, slices.Concat(program, []string{mode})...) })
	}
}

func (e *engine) testStart(t *testing.T, program ...string) {
	e.removeContainersAfter(t)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	cmd := e.command(ctx, program...)
	cmd.Stderr = t.Output()
	stdin, stdinErr := cmd.StdinPipe()
	stdout, stdoutErr := cmd.StdoutPipe()
	must(t, errors.Join(stdinErr, stdoutErr))
	must(t, cmd.Start())
	// The deadline must also end the read below.
	context.AfterFunc(ctx, func() { _ = stdout.Close() })
	// If the test fails early, the program must not write to its log afterwards.
	t.Cleanup(func() { _ = cmd.Wait() })

	line, err := bufio.NewReader(stdout).ReadString('\n')
	bootstrap, found := strings.CutPrefix(strings.TrimSpace(line), "bootstrap ")
	if !found {
		t.Fatalf("the program printed %q (%v), not its bootstrap address", line, err)
	}
	e.produce(t, bootstrap, "orders", "first")
	e.wantRecords(t, bootstrap, "orders", "first")

	must(t, stdin.Close())
	must(t, cmd.Wait())
	if left := e.run(t, "podman", "ps", "--all", "--quiet"); left != "" {
		t.Errorf("the library left containers behind: %s", left)
	}
}
