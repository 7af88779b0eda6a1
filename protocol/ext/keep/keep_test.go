package keep

import "testing"

func TestRule(t *testing.T) {
	const limit, old, young = 100, 101, 100
	finished, job := Record{AgeMs: old, SinceWriteMs: old}, Record{AgeMs: old, SinceWriteMs: old, Needed: true}
	backfill, fresh := Record{AgeMs: old, SinceWriteMs: young}, Record{AgeMs: young, SinceWriteMs: old}
	for name, test := range map[string]struct {
		change func(*Settings)
		goes   [3]bool // finished, job, backfill
	}{
		"built in":          {func(*Settings) {}, [3]bool{true, false, false}},
		"the brokers'":      {func(s *Settings) { s.ChosenBy = Brokers }, [3]bool{true, false, true}},
		"the topic's":       {func(s *Settings) { s.ChosenBy = Topic }, [3]bool{true, true, true}},
		"told to wait":      {func(s *Settings) { s.ChosenBy, s.Waits = Topic, new(true) }, [3]bool{true, false, true}},
		"told not to wait":  {func(s *Settings) { s.Waits = new(false) }, [3]bool{true, true, false}},
		"a copy that waits": {func(s *Settings) { s.Copy, s.Waits, s.FinishedMs = true, new(true), limit }, [3]bool{}},
		"another copy":      {func(s *Settings) { s.Copy, s.Waits = true, new(false) }, [3]bool{true, true, false}},
		// What release 0.10 has stored on the topics that its queues created.
		"a finished retention": {func(s *Settings) { s.ChosenBy, s.RetentionMs, s.FinishedMs = Topic, -1, limit }, [3]bool{true, false, true}},
		"none":                 {func(s *Settings) { s.ChosenBy, s.RetentionMs = Topic, -1 }, [3]bool{}},
	} {
		s := Settings{RetentionMs: limit, FinishedMs: -1}
		test.change(&s)
		r := Of(s)
		if got := [3]bool{r.Removes(finished), r.Removes(job), r.Removes(backfill)}; got != test.goes || r.Removes(fresh) {
			t.Errorf("%s: removes %v, want %v; a fresh record: %v", name, got, test.goes, r.Removes(fresh))
		}
		if drops := r.JobsMs() >= 0; drops != test.goes[1] {
			t.Errorf("%s: JobsMs is %d", name, r.JobsMs())
		}
	}
}
