package group

import (
	"fmt"
	"testing"
)

func TestConsumer_BurstOfJoinsSharesOneAssignment(t *testing.T) {
	h := newConsumerHarness(t) // the assignment interval is 0
	join := func(i int) { h.send((&consumer{id: fmt.Sprint(i), topics: []string{topicA}}).request()) }
	targets := map[int32]bool{}
	for i := range 100 {
		join(i)
		targets[h.m.consumer("g").target.Epoch] = true
	}
	if len(targets) != smallGroup {
		t.Errorf("the assignor ran %d times, want %d", len(targets), smallGroup)
	}
	h.nowMs += 100
	join(0)
	h.wantGroup("consumer Reconciling 100")
}
