package storms

// The running producer has a process of its own. Among the goroutines of a storm, it would measure the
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

// producerVariable names the broker to which the test binary produces, instead of running tests.
const producerVariable = "SLUICE_STORM_PRODUCER"

func TestMain(m *testing.M) {
	address := os.Getenv(producerVariable)
	if address == "" {
		os.Exit(m.Run())
	}
	if err := produceUntilEndOfInput(address); err != nil {
		fmt.Fprintln(os.Stderr, "the running producer:", err)
		os.Exit(1)
	}
}

// produceUntilEndOfInput prints a line once it is connected, and at the end its longest wait.
func produceUntilEndOfInput(address string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("running"), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer client.Close()
	produce := func() error {
		return client.ProduceSync(context.Background(), kgo.SliceRecord(make([]byte, 100))).FirstErr()
	}
	if err := produce(); err != nil {
		return err
	}
	fmt.Println("connected")
	running, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	var longest time.Duration
	for ; running.Err() == nil; <-tick.C {
		began := time.Now()
		if err := produce(); err != nil {
			return err
		}
		longest = max(longest, time.Since(began))
	}
	fmt.Println(longest.Round(time.Millisecond))
	return nil
}

// startProducer returns once the producer runs. stop returns its longest wait.
func startProducer(t *testing.T, address string) (stop func() string) {
	t.Helper()
	program, err := os.Executable()
	must(t, err)
	command := exec.CommandContext(t.Context(), program)
	command.Env = append(os.Environ(), producerVariable+"="+address)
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
