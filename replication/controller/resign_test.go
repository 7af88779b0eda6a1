package controller

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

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

// An isolated leader commits nothing, so each operation stays in its log and waits.
func TestCluster_OnlyAClientsOperationDelaysAStop(t *testing.T) {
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
		c := leader.Controller
		delaysAStop := func(op metadata.Op) bool {
			c.Begin(op, func(kmsg.Response, error) {})
			synctest.Wait()
			waits := make(chan bool)
			c.calls <- func() { waits <- c.clientWaits() }
			return <-waits
		}
		forABroker := func(m *metadata.Machine, nowMs int64) (metadata.Result, error) {
			result, err := createTopic("a", 1)(m, nowMs)
			result.Response = kmsg.NewPtrAlterPartitionResponse()
			return result, err
		}
		if delaysAStop(forABroker) {
			t.Error("a broker's operation delays the stop")
		}
		if !delaysAStop(createTopic("b", 1)) {
			t.Error("a client's operation does not delay the stop")
		}
	})
}

// The leader's goroutine waits, as for a stalled disk. No fetch times out, since no time passes.
func TestCluster_StepDownNeedsNoDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stop()
		voters := []int32{1, 2, 3}
		var nodes []*node
		for _, id := range voters {
			nodes = append(nodes, w.add(id, voters, nil))
		}
		leader := w.active()
		registerOn(t, leader)
		synctest.Wait()
		active := func() (ids []int32) {
			synctest.Wait()
			for _, n := range nodes {
				if n != leader && n.Active() {
					ids = append(ids, n.id)
				}
			}
			return ids
		}
		nodes[leader.id%3].StepDown(metadata.NoBroker)
		if ids := active(); len(ids) > 0 || !leader.Active() {
			t.Fatalf("a follower has stepped down, and %v lead", ids)
		}

		resume := make(chan struct{})
		leader.calls <- func() { <-resume }
		leader.StepDown(metadata.NoBroker)
		if ids := active(); len(ids) != 1 {
			t.Errorf("%v have taken over", ids)
		}
		close(resume)
		if next := w.active(); next == leader || w.create(next, "a") != nil {
			t.Errorf("node %d leads, and cannot commit or is the old leader", next.id)
		}
	})
}
