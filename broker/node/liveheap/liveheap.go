// Package liveheap measures whether the state of a process's nodes is outgrowing its memory. The
// shares of package memory cannot tell, because none counts groups, offsets or transactions.
//
// Go measures only the whole process. So nothing is measured unless the program calls Watch, which an
// application that embeds a broker cannot do. Everything is safe for concurrent use.
package liveheap

import (
	"runtime"
	"runtime/metrics"
	"sync/atomic"
)

const (
	// nearPercent of the limit leaves time to act. The runtime may use 80 % of a container's memory,
	// and needs a part of that for stacks, requests and garbage.
	nearPercent = 60
	// maxScanBytes is the most pointer-holding memory that Measure collects. More would take seconds,
	// and the client that has asked would time out.
	maxScanBytes = 128 << 20
)

// Process describes a process that runs nothing but nodes.
type Process struct {
	LimitBytes   int64 // 0 if unknown
	BallastBytes int64 // live, but never resident
}

var watched atomic.Pointer[Process] // nil outside Watch

// Watch turns Measure on, until stop is called.
func Watch(p Process) (stop func()) {
	watched.Store(&p)
	return func() { watched.Store(nil) }
}

// Usage is the part of the live heap that the process cannot free. It is zero if it was not measured.
type Usage struct{ RetainedBytes, LimitBytes int64 }

// NearLimit reports whether the operator should act.
func (u Usage) NearLimit() bool { return u.RetainedBytes > u.LimitBytes/100*nearPercent }

// Measure returns the usage. transientBytes returns what the nodes hold for requests and in caches.
// Near the limit it collects garbage, so the caller must limit its rate.
func Measure(transientBytes func() int64) Usage {
	p := watched.Load()
	if p == nil || p.LimitBytes == 0 {
		return Usage{}
	}
	transient := transientBytes()
	usage := p.afterLastCollection(transient)
	if !usage.NearLimit() || read("/gc/scan/total:bytes") > maxScanBytes {
		return usage
	}
	// The last collection may have run during a burst, whose buffers are garbage by now.
	runtime.GC()
	runtime.GC() // pooled buffers survive one collection
	return p.afterLastCollection(max(transient, transientBytes()))
}

func (p *Process) afterLastCollection(transientBytes int64) Usage {
	return Usage{RetainedBytes: read("/gc/heap/live:bytes") - p.BallastBytes - transientBytes, LimitBytes: p.LimitBytes}
}

func read(metric string) int64 {
	sample := []metrics.Sample{{Name: metric}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
