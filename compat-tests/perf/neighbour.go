package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// neighbourInterval is short, so that no stall falls between two heartbeats.
const neighbourInterval = 5 * time.Millisecond

// A neighbour is the only member of a group, and times its heartbeats. It has its own process: beside
// hundreds of busy clients, it would time its waits for their goroutines.
type neighbour struct {
	cmd   *exec.Cmd
	input io.Closer
	lines *bufio.Scanner
}

// startNeighbour returns once the member has joined.
func startNeighbour(ctx context.Context, c *common, group string) (*neighbour, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self, "neighbour", "-bootstrap", c.bootstrap, "-group", group)
	cmd.Stderr = os.Stderr
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	n := &neighbour{cmd: cmd, input: input, lines: bufio.NewScanner(output)}
	if !n.lines.Scan() {
		return nil, fmt.Errorf("the neighbour did not join: %w", cmd.Wait())
	}
	return n, nil
}

// stop ends the member and returns its latencies.
func (n *neighbour) stop() (*Hist, error) {
	n.input.Close()
	var latencies Hist
	for n.lines.Scan() {
		latency, err := time.ParseDuration(n.lines.Text())
		if err != nil {
			return nil, err
		}
		latencies.Add(latency)
	}
	return &latencies, n.cmd.Wait()
}

// runNeighbour prints a line when it has joined, and each latency when its standard input has ended.
func runNeighbour(ctx context.Context, args []string) error {
	var c common
	fs := newFlags("neighbour", &c)
	group := fs.String("group", "neighbour", "the consumer group to join")
	if err := fs.Parse(args); err != nil {
		return err
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer cl.Close()
	s := heartbeatState{group: *group, id: "sampler", topic: *group}
	if err := s.consumerHeartbeat(ctx, cl); err != nil {
		return err
	}
	fmt.Println("joined")
	sampling, stop := context.WithCancel(ctx)
	go func() {
		defer stop()
		_, _ = io.Copy(io.Discard, os.Stdin) // an error ends the input too
	}()
	var latencies []time.Duration
	for ; sampling.Err() == nil; time.Sleep(neighbourInterval) {
		start := time.Now()
		if err := s.consumerHeartbeat(ctx, cl); err != nil {
			return err
		}
		latencies = append(latencies, time.Since(start))
	}
	for _, latency := range latencies {
		fmt.Println(latency)
	}
	return nil
}
