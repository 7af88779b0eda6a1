package mirrors

import (
	"testing"
	"time"

	"sluice/internal/contract/mirror"
)

// The supervisor's broker can learn of a pause before a partition's leader does.
func TestMerge_PausedOnlyOnceEveryLeaderHasStopped(t *testing.T) {
	for leaders, want := range map[mirror.State]mirror.State{
		mirror.Running:  mirror.Starting,
		mirror.Starting: mirror.Starting,
		mirror.Paused:   mirror.Paused,
	} {
		m := merge([]mirror.Report{
			{Goal: mirror.Pause, Overview: &mirror.Overview{}, Partitions: []mirror.Partition{{Topic: "t", Condition: mirror.Condition{State: mirror.Paused}}}},
			{Goal: mirror.Run, Partitions: []mirror.Partition{{Topic: "t", Index: 1, Condition: mirror.Condition{State: leaders}}}},
		})
		if m.State != want {
			t.Errorf("with a partition that is %s, the mirror is %s, want %s", leaders, m.State, want)
		}
	}
}

func TestStarted_WaitsOnlyForABlockedMirror(t *testing.T) {
	for _, c := range []struct {
		state mirror.State
		age   time.Duration
		want  bool
	}{
		{mirror.Running, 0, true},
		{mirror.Denied, 0, true},
		{mirror.Blocked, 10 * time.Second, false},
		{mirror.Blocked, 30 * time.Second, true},
	} {
		if got := (Mirror{State: c.state, Supervised: true}).Started(c.age); got != c.want {
			t.Errorf("%s after %s: got %t", c.state, c.age, got)
		}
	}
}
