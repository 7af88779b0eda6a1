package main

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// longRetainedBytes is what each partition keeps in a long run.
const longRetainedBytes = 256 << 20

// beginLong starts the consumer of a long run. A short run ends while an unsynced broker's data is still in
// the page cache, and leaves out the kernel's threads that write it. So end waits for the consumer and the
// disk, and reports the CPU of the whole machine, less that of this process and of the idle brokers.
func beginLong(ctx context.Context, c *common, topic string, records int64) (end func(r *Result, bytes float64) error, err error) {
	idle, err := parsePids(c.idlePids)
	if err != nil {
		return nil, err
	}
	used := func() (time.Duration, error) {
		machine, machineErr := machineCPU()
		others, err := idle.cpu()
		return machine - others - selfCPU(syscall.RUSAGE_SELF), errors.Join(machineErr, err)
	}
	syscall.Sync()
	before, err := used()
	if err != nil {
		return nil, err
	}
	consumed := make(chan error, 1)
	go func() {
		_, _, err := rawConsume(ctx, c, topic, 4<<20, 1, records)
		consumed <- err
	}()
	return func(r *Result, bytes float64) error {
		consumerErr := <-consumed
		syscall.Sync()
		after, err := used()
		r.lower("machine_cpu_per_gb", (after-before).Seconds()/(bytes/1e9), "s/GB")
		return errors.Join(consumerErr, err)
	}, nil
}

// machineCPU returns the time that all processors have worked.
func machineCPU() (time.Duration, error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	var total time.Duration
	fields := strings.Fields(string(stat))
	for _, i := range []int{1, 2, 3, 6, 7} { // user, nice, system, irq and softirq
		ticks, err := strconv.ParseInt(fields[i], 10, 64)
		if err != nil {
			return 0, err
		}
		total += time.Duration(ticks) * time.Second / clockTick
	}
	return total, nil
}
