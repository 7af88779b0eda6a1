package brokertest

// This file keeps a test in step with virtual time, and ends a test whose virtual time stands still.

import (
	"flag"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// inBubble relies on a bubble's clock starting in 2000.
func inBubble() bool { return time.Now().Year() < 2020 }

// Quiesce waits until the nodes have done all that is due at this instant of virtual time. Otherwise
// their background work could overtake a test that goes on to files, logs or counters. Converge, Pass,
// Eventually, Disk and Logged call it. In real time it does nothing.
func (c *Cluster) Quiesce() {
	if c.quiescing == nil {
		return
	}
	c.quiescing <- struct{}{}
	synctest.Wait()
	<-c.quiescing
}

// A watchedClock is the virtual clock of one cluster. It stands still while any goroutine of the
// bubble spins, or waits for a mutex whose holder waits for time.
type watchedClock struct {
	test  string
	stood atomic.Int64 // real seconds; the watchdog raises it, and each tick of virtual time clears it
}

var watchedClocks sync.Map // has each *watchedClock as a key, until its test ends

// A goroutine that a test started would be in its bubble, and stand still with it.
func init() {
	go func() {
		for range time.Tick(time.Second) {
			if err := checkClocks(); err != nil {
				debug.SetTraceback("all")
				panic(err)
			}
		}
	}()
}

// watchClock must precede the cleanup that stops the nodes, so that it also watches the stop.
func watchClock(t *testing.T) {
	w, ended := &watchedClock{test: t.Name()}, make(chan struct{})
	watchedClocks.Store(w, nil)
	t.Cleanup(func() { close(ended) })
	go func() {
		defer watchedClocks.Delete(w)
		ticker, quickTicks := time.NewTicker(time.Second), 0
		for {
			select {
			case <-ticker.C:
			case <-ended:
				return
			}
			quickTicks++
			if stood := w.stood.Swap(0); stood > 0 {
				quickTicks = 0
				ticker.Reset(time.Second)
			} else if quickTicks == racingTicks {
				ticker.Reset(time.Minute)
			}
		}
	}()
}

// A clock races if it ticks this often in a real second, as while a test lets weeks pass with its nodes
// stopped. A tick in each of those seconds would be most of the test's work.
const racingTicks = 10_000

// checkClocks counts one real second. A clock may stand for a fifth of -timeout, by default two minutes,
// so that a run which expects a slow machine raises both limits at once.
func checkClocks() error {
	for key := range watchedClocks.Range {
		w := key.(*watchedClock)
		limit := flag.Lookup("test.timeout").Value.(flag.Getter).Get().(time.Duration) / 5
		stood := time.Duration(w.stood.Add(1)) * time.Second
		if limit > 0 && stood > limit {
			return fmt.Errorf("%s: virtual time has stood still for %v; look for a goroutine of its bubble that is not durably blocked", w.test, limit)
		}
	}
	return nil
}
