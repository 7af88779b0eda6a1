package sluicetest

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// CPUSeconds returns the user and system time that a process has used. /proc has it only in steps of
// 10 ms, which is all that a small job takes.
func CPUSeconds(t testing.TB, pid int) float64 {
	t.Helper()
	const scheduled = 2
	clock := ^int32(pid)<<3 | scheduled // as clock_getcpuclockid computes it on Linux
	var used unix.Timespec
	if err := unix.ClockGettime(clock, &used); err != nil {
		t.Fatal(err)
	}
	return time.Duration(used.Nano()).Seconds()
}
