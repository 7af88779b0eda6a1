package storms

// The neighbour of a storm has a process of its own. Among the goroutines of a storm, it would measure the
// test's scheduler instead of the node.

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// With one of these variables, the test binary is a neighbour instead of running tests.
const (
	producerVariable = "SLUICE_STORM_PRODUCER"
	quietVariable    = "SLUICE_STORM_QUIET"
)

// A neighbour connects to the nodes that its variable names, and returns the work that it repeats.
type neighbour func(nodes string) (round func() error, err error)

func TestMain(m *testing.M) {
	for variable, open := range map[string]neighbour{producerVariable: openProducer, quietVariable: openQuietApplication} {
		nodes := os.Getenv(variable)
		if nodes == "" {
			continue
		}
		if err := repeatUntilEndOfInput(open, nodes); err != nil {
			fmt.Fprintln(os.Stderr, "the neighbour:", err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

const (
	producerTopic = "running"
	// trustStoreVariable names a PEM file, if the producer must use TLS.
	trustStoreVariable = "SLUICE_STORM_TRUST_STORE"
)

func openProducer(address string) (round func() error, err error) {
	options := []kgo.Opt{kgo.SeedBrokers(address), kgo.DefaultProduceTopic(producerTopic), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0)}
	if path := os.Getenv(trustStoreVariable); path != "" {
		certificate, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.DialTLSConfig(trusting(certificate)))
	}
	client, err := kgo.NewClient(options...)
	return func() error {
		return client.ProduceSync(context.Background(), kgo.SliceRecord(make([]byte, 100))).FirstErr()
	}, err
}

// repeatUntilEndOfInput prints a line after the first round, and at the end the longest of the others.
func repeatUntilEndOfInput(open neighbour, nodes string) error {
	round, err := open(nodes)
	if err != nil {
		return err
	}
	if err := round(); err != nil {
		return err
	}
	fmt.Println("connected")
	running, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	var longest time.Duration
	for ; running.Err() == nil; <-tick.C {
		began := time.Now()
		if err := round(); err != nil {
			return err
		}
		longest = max(longest, time.Since(began))
	}
	fmt.Println(longest.Round(time.Millisecond))
	return nil
}

// startNeighbour returns once the neighbour runs. stop returns its longest round.
func startNeighbour(t testing.TB, variable, nodes string) (stop func() string) {
	t.Helper()
	program, err := os.Executable()
	must(t, err)
	command := exec.CommandContext(t.Context(), program)
	command.Env = append(os.Environ(), variable+"="+nodes)
	command.Stderr = os.Stderr
	input, err := command.StdinPipe()
	must(t, err)
	output, err := command.StdoutPipe()
	must(t, err)
	must(t, command.Start())
	lines := bufio.NewScanner(output)
	lines.Scan()
	return func() string {
		must(t, input.Close())
		lines.Scan()
		must(t, command.Wait())
		return lines.Text()
	}
}
