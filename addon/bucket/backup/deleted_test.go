package backup

import (
	"fmt"
	"testing"
	"time"

	"sluice/protocol/uuid"
)

func TestNoteDeletions_CountsRunningTime(t *testing.T) {
	const grace = 100 * time.Second
	previous := &State{RunMs: 5000, Topics: []Topic{{Name: "t", ID: uuid.UUID{1}, Configs: map[string]string{tieredKey: "true"}}}}
	now := time.Unix(0, 0)
	for _, step := range []struct {
		runMs int64
		want  string // the quarters of each deletion
	}{{5000, "[1]"}, {29_999, "[1]"}, {30_000, "[2]"}, {104_999, "[4]"}, {105_000, "[]"}} {
		next := &State{RunMs: step.runMs}
		next.NoteDeletions(previous, "key", now, grace)
		quarters := []int64{}
		for _, d := range next.Deleted {
			quarters = append(quarters, d.Quarters)
		}
		if fmt.Sprint(quarters) != step.want {
			t.Errorf("after %d ms: %v, want %s", step.runMs, quarters, step.want)
		}
		previous = next
		now = now.AddDate(0, 1, 0)
	}
}
