package controller

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"sluice/replication/metadata"
)

// An operation that waits for a commit fails when its leader resigns, and not at its own deadline
// (KAFKA-20914).
func TestCluster_ResignationFailsWaitingOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stop()
		voters := []int32{1, 2, 3}
		for _, id := range voters {
			w.add(id, voters, nil)
		}
		leader := w.active()
		registerOn(t, leader)
		w.isolate(leader.id, true)
		if err := w.create(leader, "a"); err == nil || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the isolated leader returns %v", err)
		}
		w.isolate(leader.id, false)
	})
}

func TestCluster_StopCompletesWrittenOperations(t *testing.T) {
	for isolated, want := range map[bool]error{false: nil, true: ErrNotController} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			defer w.stop()
			voters := []int32{1, 2, 3}
			for _, id := range voters {
				w.add(id, voters, nil)
			}
			leader := w.active()
			registerOn(t, leader)
			if isolated {
				w.isolate(leader.id, true)
			}
			c := leader.Controller
			_, err := c.Do(t.Context(), func(m *metadata.Machine, nowMs int64) (metadata.Result, error) {
				go c.Close()
				<-c.closing
				return createTopic("a", 1)(m, nowMs)
			})
			if !errors.Is(err, want) {
				t.Errorf("isolated=%t: %v, want %v", isolated, err, want)
			}
		})
	}
}
