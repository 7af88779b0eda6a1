package queue

import (
	"strings"
	"testing"

	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

func TestDescribe_ShowsTroubleOnlyIfThereIsAny(t *testing.T) {
	const counts = "READY IN-FLIGHT DELAYED BLOCKED DYING UNSCANNED OLDEST"
	for want, status := range map[string]queuewire.Status{
		counts + " DEAD q t 0 0 0 0 0 0 0 - 0 TOPIC PARTITION " + counts + " PROBLEM t 0 0 0 0 0 0 0 - -": {},
		counts + " DEAD UNCOMMITTED TIMEOUTS LOST q t 0 0 0 0 0 0 0 - 0 1 2 3 TOPIC PARTITION " + counts + " UNCOMMITTED TIMEOUTS LOST PROBLEM t 0 0 0 0 0 0 0 - 1 2 3 why": {
			Counts: queue.Counts{Uncommitted: 1}, Mishaps: queuewire.Mishaps{LockTimeouts: 2, Lost: 3}, Problem: "why",
		},
	} {
		var out strings.Builder
		d := queue.Description{Name: "q", Topics: []string{"t"}, Counts: status.Counts, Mishaps: status.Mishaps, Partitions: []queue.Partition{{Topic: "t", Status: status}}}
		err := writeDescription(&out, d)
		got := strings.Join(strings.Fields(out.String()), " ")
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("got %s (%v)\nwant %s", got, err, want)
		}
	}
}
