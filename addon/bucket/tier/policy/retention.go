package policy

import (
	"iter"

	"sluice/protocol/ext/keep"
	"sluice/storage/partlog"
)

// RetainFrom returns the log start offset after total retention. It passes only records that have a
// copy, unless uploads are disabled: the others stay until they are uploaded.
func (v *View) RetainFrom() int64 {
	if !v.Log.Tiered {
		return v.LogStartOffset
	}
	start := v.afterRetired()
	if !v.Log.Delete {
		return start
	}
	surplus := v.surplusBytes(start)
	for p := range v.expirable(start) {
		fits := surplus < p.Bytes || !v.Log.SizeRemoves(p.EndOffset > v.NeededFrom)
		if p.EndOffset > v.HighWatermark || fits && !v.expired(p.NewestMs, p.WrittenMs, p.EndOffset) {
			break
		}
		surplus -= p.Bytes
		start = p.EndOffset
	}
	return start
}

// ExpiredTo returns what RetainFrom would if no queue needed a record.
func (v View) ExpiredTo() int64 {
	v.Log.Rule = v.Log.WithoutQueues()
	return v.RetainFrom()
}

// afterRetired returns the log start offset, less the offsets whose copies an earlier leader deleted
// before this replica learned of it. Other offsets without a copy stay, so that reading them fails.
func (v *View) afterRetired() int64 {
	for span := range v.Spans(v.LogStartOffset, v.LocalLogStartOffset) {
		if span.Segment == nil {
			return max(span.From, min(span.To, v.Remote.RetiredTo))
		}
		break
	}
	return v.LogStartOffset
}

// surplusBytes returns how far the log exceeds retention.bytes, or a negative number. A record that is
// in both tiers, or in two copies, counts once.
func (v *View) surplusBytes(start int64) int64 {
	if v.Log.RetentionBytes < 0 {
		return -1
	}
	return bytesOf(v.Parts) + v.Bytes(start, v.CopiedEnd) - v.Log.RetentionBytes
}

func (v *View) expirable(start int64) iter.Seq[partlog.Part] {
	return func(yield func(partlog.Part) bool) {
		for p := range v.copies(start) {
			if more := yield(p); !more {
				return
			}
		}
		for _, p := range v.Parts {
			if more := v.CopyDisabled && yield(p); !more {
				return
			}
		}
	}
}

// copies yields the uploaded ranges from start on.
func (v *View) copies(start int64) iter.Seq[partlog.Part] {
	return func(yield func(partlog.Part) bool) {
		for span := range v.Spans(start, v.CopiedEnd) {
			if span.Segment == nil {
				continue
			}
			p := partlog.Part{
				StartOffset: span.From, EndOffset: min(span.To, v.CopiedEnd), Bytes: span.BytesBefore(v.CopiedEnd),
				NewestMs: span.NewestMs(), WrittenMs: span.StartedMs,
			}
			if more := yield(p); !more {
				return
			}
		}
	}
}

func (v *View) expired(newestMs, writtenMs, endOffset int64) bool {
	return v.Log.Delete && v.Log.Removes(keep.Record{
		AgeMs: v.ageMs(newestMs, endOffset) - v.AheadMs, SinceWriteMs: v.ageMs(writtenMs, endOffset) - v.AheadMs, Needed: endOffset > v.NeededFrom,
	})
}
