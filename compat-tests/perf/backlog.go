package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// runBacklog measures a producer's latency at a fixed rate: alone, and then while a consumer reads
// another topic that is not in the page cache.
func runBacklog(ctx context.Context, args []string) error {
	var c common
	var p produceFlags
	fs := newFlags("backlog", &c)
	p.register(fs, 6, 1024, 0)
	records := fs.Int64("records", 1_000_000, "records in the backlog; each partition must fit one segment")
	rate := fs.Float64("rate", 1000, "the producer's records per second")
	seconds := fs.Float64("seconds", 3, "length of each phase")
	if err := fs.Parse(args); err != nil {
		return err
	}
	brokers, err := parsePids(c.pids)
	if err != nil {
		return err
	}
	vals, err := values(p.payload, p.size, 1000)
	if err != nil {
		return err
	}
	backlog := p
	backlog.name = ""
	for _, topic := range []*produceFlags{&p, &backlog} {
		remove, err := topic.create(ctx, &c)
		if err != nil {
			return err
		}
		defer remove()
	}
	written, err := backlog.rawAll(ctx, &c, vals, *records, 1, 5, 1<<20, new(Hist))
	if err != nil {
		return err
	}
	// Evict before the first phase, so that it does not run beside the backlog's writeback.
	if err := brokers.evict(backlog.topicFlags); err != nil {
		return err
	}
	phase := func(h *Hist) error { return produceAll(ctx, &c, &p, vals, int64(*rate**seconds), 1, *rate, 1, h) }
	var alone, beside Hist
	if err := phase(&alone); err != nil {
		return err
	}

	produced := make(chan error, 1)
	go func() { produced <- phase(&beside) }()
	for err == nil && len(produced) == 0 {
		_, _, err = rawConsume(ctx, &c, backlog.name, 4<<20, 1, written)
		err = errors.Join(err, brokers.evict(backlog.topicFlags))
	}
	if err := errors.Join(err, <-produced); err != nil {
		return err
	}
	res := newResult("backlog", &c, map[string]any{"records": *records, "rate": *rate})
	res.lower("ack_p99_alone", ms(alone.Quantile(.99)), "ms")
	res.lower("ack_p99_beside", ms(beside.Quantile(.99)), "ms")
	res.lower("p99_growth", ms(beside.Quantile(.99))/ms(alone.Quantile(.99)), "times")
	return res.emit(c.json)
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
