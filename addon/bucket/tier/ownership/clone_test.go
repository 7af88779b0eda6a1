package ownership

import (
	"testing"
	"time"

	"sluice/addon/bucket/term"
	"sluice/protocol/uuid"
)

func TestCloneWatch(t *testing.T) {
	claim := term.Claim{Number: 5, HeartbeatMs: 10_000}
	for name, test := range map[string]struct {
		key   string
		beats int
		want  Liveness
	}{
		"a crash":                           {"own", 0, Silent},
		"a late request of the last run":    {"own", 1, Silent},
		"a peer runs":                       {"peer", 9, Silent},
		"the original runs":                 {"own", 9, Alive},
		"a broker of another cluster runs":  {"stranger", 9, Undecided},
		"that broker stops after some time": {"stranger", 3, Silent},
	} {
		var watch CloneWatch
		got := Undecided
		for i := 0; i < 9 && got == Undecided; i++ {
			at := time.Duration(i) * 10 * time.Second
			heartbeats := map[string]term.Heartbeat{test.key: {Token: uuid.UUID{byte(min(i, test.beats))}}}
			seen := Observation{Last: Sample{Newest: claim.Term, Heartbeats: heartbeats, Began: at, Ended: at}}
			watch = watch.With(claim, seen, "own", func(key string, _ term.Heartbeat) bool { return key == "peer" })
			got = watch.Judge()
		}
		if got != test.want {
			t.Errorf("%s: %d; want %d", name, got, test.want)
		}
	}
}
