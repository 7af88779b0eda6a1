package partlog

import (
	"fmt"
	"testing"

	"sluice/storage/segment"
)

// A cleaner of temporary files removes old segments under the log.
func (r *rig) loseFiles(bases ...int64) *rig {
	for _, base := range bases {
		entries, err := r.mem.ReadDir("/t-0")
		r.must(err)
		for _, e := range entries {
			if at, _, ok := segment.ParseFileName(e.Name()); ok && at == base {
				r.must(r.mem.Remove("/t-0/" + e.Name()))
			}
		}
	}
	return r
}

func TestRetain_DeletesAMissingSegmentWhenItIsDue(t *testing.T) {
	for _, fromWrite := range []bool{false, true} {
		for _, restarted := range []bool{false, true} {
			t.Run(fmt.Sprintf("from the write %v, restarted %v", fromWrite, restarted), func(t *testing.T) {
				r := configured(t, func(c *Config) { c.RetentionMs, c.RetainsFromWrite, c.WaitsForQueues = 5000, fromWrite, true }, 2, 2, 2, 2)
				if restarted {
					r.restart(nil)
				}
				for _, s := range r.list() {
					r.must(s.SetModified(1000))
				}
				r.loseFiles(0, 2)
				expect(t, "before the records expire", r.retain(2000), 0)
				r.SetNeededFrom(2)
				expect(t, "while a queue needs the second", r.retain(10_000), 1)
				r.SetNeededFrom(6)
				expect(t, "once it does not", r.retain(10_000), 2)
				r.must(r.Purge())
				r.add(1)
				r.restart(nil)
				expect(t, "offsets", []int64{r.LogStartOffset(), r.LogEndOffset()}, []int64{6, 9})
			})
		}
	}
}

// Other replicas may still have the records, and follow this log's start.
func TestRetain_AMissingSegmentIsAsNewAsTheNext(t *testing.T) {
	r := configured(t, func(c *Config) { c.RetentionMs, c.RetainsFromWrite = 5000, true }, 2, 2, 2)
	r.must(r.list()[1].SetModified(20_000))
	r.must(r.list()[2].SetModified(40_000))
	r.loseFiles(0)
	expect(t, "with old timestamps", r.retain(25_000), 0)
	expect(t, "after the next one's write has expired", r.retain(25_001), 2)
}

func TestRetain_FailsWithoutItsDirectory(t *testing.T) {
	for _, fromWrite := range []bool{false, true} {
		r := configured(t, func(c *Config) { c.RetentionMs, c.RetainsFromWrite = 5000, fromWrite }, 2, 2)
		r.must(r.mem.RemoveAll("/t-0"))
		_, err := r.Retain(10_000, r.LogEndOffset())
		expect(t, "the error", typeOf(err), "*partlog.Fault")
	}
}
