package auto

import (
	"strings"
	"testing"

	"sluice/replication/balance"
	"sluice/replication/movelist"
)

func TestRound_ListFitsAConfig(t *testing.T) {
	var moves []balance.Move
	for i := range int32(balance.MaxSteps) {
		moves = append(moves, balance.Move{Topic: strings.Repeat("t", 249), Partition: i, Before: []int32{1, 2}, Replicas: []int32{3, 4}})
	}
	var r Round
	r.add(moves)
	if bytes := len(r.list.String()); bytes > movelist.MaxBytes || len(r.moves) < 50 || len(r.list) != 2*len(r.moves) {
		t.Errorf("%d moves with %d entries in %d bytes", len(r.moves), len(r.list), bytes)
	}
}
