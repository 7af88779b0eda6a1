package withhold

import (
	"testing"

	"sluice/protocol/record"
	"sluice/replication/partition"
)

func TestDecide(t *testing.T) {
	peer := func(id partition.BrokerID, epoch record.LeaderEpoch, start, end int64) Peer {
		return Peer{ID: id, Serving: true, Reported: true, Log: partition.Position{LastEpoch: epoch, LogStartOffset: start, LogEndOffset: end}}
	}
	longer, silent, down := peer(2, 5, 0, 200), Peer{ID: 3, Serving: true}, Peer{ID: 3}
	outdated := Peer{ID: 3, Log: peer(3, 7, 300, 400).Log} // from before its broker restarted
	for name, test := range map[string]struct {
		view      View
		want      Action
		successor partition.BrokerID
	}{
		"only replica, damaged":       {view: View{Doubt: Damaged}, want: StepDown},
		"only replica, power failure": {view: View{Doubt: Short}, want: Lead},
		"peer in the ISR":             {view: View{Doubt: Short, Peers: []Peer{{Serving: true, InISR: true}}}, want: StepDown},
		"peer in the ELR":             {view: View{Doubt: Short, Peers: []Peer{{Serving: true, Eligible: true}}}, want: StepDown},
		"peer down":                   {view: View{Doubt: Short, Peers: []Peer{longer, down}}, want: StepDown},
		"peer silent":                 {view: View{Doubt: Short, Peers: []Peer{longer, silent}}, want: Wait},
		"peer silent too long":        {view: View{Doubt: Short, WaitedMs: 10, Peers: []Peer{longer, silent}}, want: StepDown},
		"unverified waits":            {view: View{Doubt: Unverified, Peers: []Peer{down}}, want: Wait},
		"unverified times out":        {view: View{Doubt: Unverified, WaitedMs: 10, Peers: []Peer{down}}, want: Lead},
		"equal log":                   {view: View{Doubt: Damaged, Peers: []Peer{peer(2, 5, 0, 100)}}, want: Lead},
		"longer but diverged":         {view: View{Doubt: Damaged, Peers: []Peer{peer(2, 4, 0, 900)}}, want: Lead},
		"peer ends after the gap":     {view: View{Doubt: Damaged, CommittedEnd: 300, Peers: []Peer{longer}}, want: Lead},
		"peer ends with the commits":  {View{Doubt: Damaged, CommittedEnd: 200, Peers: []Peer{longer}}, Nominate, 2},
		"an outdated report":          {view: View{Doubt: Unverified, WaitedMs: 10, Peers: []Peer{outdated}}, want: Lead},
		"it ranks no other log":       {View{Doubt: Unverified, WaitedMs: 10, Peers: []Peer{outdated, peer(2, 6, 0, 50)}}, Nominate, 2},
		"longest":                     {View{Doubt: Short, Peers: []Peer{longer, peer(3, 5, 0, 201)}}, Nominate, 3},
		"latest epoch":                {View{Doubt: Short, Peers: []Peer{longer, peer(3, 6, 0, 150)}}, Nominate, 3},
		"emptied by retention":        {View{Doubt: Short, Peers: []Peer{longer, peer(3, -1, 300, 300)}}, Nominate, 3},
	} {
		test.view.Log, test.view.TimeoutMs = partition.Position{LastEpoch: 5, LogEndOffset: 100}, 10
		if got, id := test.view.Decide(); got != test.want || got == Nominate && id != test.successor {
			t.Errorf("%s: action %d for broker %d, want %d for %d", name, got, id, test.want, test.successor)
		}
	}
}
