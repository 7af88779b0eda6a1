package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// partitionsPerTopic divides the scenarios with many partitions into topics.
const partitionsPerTopic = 250

// runShutdown starts a broker, writes to many partitions and times its response to SIGTERM.
func runShutdown(ctx context.Context, args []string) error {
	var c common
	fs := newFlags("shutdown", &c)
	partitions := fs.Int("partitions", 5000, "partitions, each with one record")
	logFile := fs.String("log", os.DevNull, "file for the broker's output")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if fs.NArg() == 0 {
		return errors.New("give the broker's command after the flags")
	}
	srv, err := startServer(*logFile, fs.Args())
	if err != nil {
		return err
	}
	if _, _, err = srv.waitUsable(ctx, &c, 90*time.Second); err == nil {
		_, err = writePartitions(ctx, &c, *partitions)
	}
	before, cpuErr := procs{srv.cmd.Process.Pid}.cpu()
	took, stopErr := srv.stop()
	if err := errors.Join(err, cpuErr, stopErr); err != nil {
		return err
	}
	const jvmTerminated = 143
	state := srv.cmd.ProcessState
	if !state.Success() && state.ExitCode() != jvmTerminated {
		return fmt.Errorf("the broker did not stop cleanly: %v", state)
	}
	res := newResult("shutdown", &c, map[string]any{"partitions": *partitions})
	res.lower("stop", took.Seconds(), "s")
	res.lower("stop_cpu", (state.UserTime() + state.SystemTime() - before).Seconds(), "s")
	return res.emit(c.json)
}

// writePartitions creates topics with count partitions in total, and writes one idempotent record to
// each partition.
func writePartitions(ctx context.Context, c *common, count int) (topics []string, err error) {
	for ; count > 0; count -= partitionsPerTopic {
		t := topicFlags{partitions: min(count, partitionsPerTopic), rf: 1, keep: true}
		if _, err := t.create(ctx, c); err != nil {
			return nil, err
		}
		cl, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), shortBackoff)
		if err != nil {
			return nil, err
		}
		records := make([]*kgo.Record, t.partitions)
		for i := range records {
			records[i] = &kgo.Record{Topic: t.name, Partition: int32(i), Value: []byte("value")}
		}
		err = cl.ProduceSync(ctx, records...).FirstErr()
		cl.Close()
		if err != nil {
			return nil, err
		}
		topics = append(topics, t.name)
	}
	return topics, nil
}
