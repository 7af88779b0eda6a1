package txn

import (
	"testing"

	"sluice/broker/coordinator/machine"
)

// committing returns a harness whose transaction waits for the test to report its markers.
func committing(t *testing.T) (*harness, machine.Token) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
	h.manual = true
	token, err := h.end(id, p, withCommit, clientV2)
	h.wantErr(err, nil)
	return h, token
}

func TestCompletion_OneMarkerRequestAtATime(t *testing.T) {
	h, token := committing(t)
	h.m.ClockMoved(5)
	h.sleep(5 + markerWaitMs)
	if _, answered := h.answers[token]; !answered || len(h.markers) != 1 {
		t.Errorf("answered %v, with the marker requests %+v", answered, h.markers)
	}
}

func TestCompletion_RespondsDuringTheBackoff(t *testing.T) {
	h, token := committing(t)
	h.sleep(markerWaitMs - 1)
	h.report(Partitions{parts("a", 0)})
	h.sleep(1)
	if _, answered := h.answers[token]; !answered || len(h.markers) != 0 {
		t.Errorf("answered %v, with the marker requests %+v", answered, h.markers)
	}
}

func wantNoEffects(t *testing.T, what string, e machine.Effects) {
	t.Helper()
	if len(e.Records)+len(e.Answers)+len(e.Outside) > 0 || e.Settled != nil {
		t.Errorf("%s: %+v", what, e)
	}
}

// A commit, a marker's result or a producer id can arrive when the transactional id has moved on.
func TestCompletion_IgnoresLateEvents(t *testing.T) {
	for name, next := range map[string]*state{"forgotten": nil, "complete": {status: CompleteCommit, partitions: Partitions{parts("a", 0)}}} {
		h := newHarness(t, 2)
		p := h.mustInit(id)
		h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
		h.holdCommits = true
		_, err := h.end(id, p, withCommit, clientV2)
		h.wantErr(err, nil)
		loaded := h.m.Loaded(h.nowMs)
		for range 2 { // the second tombstone finds nothing
			h.seed(next)
		}

		wantNoEffects(t, name+", the decision's commit", h.held[0].Settled(h.nowMs, nil))
		wantNoEffects(t, name+", the load's commit", loaded.Settled(h.nowMs, nil))
		wantNoEffects(t, name+", markers", h.m.MarkersWritten(h.nowMs, id, 0, nil))
		e, err := h.m.AbortTimedOut(h.nowMs, id, 7)
		h.wantErr(err, nil)
		wantNoEffects(t, name+", a producer id", e)
		wantNoEffects(t, name+", another load", h.m.Loaded(h.nowMs))
		if e, due := h.m.Expire(h.nowMs); due {
			t.Errorf("%s: a timer has run: %+v", name, e)
		}
	}
}

func TestLoaded_LeavesARunningCompletion(t *testing.T) {
	h, token := committing(t)
	h.apply(h.m.Loaded(h.nowMs))
	h.report(nil)
	if _, answered := h.answers[token]; !answered {
		t.Error("the request gets no response")
	}
}

func TestAbortOverdue_WaitsForTheMarkers(t *testing.T) {
	h, _ := committing(t)
	deadlineMs := h.nowMs + 60_000
	if !h.m.AbortOverdue(deadlineMs) || h.m.AbortOverdue(deadlineMs+1) {
		t.Error("a transaction without markers is not overdue exactly after its timeout")
	}
	h.report(nil)
	if !h.m.AbortOverdue(deadlineMs + 1) {
		t.Error("a complete transaction is overdue")
	}
}
