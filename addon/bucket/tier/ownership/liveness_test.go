package ownership

import (
	"testing"
	"time"

	"sluice/addon/bucket/term"
	"sluice/protocol/uuid"
)

func TestObservation_AHeartbeatOfAnEarlierTermProvesNothing(t *testing.T) {
	newest := term.Term{Number: 5, HeartbeatMs: 1000}
	for number, want := range map[int64]Liveness{0: Alive, 4: Undecided, 5: Alive, 6: Alive} {
		beats := map[string]term.Heartbeat{"1": {Term: number, Token: uuid.UUID{1}}}
		o := Observation{}.With(Sample{Newest: newest}).With(Sample{Newest: newest, Heartbeats: beats, Began: time.Hour, Ended: time.Hour})
		if got := o.Judge(0, false); got != want {
			t.Errorf("term %d: got %v, want %v", number, got, want)
		}
	}
}
