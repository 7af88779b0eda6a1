package diff

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// clusterIDText is that of the reference script, given to Sluice too.
const clusterIDText = "MkU3OEVBNTcwNTJENDM2Qg"

// stopLimit is how long Sluice may take to end: it has some thousand partitions then, with several files each to flush, on a disk that others use.
const stopLimit = 5 * time.Minute

// withItself says whether Apache Kafka is compared with a second Apache Kafka.
func withItself() bool { return os.Getenv("DIFF_ITSELF") != "" }

// startBrokers gives the addresses of Apache Kafka and of Sluice, with the same settings: those of the reference script.
func startBrokers(t testing.TB) [2]string {
	t.Helper()
	kafka := startKafka(t, os.Getenv("DIFF_KAFKA"))
	if withItself() {
		return [2]string{kafka, startKafka(t, os.Getenv("DIFF_SLUICE"))}
	}
	return [2]string{kafka, startSluice(t)}
}

// keepEmptyGroups postpones the periodic deletion of groups without members or offsets. By default it
// comes every ten minutes, at another moment in each broker, and may fall between two steps of a scenario.
const keepEmptyGroups = "offsets.retention.check.interval.ms=86400000"

// moreSettings returns properties that override the defaults, given the listeners' addresses.
type moreSettings func(broker, controller string) []string

// startKafka starts Apache Kafka by the project's script, unless the address of one that runs is given.
func startKafka(t testing.TB, running string, more ...moreSettings) string {
	t.Helper()
	if running != "" {
		return running
	}
	script, err := filepath.Abs("../reference/kafka")
	if err != nil {
		t.Fatal(err)
	}
	run := t.TempDir()
	command := func(args ...string) *exec.Cmd {
		cmd := exec.Command(script, args...)
		cmd.Env = append(os.Environ(), "KAFKA_REF_RUN="+run)
		return cmd
	}
	port := sluicetest.FreePorts(t, 0, 101)
	t.Cleanup(func() { _ = command("stop").Run() })
	// The broker outlives the script, so its output goes to a file and not to a pipe that would never end.
	log, err := os.Create(filepath.Join(t.TempDir(), "kafka.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	start := command("start", "1", fmt.Sprint(port))
	lines := []string{keepEmptyGroups}
	for _, settings := range more {
		lines = append(lines, settings(fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+101))...)
	}
	start.Env = append(start.Env, "KAFKA_REF_PROPS="+strings.Join(lines, "\n"))
	start.Stdout, start.Stderr = log, log
	if err := start.Run(); err != nil {
		text, _ := os.ReadFile(log.Name())
		t.Fatalf("start Apache Kafka: %v\n%s", err, text)
	}
	return fmt.Sprintf("127.0.0.1:%d", port)
}

// startSluice starts the built broker with the reference script's settings, from a properties file as Apache Kafka reads it, so that even the
// sources of settings are the same.
func startSluice(t testing.TB, more ...moreSettings) string {
	t.Helper()
	if address := os.Getenv("DIFF_SLUICE"); address != "" {
		return address
	}
	address, controller := sluicetest.FreeAddress(t), sluicetest.FreeAddress(t)
	dir := t.TempDir()
	config := filepath.Join(dir, "server.properties")
	lines := []string{
		"process.roles=broker,controller", "node.id=1",
		"controller.quorum.voters=1@" + controller,
		"listeners=PLAINTEXT://" + address + ",CONTROLLER://" + controller,
		"advertised.listeners=PLAINTEXT://" + address,
		"controller.listener.names=CONTROLLER", "inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"log.dirs=" + filepath.Join(dir, "data"),
		"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
		"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
		"group.initial.rebalance.delay.ms=0", keepEmptyGroups,
	}
	for _, settings := range more {
		lines = append(lines, settings(address, controller)...)
	}
	if err := os.WriteFile(config, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(sluicetest.Binary(t), "format", "--config", config, "--cluster-id", clusterIDText).CombinedOutput(); err != nil {
		t.Fatalf("format: %v\n%s", err, out)
	}
	log, err := os.Create(filepath.Join(dir, "sluice.log"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(sluicetest.Binary(t), "serve", "--config", config, "--admin", "off")
	if release != "" { // only the dev profile takes a release, and it takes no file
		cmd = exec.Command(sluicetest.Binary(t), "serve", "--kafka-version", release, "--admin", "off")
		for _, line := range lines {
			cmd.Args = append(cmd.Args, "--set", line)
		}
	}
	cmd.Env = sluicetest.Environ()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt)
		done := make(chan struct{})
		go func() { _ = cmd.Wait(); close(done) }()
		select {
		case <-done:
		case <-time.After(stopLimit):
			_ = cmd.Process.Kill()
			<-done
			t.Errorf("the broker did not end within %v", stopLimit)
		}
		log.Close()
		if text, _ := os.ReadFile(log.Name()); strings.Contains(string(text), "  ERROR  ") || strings.Contains(string(text), "panic") {
			t.Errorf("the broker logged an error; the end of its log:\n%s", text[max(0, len(text)-4000):])
		}
	})
	deadline := time.Now().Add(time.Minute)
	for {
		if c, err := net.DialTimeout("tcp", address, time.Second); err == nil {
			c.Close()
			return address
		}
		if time.Now().After(deadline) {
			text, _ := os.ReadFile(log.Name())
			t.Fatalf("the broker does not listen\n%s", text)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
