package serve

import "testing"

func TestChooseTuning(t *testing.T) {
	for _, test := range []struct {
		name, value string
		cgroup      int64
		want        tuning
	}{
		{"", "", 0, tuning{true, true, true, 0}},
		{"", "", 1e9, tuning{true, true, true, 8e8}},
		{"", "", 1e8, tuning{true, false, true, 8e7}},
		{"GOGC", "200", 1e9, tuning{true, false, false, 8e8}},
		{"GOMEMLIMIT", "off", 1e9, tuning{true, false, false, 0}},
		{"SLUICE_TIMER_SLACK", "off", 0, tuning{false, true, true, 0}},
		{"SLUICE_HEAP_BALLAST", "false", 0, tuning{true, false, true, 0}},
		{"SLUICE_IDLE_GC", "0", 0, tuning{true, true, false, 0}},
	} {
		env := map[string]string{test.name: test.value}
		if got, err := chooseTuning(func(name string) string { return env[name] }, test.cgroup); err != nil || got != test.want {
			t.Errorf("%+v: got %+v, %v", test, got, err)
		}
	}
	if _, err := chooseTuning(func(string) string { return "of" }, 0); err == nil {
		t.Error("a misspelled switch was accepted")
	}
}

func TestReleasePolicy_RepeatsOnceAfterABurst(t *testing.T) {
	var policy releasePolicy
	for interval := range 100 {
		want := interval == 1 || interval == 1+followUpIntervals
		if got := policy.due(200 << 20); got != want {
			t.Errorf("interval %d: due = %t", interval, got)
		}
	}
}

func TestReleasePolicy_LargeHeapIgnoresATrickle(t *testing.T) {
	policy := releasePolicy{scannable: 200 << 20}
	for interval := range uint64(402) {
		if got := policy.due(interval * 512 << 10); got != (interval == 401) {
			t.Errorf("interval %d: due = %t", interval, got)
		}
	}
}
