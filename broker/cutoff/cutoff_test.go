package cutoff

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"sluice/replication/metadata"
)

func TestWatch_ClosesConnectionsOnlyWithoutVotersAndFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var unanswered, closed atomic.Bool
		w := New(Options{Timeout: 2 * time.Second, Unanswered: unanswered.Load, CloseQuiet: func(time.Duration) { closed.Store(true) }, Log: zap.NewNop()})
		go w.Run(t.Context())
		for _, step := range []struct {
			name                    string
			voters, followers, want bool
		}{
			{"it has never had a follower", false, false, false},
			{"only the controllers are gone", false, true, false},
			{"it is cut off", false, false, true},
			{"it is connected again", true, true, false},
			{"it leads nothing", true, false, false},
		} {
			unanswered.Store(!step.voters)
			for i := range 8 {
				if step.followers {
					w.FollowerFetched()
				}
				time.Sleep(500 * time.Millisecond)
				if i == 0 { // it needs a check to notice the change
					closed.Store(false)
				}
			}
			topic := &metadata.Topic{Partitions: []metadata.Partition{{ISR: []metadata.BrokerID{1, 2}}, {ISR: []metadata.BrokerID{1}}}}
			if replicated, alone := w.Replaced(topic, 0), w.Replaced(topic, 1); replicated != step.want || alone {
				t.Errorf("%s: Replaced is %v with a follower, and %v without", step.name, replicated, alone)
			}
			if short, long := w.FetchWait(0), w.FetchWait(time.Minute); closed.Load() != step.want || (short == long) != step.want {
				t.Errorf("%s: closed is %v, and a Fetch waits for %v to %v", step.name, closed.Load(), short, long)
			}
		}
	})
}
