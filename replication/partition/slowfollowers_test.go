package partition

import (
	"slices"
	"testing"
)

const slowLagMs, slowMinimum = 30_000, 2

// trio is a leader of three replicas, in which broker 2 keeps up. The controller accepts each proposal.
type trio struct {
	*State
	t          *testing.T
	end, nowMs int64
}

func newTrio(t *testing.T) *trio {
	r := &trio{State: NewState(1, 0, 0, 0), t: t, nowMs: 1000}
	r.Register(Registration{Replicas: []BrokerID{1, 2, 3}, ISR: []BrokerID{1, 2, 3}, Leader: 1}, 0, r.nowMs)
	r.fetch(3)
	return r
}

func (r *trio) decide(p *Proposal) {
	if p != nil {
		var isr []BrokerID
		for _, m := range p.ISR {
			isr = append(isr, m.Broker)
		}
		r.Decided(p, Taken, isr, p.LeaderEpoch, p.Epoch+1)
	}
	r.AdvanceHighWatermark(r.end, slowMinimum, r.nowMs, slowLagMs, serves)
}

// fetch lets a follower catch up, and join if it may.
func (r *trio) fetch(id BrokerID) { r.fetchAt(id, r.end, AnyBrokerEpoch) }

func (r *trio) fetchAt(id BrokerID, offset int64, epoch BrokerEpoch) {
	r.nowMs++
	q := FollowerFetch{Broker: id, BrokerEpoch: epoch, FetchOffset: offset, LeaderEndOffset: r.end, NowMs: r.nowMs}
	if _, err := r.FollowerFetched(q, 0, serves); err != nil {
		r.t.Fatal(err)
	}
	if !r.JoinsTooEarly(id, r.end, slowMinimum, r.nowMs, slowLagMs) {
		r.decide(r.ProposeGrowth(id, serves, 1))
	}
	r.decide(nil)
}

// write appends a record that broker 3 does not fetch, and reports whether it had to wait for that.
func (r *trio) write() (waited bool) {
	r.end++
	r.fetch(2)
	if r.HighWatermark() == r.end {
		return false
	}
	r.nowMs += 1000
	r.decide(r.withoutSlow())
	if r.HighWatermark() != r.end || r.InSync(3) {
		r.t.Fatalf("high watermark %d of %d, with the ISR %v", r.HighWatermark(), r.end, r.Registration().ISR)
	}
	return true
}

func (r *trio) withoutSlow() *Proposal {
	return r.ProposeWithoutSlow(r.end, slowMinimum, r.nowMs, slowLagMs, 1)
}

func TestSlowFollower_ReturnsAtOnceAfterARarePause(t *testing.T) {
	r := newTrio(t)
	for range 3 {
		waits := []bool{r.write(), r.write()}
		r.fetch(3)
		if !slices.Equal(waits, []bool{true, false}) || !r.InSync(3) {
			t.Fatalf("the writes wait: %v; then the ISR is %v", waits, r.Registration().ISR)
		}
		r.nowMs += 2 * slowLagMs
	}
}

func TestSlowFollower_DoesNotFlap(t *testing.T) {
	r, waits := newTrio(t), 0
	for r.nowMs < 10*slowLagMs {
		if r.write() {
			waits++
		}
		r.nowMs += 2000
		r.fetch(3)
	}
	if waits < 9 || waits > 11 {
		t.Errorf("it was removed %d times in 10 periods of lag time", waits)
	}
}

func TestSlowFollower_ReturnsWhenTheISRNeedsIt(t *testing.T) {
	r := newTrio(t)
	for range 2 {
		r.write()
		r.fetch(3)
	}
	if r.InSync(3) {
		t.Fatal("it is back after the second removal")
	}
	r.decide(r.proposeWithout([]BrokerID{2}, 1))
	r.fetch(3)
	if !r.InSync(3) {
		t.Error("it stays out of an ISR below its minimum")
	}
}

func TestProposeWithoutSlow_KeepsTheMinimumAndOneProposal(t *testing.T) {
	r := newTrio(t)
	r.end++
	if p := r.withoutSlow(); p != nil {
		t.Errorf("with two slow followers, it proposes %+v", p)
	}
	r.fetch(2)
	first, second := r.withoutSlow(), r.withoutSlow()
	r.decide(nil)
	if first == nil || second != nil || r.HighWatermark() != 0 {
		t.Errorf("it proposes %+v and %+v, and has committed %d records before the decision", first, second, r.HighWatermark())
	}
}

// Broker 3 returns at once after its first removal, and is removed again after a while.
func TestSlowFollower_StaysOutOnlyIfSlowAgainSoon(t *testing.T) {
	for afterMs, outMs := range map[int64]int64{slowLagMs: slowLagMs, slowLagMs + 1: 0} {
		r := newTrio(t)
		r.write()
		againMs := r.nowMs + afterMs
		r.fetch(3)
		r.end++
		r.fetch(2)
		r.nowMs = againMs
		r.decide(r.withoutSlow())
		if !r.excludedFor(outMs) {
			t.Errorf("slow again after %d ms: it does not stay out for %d ms", afterMs, outMs)
		}
	}
}

// excludedFor reports whether broker 3 may join after that time, and no sooner.
func (r *trio) excludedFor(ms int64) bool {
	tooEarly := func(atMs int64) bool { return r.JoinsTooEarly(3, r.end, slowMinimum, atMs, slowLagMs) }
	return tooEarly(r.nowMs+ms-1) && !tooEarly(r.nowMs+ms)
}

func TestSlowFollower_StaysOutAgainAfterAnEarlyReturn(t *testing.T) {
	r := newTrio(t)
	for range 2 {
		r.write()
		r.fetch(3)
	}
	r.decide(r.proposeWithout([]BrokerID{2}, 1))
	r.fetch(3) // joins, because the ISR needs it
	r.fetch(3)
	if !r.write() || !r.excludedFor(slowLagMs) {
		t.Error("its third removal does not count")
	}
}

func TestSlowFollower_OnePauseCountsOnce(t *testing.T) {
	r := newTrio(t)
	r.write()
	r.decide(r.withoutSlow()) // for another write that has waited
	r.fetch(3)
	if !r.InSync(3) {
		t.Error("it stays out after one pause")
	}
}

func TestSlowFollower_DoesNotCountAgainstAnother(t *testing.T) {
	r := newTrio(t)
	r.write()
	r.fetch(2)
	r.fetch(3)
	r.end++
	r.fetch(3)
	r.decide(r.withoutSlow())
	removed := !r.InSync(2)
	r.fetch(2)
	if !removed || !r.InSync(2) {
		t.Errorf("after its first pause, broker 2 is removed: %t; then the ISR is %v", removed, r.Registration().ISR)
	}
}

// Broker 3 has been removed, and catches up without joining. Then it lacks a new record.
func TestSlowFollower_IsAwaitedOnceItHasCaughtUp(t *testing.T) {
	for name, test := range map[string]struct {
		caughtUpAfterMs, silentMs int64
		awaited                   bool
	}{
		"at its removal":         {caughtUpAfterMs: 0, awaited: false},
		"after its removal":      {caughtUpAfterMs: 1, awaited: true},
		"for the whole lag time": {caughtUpAfterMs: 1, silentMs: slowLagMs, awaited: true},
		"but no longer":          {caughtUpAfterMs: 1, silentMs: slowLagMs + 1, awaited: false},
	} {
		r := newTrio(t)
		r.write()
		r.nowMs += test.caughtUpAfterMs
		q := FollowerFetch{Broker: 3, BrokerEpoch: AnyBrokerEpoch, FetchOffset: r.end, LeaderEndOffset: r.end, NowMs: r.nowMs}
		if _, err := r.FollowerFetched(q, 0, serves); err != nil {
			t.Fatal(err)
		}
		r.end++
		r.nowMs += test.silentMs - 1 // the fetch takes 1 ms
		r.fetch(2)
		if awaited := r.HighWatermark() < r.end; awaited != test.awaited {
			t.Errorf("%s: awaited is %t", name, awaited)
		}
	}
}

func TestEnoughHave_CountsOnlyTheISROfALeader(t *testing.T) {
	r := newTrio(t)
	r.write()
	if !r.EnoughHave(r.end, slowMinimum) {
		t.Error("a follower outside the ISR counts against it")
	}
	r.Register(Registration{Replicas: []BrokerID{1, 2, 3}, ISR: []BrokerID{1, 2}, Leader: 2, LeaderEpoch: 1, Epoch: 2}, r.end, r.nowMs)
	if r.EnoughHave(r.end, slowMinimum) {
		t.Error("a former leader vouches for the other replicas")
	}
}
