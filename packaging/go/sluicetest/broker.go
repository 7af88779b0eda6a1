// Package sluicetest gives a test a Kafka broker of its own, in memory and on free ports. It runs the
// program that $SLUICE names, or else sluice from the PATH, and needs only the standard library.
//
//	kafka := sluicetest.Start(t, sluicetest.Options{})
//	kafka.CreateTopic(t, "orders", 3)
//	startApplication(t, kafka.BootstrapServers)
//	kafka.WaitForAssignment(t, "billing", "orders")
//	kafka.Send(t, "orders", "tea")
//	kafka.WaitForRecords(t, "invoices", 1, "")
//	invoices := kafka.Values(t, "invoices")
//
// A method that fails calls t.Fatalf, so call it on the goroutine of that test. Parallel tests may
// share a Broker, or each start one.
package sluicetest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

// stopTimeout is how long a broker may take to stop before it is killed.
const stopTimeout = time.Minute

// Options configure a broker. The zero value is one node without a login.
type Options struct {
	Settings       map[string]string // Kafka's broker configs, such as "num.partitions": "3"
	Nodes          int
	Users          []User // if there are any, clients must log in by PLAIN or SCRAM
	SchemaRegistry bool   // also serve one
	Init           string // the path of a set-up file, which applies at the start and after each reset
	KafkaVersion   string // the release of Kafka to behave as, such as "3.9"
}

// User is an account. The nodes of a cluster log in to each other as the first.
type User struct{ Name, Password string }

func (o Options) command() *exec.Cmd {
	args := []string{"serve", "--fixture"}
	if o.Nodes != 0 {
		args = append(args, fmt.Sprintf("--nodes=%d", o.Nodes))
	}
	if o.SchemaRegistry {
		args = append(args, "--schema-registry=127.0.0.1:0")
	}
	if o.Init != "" {
		args = append(args, "--init="+o.Init)
	}
	if o.KafkaVersion != "" {
		args = append(args, "--kafka-version="+o.KafkaVersion)
	}
	for _, u := range o.Users {
		args = append(args, "--user="+u.Name+":"+u.Password)
	}
	for key, value := range o.Settings {
		args = append(args, "--set="+key+"="+value)
	}
	program := os.Getenv("SLUICE")
	if program == "" {
		program = "sluice"
	}
	return exec.Command(program, args...)
}

// Broker is a running broker, or a cluster in one process.
type Broker struct {
	BootstrapServers  []string // the HOST:PORT of each node
	Admin             string   // the URL of the admin port and the console
	SchemaRegistryURL string   // empty unless the options ask for a registry
	Controls          Controls

	owner   string        // the URL below which the admin port needs no login
	timeout time.Duration // of each call; 0 is the broker's default
	stop    func() error  // acts once
}

// Start returns once clients can connect. The broker stops when the test ends. Its warnings go to
// standard error as they occur, because a test that exceeds go test's -timeout loses its log.
func Start(t testing.TB, o Options) *Broker {
	t.Helper()
	b, err := start(o.command(), t.Name(), stopTimeout)
	if err != nil {
		t.Fatalf("the broker did not start: %v", err)
	}
	t.Cleanup(func() { b.Stop(t) })
	return b
}

// StartShared is Start for TestMain, which has no test. The broker runs until Close, or until this
// process ends.
func StartShared(o Options) (*Broker, error) {
	b, err := start(o.command(), "shared", stopTimeout)
	if err != nil {
		return nil, fmt.Errorf("the broker did not start: %w", err)
	}
	return b, nil
}

func start(cmd *exec.Cmd, test string, killAfter time.Duration) (*Broker, error) {
	// Standard input ends with this process, however it ends, and the broker with it.
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("%w: put sluice on the PATH, or set SLUICE to the program", err)
	}
	log := bufio.NewReader(stdout)
	b, said := awaitReady(log)
	if b == nil {
		return nil, fmt.Errorf("%w\n%s", cmd.Wait(), said)
	}
	shown := make(chan struct{})
	go func() {
		defer close(shown)
		showWarnings(test, io.MultiReader(strings.NewReader(said), log))
		// A caller may keep only the address. The garbage collector would then close the pipe.
		runtime.KeepAlive(stdin)
	}()
	b.stop = sync.OnceValue(func() error {
		kill := time.AfterFunc(killAfter, func() { _ = cmd.Process.Kill() }) // Wait reports it
		defer kill.Stop()
		_ = stdin.Close() // fails only if the broker has ended
		<-shown           // Wait would close the pipe before its last lines are read
		return cmd.Wait()
	})
	return b, nil
}

// awaitReady also returns the log up to the addresses. The broker is nil if the log ends without them.
func awaitReady(log *bufio.Reader) (*Broker, string) {
	var said strings.Builder
	for {
		line, err := log.ReadString('\n')
		var ready map[string]string
		if json.Unmarshal([]byte(line), &ready) == nil {
			return &Broker{
				BootstrapServers: strings.Split(ready["bootstrap_servers"], ","), Admin: ready["admin"],
				SchemaRegistryURL: ready["schema_registry"], Controls: NewControls(ready["owner"]), owner: ready["owner"],
			}, said.String()
		}
		said.WriteString(line)
		if err != nil {
			return nil, said.String()
		}
	}
}

func showWarnings(test string, log io.Reader) {
	lines := bufio.NewReader(log)
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			return
		}
		fmt.Fprintf(os.Stderr, "sluice: %s: %s", test, line)
	}
}

// Stop stops the broker before the test ends. After a minute, it kills the broker and fails the test.
func (b *Broker) Stop(t testing.TB) {
	t.Helper()
	if err := b.stop(); err != nil {
		t.Fatalf("the broker has failed: %v", err)
	}
}

// Close is Stop without a test.
func (b *Broker) Close() error { return b.stop() }

// Reset deletes all topics, groups, transactions, schemas and faults, and applies the set-up file.
// Create new clients afterwards.
func (b *Broker) Reset(t testing.TB) {
	t.Helper()
	post(t, b.owner+"/reset", nil, nil)
}

// Clear removes all records and faults, and applies the set-up file. Running clients go on.
func (b *Broker) Clear(t testing.TB) {
	t.Helper()
	post(t, b.owner+"/reset", Fields{"keep_clients": true}, nil)
}
