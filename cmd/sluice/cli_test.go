package main

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker"
	"sluice/client"
	"sluice/internal/properties"
	"sluice/protocol/record"
)

// programs are what scripts and tests can run: the test's own binary, started by that name, is it.
var programs = map[string]func(){"sluice": main, "hang": hang}

func TestMain(m *testing.M) {
	// These tests mostly wait for timeouts and other processes, so a small machine can overlap more of
	// them than it has cores. The command line overrides this.
	_ = flag.Set("test.parallel", strconv.Itoa(max(4, runtime.GOMAXPROCS(0))))
	testscript.Main(m, programs)
}

// newRootCommand returns the root with all commands.
func newRootCommand() *cobra.Command { return newRootCommandFor([]string{"help"}) }

// The scripts of the client commands. Each has a broker of its own, in memory, at $SLUICE_BOOTSTRAP. UPDATE_SCRIPTS=1 writes what is printed
// into them, to be read before it is committed.
func TestCommands(t *testing.T) {
	runScripts(t, "testdata/cli", 1)
}

// The scripts of the commands that look at several nodes. Each has a cluster of three, and can end one of them: stopnode N.
func TestClusterCommands(t *testing.T) {
	runScripts(t, "testdata/cluster", 3)
}

// TestUsagePage runs the client commands of docs/start/usage.md verbatim.
func TestUsagePage(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the page is written for sh")
	}
	page, err := os.ReadFile("../../docs/start/usage.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(page), "\n## The command line\n")
	section, _, _ = strings.Cut(section, "\n## ")
	_, section, _ = strings.Cut(section, "export PATH")
	_, block, fenced := strings.Cut(section, "```sh\n")
	block, _, closed := strings.Cut(block, "```")
	if !found || !fenced || !closed {
		t.Fatal("docs/start/usage.md has no section \"The command line\" with a block of sh")
	}
	dir := t.TempDir()
	script := "exec sh -eux readme.sh\nstdout hello\n-- readme.sh --\n" + block
	if err := os.WriteFile(dir+"/readme.txtar", []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	runScripts(t, dir, 1)
}

func runScripts(t *testing.T, dir string, nodes int) {
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir:                 dir,
		UpdateScripts:       os.Getenv("UPDATE_SCRIPTS") != "",
		RequireExplicitExec: true,
		Setup: func(e *testscript.Env) error {
			b, stop, err := startNodes(e, nodes)
			if err != nil {
				return err
			}
			e.Defer(func() {
				if err := stop(context.Background()); err != nil {
					t.Errorf("stop the broker: %v", err)
				}
			})
			e.Setenv("SLUICE_BOOTSTRAP", b.Address())
			e.Setenv("SLUICE_CONTEXTS", e.Cd+"/contexts.properties")
			e.Setenv("SLUICE_SCHEMA_REGISTRY_URL", b.SchemaRegistryURL()) // if the script has turned it on
			e.Setenv("ADMIN", b.AdminAddress())
			e.Setenv("HOME", e.WorkDir)
			for _, name := range []string{"MUTATE_ID", "MUTATE_LOG"} { // tools/mutate reaches the commands through these
				e.Setenv(name, os.Getenv(name))
			}
			return nil
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"exits":        exitsScript,
			"unquoteenv":   unquoteEnvScript,
			"freeport":     freePortScript,
			"above":        aboveScript,
			"eventually":   eventuallyScript,
			"produceat":    produceAtScript,
			"secondbroker": secondBrokerScript,
			"stopnode":     stopNodeScript,
		},
	})
}

// startNodes starts a broker, or several, and returns the first and what stops all.
func startNodes(e *testscript.Env, nodes int) (first *broker.Broker, stop func(context.Context) error, err error) {
	c := broker.Config{
		Dev: true, Ephemeral: true, Listen: "127.0.0.1:0", Admin: "127.0.0.1:0", Version: "test",
		// Scripts write records of long ago. Retention would look for them after half a minute, which a busy machine may need for a script.
		Overrides: map[string]string{"log.initial.task.delay.ms": "86400000"},
	}
	if own, err := properties.ReadFile(e.Cd + "/script-broker.properties"); err == nil { // a script may configure its broker
		maps.Copy(c.Overrides, own)
	}
	if nodes == 1 {
		b, err := broker.Start(context.Background(), c)
		if err != nil {
			return nil, nil, err
		}
		return b, b.Stop, nil
	}
	cluster, err := broker.StartCluster(context.Background(), c, nodes)
	if err != nil {
		return nil, nil, err
	}
	e.Values[clusterValue{}] = cluster
	return cluster.Nodes()[0], cluster.Stop, nil
}

// secondBrokerScript starts another cluster, and sets variables to its addresses: secondbroker BOOTSTRAP [REGISTRY].
func secondBrokerScript(ts *testscript.TestScript, _ bool, args []string) {
	c := broker.Config{Dev: true, Ephemeral: true, Listen: "127.0.0.1:0"}
	if len(args) > 1 {
		c.SchemaRegistry = "127.0.0.1:0"
	}
	b, err := broker.Start(context.Background(), c)
	ts.Check(err)
	ts.Defer(func() { _ = b.Stop(context.Background()) })
	ts.Setenv(args[0], b.Address())
	if len(args) > 1 {
		ts.Setenv(args[1], b.SchemaRegistryURL())
	}
}

// produceAtScript writes a record with a timestamp that kgo's producer would change: produceat TOPIC MS.
func produceAtScript(ts *testscript.TestScript, _ bool, args []string) {
	ms, err := strconv.ParseInt(args[1], 10, 64)
	ts.Check(err)
	builder := record.NewBuilder(record.BuilderOptions{ProducerID: record.NoProducerID, ProducerEpoch: -1, BaseSequence: -1})
	builder.Add(record.Record{TimestampMs: ms})
	batch, err := builder.Build()
	ts.Check(err)
	kafka, err := kgo.NewClient(kgo.SeedBrokers(ts.Getenv("SLUICE_BOOTSTRAP")))
	ts.Check(err)
	defer kafka.Close()
	topics, err := client.DescribeTopics(context.Background(), kafka, args[0])
	ts.Check(err)
	request := &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
		Topic: args[0], TopicID: topics[0].TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}}
	response, err := request.RequestWith(context.Background(), kafka.SeedBrokers()[0])
	ts.Check(err)
	ts.Check(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
}

// clusterValue is the key of a script's cluster.
type clusterValue struct{}

// stopNodeScript ends a node as SIGTERM does: stopnode ID.
func stopNodeScript(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("stopnode ID")
	}
	id, err := strconv.Atoi(args[0])
	ts.Check(err)
	ts.Check(ts.Value(clusterValue{}).(*broker.Cluster).Nodes()[id-1].Stop(context.Background()))
}

// exitsScript runs the program and expects an exit code: exits CODE ARGS...
func exitsScript(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("exits CODE ARGS...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	err = ts.Exec("sluice", args[1:]...)
	got := 0
	if failed, ok := err.(*exec.ExitError); ok { //nolint:errorlint // testscript does not wrap it
		got = failed.ExitCode()
	} else {
		ts.Check(err)
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

// freePortScript sets a variable to an address on which nothing listens, nor will before the script ends: freeport NAME. It is the near end of a
// connection, whose port the system gives to nobody else.
func freePortScript(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("freeport NAME")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	ts.Defer(func() { _ = l.Close() })
	conn, err := net.Dial("tcp", l.Addr().String())
	ts.Check(err)
	ts.Defer(func() { _ = conn.Close() })
	ts.Setenv(args[0], conn.LocalAddr().String())
}

// aboveScript prints the standard output of the command before as far as a line, for cmp: above LINE.
func aboveScript(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("above LINE")
	}
	text, _, _ := strings.Cut(ts.ReadFile("stdout"), args[0]+"\n")
	_, err := fmt.Fprint(ts.Stdout(), text)
	ts.Check(err)
}

// eventuallyScript runs the program until it prints what a regular expression matches: eventually REGEXP ARGS...
func eventuallyScript(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("eventually REGEXP ARGS...")
	}
	wanted, err := regexp.Compile(args[0])
	ts.Check(err)
	for began := time.Now(); time.Since(began) < 30*time.Second; {
		if err := ts.Exec("sluice", args[1:]...); err == nil && wanted.MatchString(ts.ReadFile("stdout")) {
			return
		}
	}
	ts.Fatalf("nothing that %s matches was printed in time", args[0])
}

// unquoteEnvScript is `unquoteenv NAME LITERAL`. It sets a variable to the value of a Go string literal.
func unquoteEnvScript(ts *testscript.TestScript, _ bool, args []string) {
	value, err := strconv.Unquote(args[1])
	ts.Check(err)
	ts.Setenv(args[0], value)
}
