package main

import (
	"context"
	"errors"
	"time"
)

// runIdle measures the CPU of one busy partition, first alone and then beside idle partitions.
func runIdle(ctx context.Context, args []string) error {
	var c common
	var p produceFlags
	fs := newFlags("idle", &c)
	p.register(fs, 1, 100, 0)
	count := fs.Int("idle", 3000, "idle partitions")
	records := fs.Int64("records", 2000, "records to write in each phase")
	rate := fs.Float64("rate", 200, "records per second")
	settle := fs.Duration("settle", 12*time.Second, "pause after creating the idle partitions")
	if err := fs.Parse(args); err != nil {
		return err
	}
	brokers, err := parsePids(c.pids)
	if err != nil || len(brokers) == 0 {
		return errors.Join(err, errors.New("-pid must list the brokers' process ids"))
	}
	vals, err := values(p.payload, p.size, 1000)
	if err != nil {
		return err
	}
	res := newResult("idle", &c, map[string]any{"idle": *count, "rate": *rate, "rf": p.rf})
	phase := func(name string) (time.Duration, error) {
		var h Hist
		used, err := brokers.cpuDuring(func() error { return produceAll(ctx, &c, &p, vals, *records, 1, *rate, 1, &h) })
		res.lower("cpu_"+name, used.Seconds(), "s")
		res.lower("ack_p50_"+name, ms(h.Quantile(.5)), "ms")
		return used, err
	}
	removeBusy, err := p.create(ctx, &c)
	if err != nil {
		return err
	}
	defer removeBusy()
	alone, err := phase("alone")
	if err != nil {
		return err
	}
	if alone == 0 {
		return errors.New("the brokers used less than one clock tick of CPU; raise -records")
	}
	for left := *count; left > 0; left -= partitionsPerTopic {
		idle := topicFlags{partitions: min(left, partitionsPerTopic), rf: p.rf}
		remove, err := idle.create(ctx, &c)
		if err != nil {
			return err
		}
		defer remove()
	}
	if err := sleepFor(ctx, *settle); err != nil {
		return err
	}
	beside, err := phase("beside")
	if err != nil {
		return err
	}
	res.lower("cpu_growth", beside.Seconds()/alone.Seconds(), "times")
	return res.emit(c.json)
}

// cpuDuring returns the CPU time that the processes use while work runs.
func (ps procs) cpuDuring(work func() error) (time.Duration, error) {
	before, err := ps.cpu()
	if err != nil {
		return 0, err
	}
	if err := work(); err != nil {
		return 0, err
	}
	after, err := ps.cpu()
	return after - before, err
}

func sleepFor(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
