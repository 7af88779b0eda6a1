package await

// The histories that the seeded model reaches too rarely.

import (
	"context"
	"fmt"
	"testing"

	"sluice/client/groups"
	"sluice/client/offsets"
	"sluice/client/queue"
)

// elusiveJob is a queue whose one job moves on to a counted partition during every count.
type elusiveJob struct {
	cluster
	end int64
}

func (e *elusiveJob) queue(context.Context, string) (queue.Description, error) {
	e.end++
	return queue.Description{Topics: []string{"q"}}, nil
}

func (e *elusiveJob) logs(context.Context, []string) map[string]offsets.Topic {
	return map[string]offsets.Topic{"q": {Partitions: map[int32]offsets.Log{0: {Range: offsets.Range{End: e.end}}}}}
}

func TestQueueEmpty_NoticesAJobThatEveryCountMisses(t *testing.T) {
	err := queueEmpty(t.Context(), new(elusiveJob), "q")
	if fmt.Sprint(err) != "topic q is still receiving records" {
		t.Errorf("got %v", err)
	}
}

func TestMayFetch_RebalancingGroupCountsForItsClientIDs(t *testing.T) {
	g := &groups.Group{State: "PreparingRebalance", Members: []groups.Member{{ClientID: "app"}}}
	for clientID, want := range map[string]bool{"app": true, "other": false} {
		if got := mayFetch(g, clientID, groups.Partition{Topic: "t"}); got != want {
			t.Errorf("%s: got %v", clientID, got)
		}
	}
}

func TestMayFetch_AbandonedGroupDoesNot(t *testing.T) {
	g := &groups.Group{State: abandoned, Members: []groups.Member{{ClientID: "app"}}}
	if mayFetch(g, "app", groups.Partition{Topic: "t"}) {
		t.Error("it counts")
	}
}
