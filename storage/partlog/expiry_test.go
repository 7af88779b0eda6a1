package partlog

import (
	"testing"

	"sluice/protocol/record"
)

const (
	dayMs = defaultProducerIDExpirationMs
	// A backfill appends records of backfillTimestampMs at backfillNowMs.
	backfillTimestampMs, backfillNowMs = 1000, 1000 + 2*dayMs
)

// backfill appends two batches of producer 7, and returns them.
func (r *rig) backfill() (batches []record.Batch) {
	r.o.NowMs = backfillNowMs
	for sequence := range int32(2) {
		batches = append(batches, idempotent(r.t, 7, sequence, backfillTimestampMs))
		mustAppend(r.t, r.Log, batches[sequence], backfillNowMs)
	}
	return batches
}

// expectRetries checks that the batches of backfill are recognized.
func (r *rig) expectRetries(what string, nowMs int64) {
	r.t.Helper()
	r.ExpireProducers(nowMs)
	for sequence := range int32(2) {
		info, err := r.AppendAsLeader(idempotent(r.t, 7, sequence, backfillTimestampMs), 1, Client, nowMs)
		expect(r.t, what, []any{info.Duplicate, info.BaseOffset, err}, []any{true, sequence, nil})
	}
}

func TestExpiry_CountsFromTheAppend(t *testing.T) {
	for name, event := range map[string]func(r *rig, batches []record.Batch) *rig{
		"nothing": func(r *rig, _ []record.Batch) *rig { return r },
		"a crash": func(r *rig, _ []record.Batch) *rig { return r.crashed(nil) },
		"restarts, which do not prolong it": func(r *rig, _ []record.Batch) *rig {
			for range 3 {
				r.restart(func() { r.o.NowMs += dayMs / 4 })
				r.add(1) // so that the next stop writes another snapshot
			}
			return r
		},
		"a truncation": func(r *rig, _ []record.Batch) *rig {
			r.add(1)
			r.must(r.TruncateTo(2))
			return r
		},
		"an election": func(r *rig, batches []record.Batch) *rig {
			follower := newRig(r.t)
			for _, b := range batches {
				_, err := follower.AppendAsFollower(b, backfillNowMs)
				r.must(err)
			}
			return follower.restart(func() { follower.o.NowMs = backfillNowMs })
		},
	} {
		r := newRig(t)
		r = event(r, r.backfill())
		r.expectRetries(name, backfillNowMs+dayMs-1)
		active := r.ActiveProducers(backfillNowMs + dayMs - 1)
		if len(active) != 1 || active[0].LastTimestampMs != backfillTimestampMs {
			t.Errorf("%s: the producers are %+v", name, active)
		}
		expect(t, name+": a day after the append", r.ActiveProducers(backfillNowMs+dayMs), "[]")
	}
}

func TestExpiry_OfAForgottenProducer(t *testing.T) {
	b := newBounded(t, 8)
	b.backfill()
	for round := range record.ProducerID(2) { // the second forgets the entry that a search has restored
		flood(t, b.Log, 100*(round+1), 20)
		b.restart(nil)
		b.expectRetries("after a restart", backfillNowMs+dayMs-1)
		expect(t, "the restored entry", b.ActiveProducers(backfillNowMs + dayMs - 1)[0].ProducerID, 7)
	}
	expect(t, "unverified batches", b.unverified, "[]")
}

// Producer 7 has expired on the leader, whose compaction has then removed its last batch.
func TestExpiry_ANewReplicaTakesTheNextSequenceOfAnExpiredProducer(t *testing.T) {
	r := newRig(t)
	for _, b := range []record.Batch{idempotent(t, 7, 0, 1000), batchAt(t, 2, 0, 1)} {
		_, err := r.AppendAsFollower(b, backfillNowMs)
		r.must(err)
	}
	r.restart(func() { r.o.NowMs = backfillNowMs })
	mustAppend(t, r.Log, idempotent(t, 7, 2, backfillNowMs), backfillNowMs)
}
