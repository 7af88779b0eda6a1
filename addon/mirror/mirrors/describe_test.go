package mirrors

import (
	"testing"
	"time"

	"sluice/addon/mirror/status"
	"sluice/protocol/ext/mirror"
)

// The supervisor's broker can learn of a pause before a partition's leader does.
func TestMerge_PausedOnlyOnceEveryLeaderHasStopped(t *testing.T) {
	for leaders, want := range map[status.State]status.State{
		status.Running:  status.Starting,
		status.Starting: status.Starting,
		status.Paused:   status.Paused,
	} {
		m := merge([]status.Report{
			{Goal: mirror.Pause, Overview: &status.Overview{}, Partitions: []status.Partition{{Topic: "t", State: status.Paused}}},
			{Goal: mirror.Run, Partitions: []status.Partition{{Topic: "t", Index: 1, State: leaders}}},
		})
		if m.State != want {
			t.Errorf("with a partition that is %s, the mirror is %s, want %s", leaders, m.State, want)
		}
	}
}

func TestStarted_WaitsOnlyForABlockedMirror(t *testing.T) {
	for _, c := range []struct {
		state status.State
		age   time.Duration
		want  bool
	}{
		{status.Running, 0, true},
		{status.Denied, 0, true},
		{status.Blocked, 10 * time.Second, false},
		{status.Blocked, 30 * time.Second, true},
	} {
		if got := (Mirror{State: c.state, Supervised: true}).Started(c.age); got != c.want {
			t.Errorf("%s after %s: got %t", c.state, c.age, got)
		}
	}
}
