package main

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

// offlineCommands contact no broker, so they need no --timeout. The hooks of "kubernetes" run only in
// a pod, and have fixed timeouts.
var offlineCommands = []string{"serve", "run", "demo", "format", "random-uuid", "dump", "repair", "recover-quorum", "context", "docs", "version", "completion", "help", "kubernetes"}

const anyFile = "timeout_test.go"

// timeoutArguments has valid arguments for each command that cannot run without any. A new command
// that needs some fails TestEveryCommandHonoursTimeout with a usage error until it has a row.
var timeoutArguments = map[string]string{
	"fault add": "--api Fetch --drop before", "fault move-leader": "t 0 1", "fault rebalance": "g",
	"node stop": "1", "node start": "1", "node isolate": "1", "node heal": "1", "node slow": "1 1s",
	"clock advance": "1s", "snapshot save": "s", "snapshot restore": "s", "snapshot delete": "s",
	"topic create": "n", "topic describe": "t", "topic alter": "t --partitions 2", "topic purge": "t", "topic delete": "t",
	"produce": "t value", "consume": "t", "copy": "t u", "perf produce": "t --records 1", "perf consume": "t",
	"group describe": "g", "group reset": "g --topic t --to end", "group delete": "g",
	"transaction describe": "id", "transaction abort": "id",
	"queue create": "q", "queue describe": "q", "queue peek": "q", "queue work": "q -- sluice",
	"queue purge": "q", "queue redrive": "q", "queue delete": "q",
	"schema get": "s", "schema register": "s -t avro " + anyFile, "schema check": "s -t avro " + anyFile, "schema delete": "s",
	"mirror create": "m --from 127.0.0.1:1 --topics t", "mirror describe": "m", "mirror alter": "m", "mirror pause": "m",
	"mirror resume": "m", "mirror stop": "m", "mirror delete": "m", "mirror verify": "m", "mirror rejoin": "m",
	"apply":      "../../addon/setup/testdata/topics.yaml",
	"config get": "topic t", "config set": "topic t retention.ms=1", "config delete": "topic t retention.ms",
	"quota set": "--user u producer_byte_rate=1", "quota delete": "--user u",
	"user create": "u --password-file " + anyFile, "user set-password": "u --password-file " + anyFile, "user delete": "u",
	"access-key create": "u", "access-key delete": "id",
	"acl allow": "User:u read --topic t", "acl deny": "User:u read --topic t", "acl remove": "User:u read --topic t", "acl check": "User:u read --topic t",
	"cluster quorum add": "2@127.0.0.1:1", "cluster quorum remove": "2", "cluster unregister": "2", "cluster drain": "2", "cluster can-stop": "2",
	"cluster reassign start": "t", "cluster features upgrade": "group.version=1", "cluster features downgrade": "group.version=0",
}

// hangLimit is far above the --timeout of these tests, and below the 10 s after which franz-go ends
// a request that has no deadline.
const hangLimit = 9 * time.Second

var errHung = errors.New("the command ignores --timeout")

// runWithTimeout runs a command line with a short --timeout.
func runWithTimeout(t *testing.T, timeout, path, flags, arguments string) error {
	root := newRootCommandFor(strings.Fields(path))
	root.SetArgs(strings.Fields(path + " --timeout " + timeout + " " + flags + " " + arguments))
	root.SetIn(strings.NewReader(""))
	root.SetOut(io.Discard)
	root.SetErr(io.Discard)
	done := make(chan error, 1)
	go func() { done <- root.ExecuteContext(t.Context()) }()
	select {
	case err := <-done:
		return err
	case <-time.After(hangLimit):
		return errHung
	}
}

// startBrokerWithFaults starts a broker that has one record in the topic t.
func startBrokerWithFaults(t *testing.T, faults ...broker.Fault) *broker.Broker {
	b := brokertest.StartOnLoopback(t, 1, broker.Config{}).Nodes[0]
	(&stallingBroker{Broker: b, t: t, address: b.Address()}).produce("", "value")
	for _, f := range faults {
		if _, err := b.Controls().AddFault(f); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

func stall(api string) broker.Fault { return broker.Fault{API: api, DelayMs: 60_000} }

func onlineCommands(cmd *cobra.Command) (leaves []*cobra.Command) {
	for _, child := range cmd.Commands() {
		switch {
		case !cmd.HasParent() && slices.Contains(offlineCommands, child.Name()):
		case child.HasSubCommands():
			leaves = append(leaves, onlineCommands(child)...)
		default:
			leaves = append(leaves, child)
		}
	}
	return leaves
}

// Every command must end when its peer accepts the connection and stays silent, and when a broker
// responds to the handshake and then stalls.
func TestEveryCommandHonoursTimeout(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	b := startBrokerWithFaults(t)
	for key := range int16(math.MaxInt8) {
		if key != int16(kmsg.ApiVersions) && key != int16(kmsg.Metadata) {
			_, _ = b.Controls().AddFault(stall(kmsg.NameForKey(key))) // refused for an API that is not served
		}
	}
	var running sync.WaitGroup
	slots := make(chan struct{}, 32)
	for _, cmd := range onlineCommands(newRootCommand()) {
		path := strings.TrimPrefix(cmd.CommandPath(), "sluice ")
		peers := map[string]string{"a silent broker": "-b " + silent.Addr().String(), "a stalling broker": "-b " + b.Address()}
		if cmd.Parent().Name() == "schema" {
			peers = map[string]string{"a silent registry": "--schema-registry http://" + silent.Addr().String()}
		}
		if cmd.Flags().Lookup("admin") != nil {
			peers["a silent admin port"] = "--admin " + silent.Addr().String()
		}
		for peer, flags := range peers {
			running.Go(func() {
				slots <- struct{}{}
				defer func() { <-slots }()
				err := runWithTimeout(t, "200ms", path, flags, timeoutArguments[path])
				mayPass := peer == "a stalling broker" // Metadata is all that some commands need
				if errors.Is(err, errHung) || exit.Code(err) == exit.Usage || err == nil && !mayPass {
					t.Errorf("%s with %s: %v", path, peer, err)
				}
			})
		}
	}
	running.Wait()
}

func TestBootstrap_PassesOverASilentSeed(t *testing.T) {
	t.Parallel()
	frozen, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = frozen.Close() }()
	seeds := frozen.Addr().String() + "," + startBrokerWithFaults(t).Address()
	if err := runWithTimeout(t, "9s", "topic list", "-b "+seeds, ""); err != nil {
		t.Error(err)
	}
}

func TestBundle_HonoursTimeout(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	if err := runWithTimeout(t, "200ms", "doctor", "-b "+silent.Addr().String(), "--bundle - --admin-ports "+silent.Addr().String()); err != nil {
		t.Error(err)
	}
}

func TestConsumeUntilEnd_HonoursTimeoutAtEachStepOfAGroup(t *testing.T) {
	t.Parallel()
	var running sync.WaitGroup
	for _, f := range []broker.Fault{
		{API: "FindCoordinator", Error: "COORDINATOR_NOT_AVAILABLE"}, {API: "OffsetFetch", Error: "UNSTABLE_OFFSET_COMMIT"},
		stall("FindCoordinator"), stall("JoinGroup"), stall("SyncGroup"), stall("OffsetFetch"), stall("Fetch"), stall("OffsetCommit"), stall("LeaveGroup"),
	} {
		b := startBrokerWithFaults(t, f)
		running.Go(func() {
			err := runWithTimeout(t, "500ms", "consume", "-b "+b.Address(), "t --group g --until-end")
			if errors.Is(err, errHung) || exit.Code(err) != exit.Unreachable && f.API != "LeaveGroup" {
				t.Errorf("%s %s: exit code %d: %v", f.API, f.Error, exit.Code(err), err)
			}
		})
	}
	running.Wait()
}

// Once a broker has responded, a timeout says nothing about the listener.
func TestExplain_TimeoutAfterResponse(t *testing.T) {
	t.Setenv("SLUICE_CONTEXT", "")
	b := brokertest.StartOnLoopback(t, 1, broker.Config{}).Nodes[0]
	flags := connect.Flags{Bootstrap: []string{b.Address()}, Timeout: time.Minute}
	c, err := flags.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	err = c.Explain(context.DeadlineExceeded)
	if !strings.Contains(err.Error(), "no active controller") || exit.Code(err) != exit.Unreachable {
		t.Errorf("got %q with exit code %d", err, exit.Code(err))
	}
}
