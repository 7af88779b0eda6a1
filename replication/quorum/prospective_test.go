package quorum

import (
	"testing"

	"sluice/protocol/record"
)

// Voter 1 has the pre-vote of voter 2, which is a majority. Voter 3 may have the only log.
func TestProspective_EmptyLogDefers(t *testing.T) {
	for name, c := range map[string]struct {
		logEnd           int64
		third            []bool // voter 3's answer, if any
		atOnce, inTheEnd bool   // voter 1 stands
	}{
		"the third grants":    {logEnd: 0, third: []bool{true}, atOnce: true, inTheEnd: true},
		"the third refuses":   {logEnd: 0, third: []bool{false}, atOnce: false, inTheEnd: false},
		"the third is silent": {logEnd: 0, third: nil, atOnce: false, inTheEnd: true},
		"the log has records": {logEnd: 1, third: []bool{false}, atOnce: true, inTheEnd: true},
	} {
		config := Config{
			ID: 1, Voters: VoterSet{record.Voter{ID: 1}, record.Voter{ID: 2}, record.Voter{ID: 3}}, DeferWhenEmpty: true,
			ElectionTimeoutMs: 1000, FetchTimeoutMs: 2000, Random: func(int64) int64 { return 0 },
		}
		log := LogState{EndOffset: c.logEnd}
		if c.logEnd > 0 {
			log.Epochs = []EpochStart{{Epoch: 1}}
		}
		core, err := New(config, HardState{Epoch: 1, LeaderID: NoNode, Voted: NoReplica}, log, 0)
		if err != nil {
			t.Fatal(err)
		}
		core.Tick(1000)
		for _, granted := range c.third {
			core.voteResponse(3, VoteResponse{Granted: granted})
		}
		core.voteResponse(2, VoteResponse{Granted: true})
		atOnce := core.Role() == Candidate
		core.Tick(2000)
		if inTheEnd := core.Epoch() > 1; atOnce != c.atOnce || inTheEnd != c.inTheEnd {
			t.Errorf("%s: stands at once %t, and in the end %t", name, atOnce, inTheEnd)
		}
	}
}
