package delivery

import (
	"fmt"
	"testing"
)

// windowCase drives a window over a log of fixed batches.
type windowCase struct {
	*Window
	t     *testing.T
	rules Rules
	log   []Extent
}

func newWindowCase(t *testing.T, start int64, log ...Extent) *windowCase {
	return &windowCase{New(start), t, Rules{LockMs: 1000, DeliveryLimit: 10, Window: 100}, log}
}

func batch(first, last int64) Extent { return Extent{Range: Range{first, last}} }

// acquire checks the grants, written as FIRST-LASTxDELIVERIES.
func (c *windowCase) acquire(want string) {
	c.t.Helper()
	got := ""
	if wanted, ok := c.Next(c.rules, 100, c.log[len(c.log)-1].Last+1); ok {
		var read []Extent
		for _, e := range c.log {
			if e.Last >= wanted.First {
				e.First = max(e.First, wanted.First)
				read = append(read, e)
			}
		}
		for _, g := range c.Acquire(0, c.rules, Demand{Member: "m", MaxRecords: 100, BatchSize: 100}, wanted.First, read) {
			got += fmt.Sprintf(" %d-%dx%d", g.First, g.Last, g.Deliveries)
		}
	}
	if got != want {
		c.t.Fatalf("acquired %q, want %q", got, want)
	}
}

func (c *windowCase) ack(first, last int64, ackType int8) {
	c.t.Helper()
	if _, err := c.Acknowledge(0, c.rules, "m", []Ack{{Range{first, last}, []int8{ackType}}}); err != nil {
		c.t.Fatal(err)
	}
}

func (c *windowCase) save() {
	revision, _ := c.Unsaved()
	c.Saved(revision)
}

// KAFKA-21313
func TestWindow_LogStartSplitsABatchWithAnUnsavedRelease(t *testing.T) {
	c := newWindowCase(t, 0, batch(0, 9))
	c.acquire(" 0-9x1")
	c.ack(0, 9, Release)
	c.Truncate(5)
	c.acquire("")
	c.save()
	c.acquire(" 5-9x2")
}

// KAFKA-21314
func TestWindow_FullWindowOverCompactedRecords(t *testing.T) {
	c := newWindowCase(t, 0, batch(0, 99), batch(150, 159))
	c.acquire(" 0-99x1")
	c.ack(0, 99, Release)
	c.save()
	c.log = c.log[1:] // compaction removes all that is in flight
	c.acquire(" 150-159x1")
}

// KAFKA-21315
func TestWindow_LogStartPassesAnUnsavedAcknowledgement(t *testing.T) {
	c := newWindowCase(t, 0, batch(0, 9))
	c.acquire(" 0-9x1")
	c.ack(0, 9, Accept)
	c.log = []Extent{batch(10, 19)}
	c.Truncate(10)
	c.Expire(1000, c.rules) // the save has failed, and the lock would have expired
	c.acquire(" 10-19x1")
}

// KAFKA-21319
func TestWindow_StartsInsideAnAbortedBatch(t *testing.T) {
	c := newWindowCase(t, 5, Extent{Range{0, 9}, true}, batch(10, 19))
	c.acquire(" 10-19x1")
}

// KAFKA-21380
func TestWindow_FailedSaveDoesNotBypassTheDeadLetters(t *testing.T) {
	c := newWindowCase(t, 0, batch(0, 0))
	c.rules.DeliveryLimit, c.rules.DeadLetters = 1, true
	c.acquire(" 0-0x1")
	c.ack(0, 0, Release)
	c.Changes() // this save fails
	c.Expire(1000, c.rules)
	c.save()
	if due := c.DeadLetters(10); len(due) != 1 || c.StartOffset() != 0 {
		t.Errorf("dead letters %v, start offset %d", due, c.StartOffset())
	}
}
