package group

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// recordsOfType counts the values and tombstones of one type in the log.
func (h *harness) recordsOfType(keyType int16) (count int) {
	for _, l := range h.log {
		if !l.ends && int16(binary.BigEndian.Uint16(l.key)) == keyType {
			count++
		}
	}
	return count
}

// wantRegexJobs checks how many jobs wait for drain.
func (h *consumerHarness) wantRegexJobs(want int) {
	h.t.Helper()
	got := 0
	for _, request := range h.outside {
		if _, ok := request.(*RegexJob); ok {
			got++
		}
	}
	if got != want {
		h.t.Fatalf("%d regex jobs, want %d", got, want)
	}
}

func TestValidateRegex(t *testing.T) {
	for _, c := range []struct{ name, pattern, wantProblem string }{
		{"the longest", strings.Repeat("a", maxRegexBytes), ""},
		{"the largest", strings.Repeat(".{1000}", 16) + "b{366}", ""},
		{"a repeated literal", "(?:abcdefghijklmnopq){1000}", "expression too large"},
		{"a syntax error", "[", "missing closing ]"},
	} {
		err := validateRegex(c.pattern)
		if (err == nil) != (c.wantProblem == "") || err != nil && !strings.Contains(err.Error(), c.wantProblem) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

// onlyTopic is a client that may describe one topic.
type onlyTopic string

func (o onlyTopic) MayDescribe(topic string) bool { return topic == string(o) }

func TestRegex_MatchesOnlyTopicsThatTheClientMayDescribe(t *testing.T) {
	h := newConsumerHarness(t)
	req := (&consumer{id: "x", regex: ".*"}).request()
	req.Viewer = onlyTopic(topicB)
	h.send(req)
	h.drain()
	if got := h.m.consumer("g").matches(".*"); !slices.Equal(got, []string{topicB}) {
		t.Errorf("the regex matches %q", got)
	}
}

func TestRegex_IsMatchedAgainOnlyAfterALoginWithOtherGroups(t *testing.T) {
	h := newConsumerHarness(t)
	x := &consumer{id: "x", regex: ".*"}
	for i, step := range []struct {
		userGroups uint32
		visible    string
		jobs       int
	}{{1, topicA, 1}, {1, topicA, 0}, {2, topicB, 1}, {2, topicB, 0}} {
		req := x.request()
		req.UserGroups, req.Viewer = step.userGroups, onlyTopic(step.visible)
		x.accept(h.send(req))
		h.wantRegexJobs(step.jobs)
		h.drain()
		if got := h.m.consumer("g").matches(".*"); !slices.Equal(got, []string{step.visible}) {
			t.Errorf("after heartbeat %d, the regex matches %q", i, got)
		}
	}
}

func TestRegex_IsStaleUntilItHasBeenMatched(t *testing.T) {
	h := newConsumerHarness(t)
	absent := h.m.HasStaleRegexes("g")
	h.beat(&consumer{id: "x", regex: ".*"}, "1:")
	joined := h.m.HasStaleRegexes("g")
	h.drain()
	if matched := h.m.HasStaleRegexes("g"); absent || !joined || matched {
		t.Errorf("stale without the group: %t, after the join: %t, after the match: %t", absent, joined, matched)
	}
}

func TestRegexJob_StopsWhenAsked(t *testing.T) {
	h := newConsumerHarness(t)
	h.beat(&consumer{id: "x", regex: ".*"}, "1:")
	if h.outside[0].(*RegexJob).Run(func() bool { return false }) {
		t.Error("the job ran to its end")
	}
}

func TestRegex_RunsOneJobAtATimeAndWaitsAfterARefusedResult(t *testing.T) {
	h := newConsumerHarness(t)
	x := &consumer{id: "x", regex: "b"}
	h.beat(x, "1:")
	h.beat(x, "1:")
	h.wantRegexJobs(1)
	h.logRefuses = true
	h.drain()
	h.logRefuses = false
	h.beat(x, "1:")
	h.wantRegexJobs(0)
	h.sleep(writeRetryMs)
	h.beat(x, "1:")
	h.wantRegexJobs(1)
}

func TestRegex_ThatNoMemberUsesIsNotLogged(t *testing.T) {
	h := newConsumerHarness(t)
	x := &consumer{id: "x", regex: "b"}
	h.beat(x, "1:")
	h.beatAt(*x, leaveEpoch, nil)
	h.drain()
	if got := h.recordsOfType(logrecord.KeyConsumerRegex); got != 0 {
		t.Errorf("%d records", got)
	}
}

func TestRegex_IsLoggedOnceWhileItsMatchesStay(t *testing.T) {
	h := newConsumerHarness(t)
	x, y := &consumer{id: "x", regex: "b"}, &consumer{id: "y", regex: "b"}
	h.beat(x, "1:")
	h.drain()
	h.setTopic("c", uuid.UUID{0xc}, 1)
	h.beatAt(*y, joinEpoch, nil)
	h.drain()
	h.beatAt(*y, leaveEpoch, nil)
	if got := h.recordsOfType(logrecord.KeyConsumerRegex); got != 1 {
		t.Errorf("%d records", got)
	}
}

func TestRegex_ThatMatchesNothingStartsNoRebalance(t *testing.T) {
	h := newConsumerHarness(t)
	h.group.AssignmentIntervalMs = 1000
	x := onA("x")
	h.beat(x, "2: a0 a1 a2 a3")
	x.topics = []string{topicB} // its target is now outdated, but not because of the regex
	h.beat(x, "2:")
	h.drain()
	h.beatAt(consumer{id: "y", regex: "none"}, joinEpoch, nil)
	h.wantCauses()
}
