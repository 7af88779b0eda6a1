package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// runBacklog measures a producer's latency at a fixed rate: alone, and then while a consumer reads
// another topic that is not in the page cache.
func runBacklog(ctx context.Context, args []string) error {
	var c common
	var backlog produceFlags
	fs := newFlags("backlog", &c)
	backlog.register(fs, 6, 1024, 0)
	records := fs.Int64("records", 1_000_000, "records in the backlog; each partition must fit one segment")
	rate := fs.Float64("rate", 1000, "the producer's records per second")
	readRate := fs.Float64("read-rate", 0, "the consumer's megabytes per second; 0 for no limit")
	seconds := fs.Float64("seconds", 3, "length of each phase")
	if err := fs.Parse(args); err != nil {
		return err
	}
	brokers, err := parsePids(c.pids)
	if err != nil {
		return err
	}
	vals, err := values(backlog.payload, backlog.size, 1000)
	if err != nil {
		return err
	}
	remove, err := backlog.create(ctx, &c)
	if err != nil {
		return err
	}
	defer remove()
	written, err := backlog.rawAll(ctx, &c, vals, *records, 1, 5, 1<<20, new(Hist))
	if err != nil {
		return err
	}
	// Evict before the first phase, so that it does not run beside the backlog's writeback.
	if err := brokers.evict(backlog.topicFlags); err != nil {
		return err
	}
	alone, err := producerP99(ctx, &c, *rate, *seconds)
	if err != nil {
		return err
	}

	var beside float64
	produced := make(chan error, 1)
	go func() {
		p99, err := producerP99(ctx, &c, *rate, *seconds)
		beside = p99
		produced <- err
	}()
	var read int64
	began := time.Now()
	// pace limits the consumer to -read-rate.
	pace := func(size int64) {
		if *readRate > 0 {
			due := float64(read+size) / 1e6 / *readRate
			time.Sleep(time.Duration(due*float64(time.Second)) - time.Since(began))
		}
	}
	for err == nil && len(produced) == 0 {
		var size int64
		_, size, err = rawConsumePaced(ctx, &c, backlog.name, 4<<20, 1, written, pace)
		read += size
		err = errors.Join(err, brokers.evict(backlog.topicFlags))
	}
	readSeconds := time.Since(began).Seconds()
	if err := errors.Join(err, <-produced); err != nil {
		return err
	}
	res := newResult("backlog", &c, map[string]any{"records": *records, "rate": *rate})
	res.lower("ack_p99_alone", alone, "ms")
	res.lower("ack_p99_beside", beside, "ms")
	res.lower("p99_growth", beside/alone, "times")
	res.higher("backlog_read", float64(read)/1e6/readSeconds, "MB/s")
	return res.emit(c.json)
}

// producerP99 runs a producer at a fixed rate and returns its p99 in milliseconds. It has its own
// process, because the consumer's long system calls would delay it in this one.
func producerP99(ctx context.Context, c *common, rate, seconds float64) (float64, error) {
	args := strings.Fields(fmt.Sprintf("produce -size 1024 -linger 0 -rate %g -records %.0f", rate, rate*seconds))
	limit := time.Minute + time.Duration(seconds)*time.Second
	result, err := runScenario(ctx, scenario{args: args}, peer{addr: c.bootstrap}, limit)
	if err != nil {
		return 0, err
	}
	for _, m := range result.Metrics {
		if m.Name == "ack_p99" {
			return m.Value, nil
		}
	}
	return 0, errors.New("the producer reported no latency")
}

// evict removes a topic's segments from the page cache. It finds them among the brokers' open files.
func (ps procs) evict(t topicFlags) error {
	evicted := 0
	for _, pid := range ps {
		descriptors, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		if err != nil {
			return err
		}
		for _, descriptor := range descriptors {
			name, _ := os.Readlink(descriptor) // empty if it was closed meanwhile
			if !strings.Contains(name, "/"+t.name+"-") || filepath.Ext(name) != ".log" {
				continue
			}
			f, err := os.Open(name)
			if err != nil {
				return err
			}
			// The kernel drops only clean pages.
			if err := errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close()); err != nil {
				return err
			}
			evicted++
		}
	}
	if evicted < t.partitions {
		return fmt.Errorf("the processes in -pid have %d segments of %d partitions open", evicted, t.partitions)
	}
	return nil
}
