package serve

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"time"

	"sluice/broker/node/liveheap"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/memory"
)

// tuning is how serve adjusts the Go runtime. docs/reference/limits.md describes each part.
type tuning struct {
	timerSlack  bool
	ballast     bool
	idleGC      bool
	memoryLimit int64 // 0 leaves the runtime's limit alone
}

// chooseTuning reads the off switches. A user who sets GOGC or GOMEMLIMIT controls the collector.
func chooseTuning(getenv func(string) string, cgroupLimit int64) (tuning, error) {
	var t tuning
	for name, enabled := range map[string]*bool{
		"SLUICE_TIMER_SLACK": &t.timerSlack, "SLUICE_HEAP_BALLAST": &t.ballast, "SLUICE_IDLE_GC": &t.idleGC,
	} {
		switch value := getenv(name); strings.ToLower(value) {
		case "", "on", "true", "1":
			*enabled = true
		case "off", "false", "0":
		default:
			return t, exit.Usagef("%s=%s: want on or off", name, strconv.Quote(value))
		}
	}
	if getenv("GOGC") != "" || getenv("GOMEMLIMIT") != "" {
		t.ballast = false
		t.idleGC = false
	}
	if getenv("GOMEMLIMIT") == "" {
		t.memoryLimit = memory.RuntimePart(cgroupLimit)
	}
	if t.memoryLimit > 0 && t.memoryLimit < 8*memory.BallastBytes {
		t.ballast = false // it counts against the limit
	}
	return t, nil
}

// limitMemory runs before log recovery, which allocates too.
func (t tuning) limitMemory() {
	if t.memoryLimit > 0 {
		debug.SetMemoryLimit(t.memoryLimit)
	}
}

// manageHeap holds the ballast, lets the nodes measure the heap, and runs the idle collection until
// ctx ends.
func (t tuning) manageHeap(ctx context.Context) {
	process := liveheap.Process{LimitBytes: memory.Limit()}
	if t.ballast {
		defer runtime.KeepAlive(make([]byte, memory.BallastBytes))
		process.BallastBytes = memory.BallastBytes
	}
	stopWatching := liveheap.Watch(process)
	defer stopWatching()
	if t.idleGC {
		collectWhenIdle(ctx)
	}
	<-ctx.Done()
}

const (
	idleCheckInterval = time.Second
	idleMaxBytes      = 1 << 20 // allocated per interval by a broker that counts as idle
	releaseMinBytes   = 8 << 20 // allocated since the last release, to make another worthwhile
	followUpIntervals = 10      // idle intervals until a release is repeated
)

// releasePolicy decides when to return memory: in the first idle interval after a burst, and once
// more later, because a request that waits for the disk looks idle but still holds its buffer.
type releasePolicy struct {
	last, released uint64 // cumulative allocations at the last check and the last release
	untilFollowUp  int
	// scannable is the size of the pointer-holding heap and the stacks after the last release. A
	// collection's cost grows with it, so a large heap needs more garbage to justify one.
	scannable uint64
}

func (p *releasePolicy) due(allocated uint64) bool {
	idle := allocated-p.last < idleMaxBytes
	p.last = allocated
	switch {
	case idle && allocated-p.released > max(releaseMinBytes, p.scannable):
		p.released = allocated
		p.untilFollowUp = followUpIntervals
		return true
	case idle && p.untilFollowUp > 0:
		p.untilFollowUp--
		return p.untilFollowUp == 0
	}
	return false
}

// collectWhenIdle returns memory to the system after a burst. Go itself would keep it for minutes.
func collectWhenIdle(ctx context.Context) {
	tick := time.NewTicker(idleCheckInterval)
	defer tick.Stop()
	policy := releasePolicy{released: allocatedBytes(), last: allocatedBytes()}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if policy.due(allocatedBytes()) {
			runtime.GC() // pooled buffers survive one collection
			debug.FreeOSMemory()
			policy.scannable = runtimeMetric("/gc/scan/total:bytes")
		}
	}
}

// allocatedBytes is the cumulative size of heap allocations.
func allocatedBytes() uint64 { return runtimeMetric("/gc/heap/allocs:bytes") }

func runtimeMetric(name string) uint64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
