package compact

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

const (
	hourMs = 3_600_000
	dayMs  = 24 * hourMs
)

// skews give the distance of a log's nth timestamp from the broker's time.
var skews = map[string]func(n int64) int64{
	"current":         func(int64) int64 { return 0 },
	"old":             func(int64) int64 { return -30 * dayMs },
	"a backfill":      func(n int64) int64 { return -30*dayMs + n*60_000 },
	"future":          func(int64) int64 { return 30 * dayMs },
	"old and current": func(n int64) int64 { return -30 * dayMs * (n % 2) },
	"old and future":  func(n int64) int64 { return 30*dayMs - 60*dayMs*(n%2) },
}

// work counts what a log's upkeep has done.
type work struct{ appendedBytes, rewrittenBytes, segments int64 }

// trickle appends a record with a new key each second, and calls upkeep after each.
func (w *world) trickle(records int64, skew func(int64) int64, upkeep func(*work)) (done work) {
	w.nowMs += 100 * dayMs
	bases := map[int64]bool{}
	for n := range records {
		w.nowMs += 1000
		r := record.Record{TimestampMs: w.nowMs + skew(n), Key: fmt.Append(nil, n), Value: []byte(strings.Repeat("v", 100))}
		b, err := record.NewBuilder(record.Unattributed()).Add(r).Build()
		if err != nil {
			w.t.Fatal(err)
		}
		w.add(b, record.Client)
		_, active := w.log.Closed()
		bases[active] = true
		done.appendedBytes += int64(len(b))
		upkeep(&done)
	}
	done.segments = int64(len(bases))
	return done
}

// cleanIfDue does what the cleaner does with a log in each round.
func (w *world) cleanIfDue(done *work) {
	if err := w.log.Roll(w.nowMs-w.policy.MaxLagMs, w.nowMs); err != nil {
		w.t.Fatal(err)
	}
	if w.candidate().Due(w.policy) {
		w.clean()
		done.rewrittenBytes += w.stats.WrittenBytes
	}
}

// checkSegments allows twice the segments that the bytes need.
func (done work) checkSegments(t *testing.T, c *partlog.Config) {
	t.Helper()
	if needed := done.appendedBytes/int64(c.SegmentBytes) + 1; done.segments > 2*needed {
		t.Errorf("%d segments for %d bytes, which fit %d", done.segments, done.appendedBytes, needed)
	}
}

func TestTimestamps_CompactionFollowsTheNewBytes(t *testing.T) {
	for name, skew := range skews {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, vfs.NewMem())
			w.policy.MinCleanableRatio, w.policy.MaxLagMs = 0.5, hourMs
			done := w.trickle(600, skew, w.cleanIfDue)
			done.checkSegments(t, w.config)
			// With that ratio, each compaction finds a log that is twice as large as the last.
			if done.rewrittenBytes > 2*done.appendedBytes {
				t.Errorf("%d bytes were rewritten for %d new ones", done.rewrittenBytes, done.appendedBytes)
			}
		})
	}
}

func TestTimestamps_AnIdleLogIsCompactedInTime(t *testing.T) {
	for _, name := range []string{"current", "old"} {
		w := newWorld(t, vfs.NewMem())
		w.policy.MinCleanableRatio, w.policy.MaxLagMs = 1, hourMs
		w.trickle(1, skews[name], w.cleanIfDue)
		if compacted := w.cleanedTo == 1; compacted != (name == "old") {
			t.Errorf("%s: the first record is compacted at once: %v", name, compacted)
		}
		w.trickle(50, skews[name], w.cleanIfDue)
		w.nowMs += hourMs + 1
		w.cleanIfDue(new(work))
		if w.cleanedTo != w.log.LogEndOffset() {
			t.Errorf("%s: compacted up to %d of %d", name, w.cleanedTo, w.log.LogEndOffset())
		}
	}
}

// offload applies local retention as tiered storage does after each upload.
func (w *world) offload(*work) {
	_, active := w.log.Closed()
	w.log.SetCopied(active, 3)
	if _, err := w.log.Retain(w.nowMs, w.highWatermark()); err != nil {
		w.t.Fatal(err)
	}
}

// Each segment of a tiered log is an upload.
func TestTimestamps_UploadsFollowTheNewBytes(t *testing.T) {
	for name, skew := range skews {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, vfs.NewMem())
			w.disk.FS.(*vfs.Mem).SetClock(func() int64 { return w.nowMs })
			w.config.Compact, w.config.Tiered, w.config.LocalRetentionMs, w.config.LocalRetentionBytes = false, true, hourMs, -1
			w.trickle(600, skew, w.offload).checkSegments(t, w.config)
			w.nowMs += hourMs + 1
			w.offload(nil) // rolls
			w.offload(nil)
			if start, end := w.log.LocalLogStartOffset(), w.log.LogEndOffset(); start != end {
				t.Errorf("an idle log keeps the offsets from %d to %d", start, end)
			}
		})
	}
}

// Retention runs at an interval, and may start one segment each time.
func TestTimestamps_RetentionFollowsTheNewBytes(t *testing.T) {
	for name, skew := range skews {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, vfs.NewMem())
			w.config.Compact, w.config.Delete, w.config.RetentionMs = false, true, hourMs
			w.trickle(600, skew, func(*work) {
				if w.log.LogEndOffset()%60 != 0 {
					return
				}
				if _, err := w.log.Retain(w.nowMs, math.MaxInt64); err != nil {
					t.Fatal(err)
				}
			}).checkSegments(t, w.config)
		})
	}
}
