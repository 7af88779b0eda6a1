package auto

import (
	"slices"
	"strings"
	"testing"

	"sluice/internal/client/balance"
)

// An operator can set the config to anything.
func FuzzParseJournal(f *testing.F) {
	for _, text := range []string{"", "t:0:1", "t:0:1:disk,u:2:3", "t:-1:1,t:0:99999999999,t:0,t:0:1:2,::"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		j := parseJournal(text)
		if slices.ContainsFunc(j, func(e Entry) bool { return e.ID.Partition < 0 || e.Broker < 0 }) || !slices.Equal(parseJournal(j.String()), j) {
			t.Errorf("%q becomes %v", text, j)
		}
	})
}

func TestRound_JournalFitsAConfig(t *testing.T) {
	var moves []balance.Move
	for i := range int32(balance.MaxSteps) {
		moves = append(moves, balance.Move{Placement: balance.Placement{Topic: strings.Repeat("t", 249), Partition: i, Before: []int32{1, 2}, Replicas: []int32{3, 4}}})
	}
	var r Round
	r.add(moves)
	if bytes := len(r.journal.String()); bytes > maxJournalBytes || len(r.moves) < 50 || len(r.journal) != 2*len(r.moves) {
		t.Errorf("%d moves with %d entries in %d bytes", len(r.moves), len(r.journal), bytes)
	}
}
