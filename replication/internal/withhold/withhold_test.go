package withhold

import (
	"testing"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/replication/partition"
)

func TestDecide(t *testing.T) {
	peer := func(id partition.BrokerID, epoch record.LeaderEpoch, start, end int64) Peer {
		return Peer{ID: id, Serving: true, Reported: true, Log: partition.Position{LastEpoch: epoch, LogStartOffset: start, LogEndOffset: end}}
	}
	longer, silent, down := peer(2, 5, 0, 200), Peer{ID: 3, Serving: true}, Peer{ID: 3}
	unreachable := Peer{ID: 3, Serving: true, Online: true}
	outdated := Peer{ID: 3, Log: peer(3, 7, 300, 400).Log} // from before its broker restarted
	for name, test := range map[string]struct {
		view      View
		want      Action
		successor partition.BrokerID
	}{
		"only replica, damaged":        {view: View{Doubt: Damaged}, want: StepDown},
		"only replica, power failure":  {view: View{Doubt: Short}, want: Lead},
		"peer in the ISR":              {view: View{Doubt: Short, Peers: []Peer{{Serving: true, InISR: true}}}, want: StepDown},
		"peer in the ELR":              {view: View{Doubt: Short, Peers: []Peer{{Serving: true, InELR: true, Online: true}}}, want: StepDown},
		"in the ELR, without its disk": {view: View{Doubt: Short, Peers: []Peer{{Serving: true, InELR: true}}}, want: Wait},
		"in the ELR, but down":         {view: View{Doubt: Unverified, Peers: []Peer{{InELR: true, Online: true}}}, want: Wait},
		"peer down":                    {view: View{Doubt: Short, Peers: []Peer{longer, down}}, want: StepDown},
		"peer silent":                  {view: View{Doubt: Short, Peers: []Peer{longer, silent}}, want: Wait},
		"peer silent too long":         {view: View{Doubt: Short, WaitedMs: 10, Peers: []Peer{longer, silent}}, want: StepDown},
		"unverified waits":             {view: View{Doubt: Unverified, Peers: []Peer{down}}, want: Wait},
		"even if one peer agrees":      {view: View{Doubt: Unverified, Peers: []Peer{peer(2, 5, 0, 100), down}}, want: Wait},
		"unverified times out":         {view: View{Doubt: Unverified, WaitedMs: 10, Peers: []Peer{down}}, want: Lead},
		"no peer is heard":             {view: View{Doubt: Unverified, WaitedMs: 10, Peers: []Peer{down, unreachable}}, want: StepDown},
		"no peer could be heard":       {view: View{Doubt: Unverified, WaitedMs: 10, Peers: []Peer{{ID: 3, Online: true}}}, want: Lead},
		"one peer is heard":            {view: View{Doubt: Unverified, WaitedMs: 10, Peers: []Peer{peer(2, 5, 0, 100), unreachable}}, want: Lead},
		"the peer's disk has failed":   {view: View{Doubt: Unverified, WaitedMs: 10, Peers: []Peer{silent}}, want: Lead},
		"equal log":                    {view: View{Doubt: Damaged, Peers: []Peer{peer(2, 5, 0, 100)}}, want: Lead},
		"longer but diverged":          {view: View{Doubt: Damaged, Peers: []Peer{peer(2, 4, 0, 900)}}, want: Lead},
		"peer ends after the gap":      {view: View{Doubt: Damaged, CommittedEnd: 300, Peers: []Peer{longer}}, want: Lead},
		"peer ends with the commits":   {View{Doubt: Damaged, CommittedEnd: 200, Peers: []Peer{longer}}, Nominate, 2},
		"an outdated report":           {view: View{Doubt: Unverified, WaitedMs: 10, Peers: []Peer{outdated}}, want: Lead},
		"it ranks no other log":        {View{Doubt: Unverified, WaitedMs: 10, Peers: []Peer{outdated, peer(2, 6, 0, 50)}}, Nominate, 2},
		"longest":                      {View{Doubt: Short, Peers: []Peer{longer, peer(3, 5, 0, 201)}}, Nominate, 3},
		"latest epoch":                 {View{Doubt: Short, Peers: []Peer{longer, peer(3, 6, 0, 150)}}, Nominate, 3},
		"an epoch that overwrites":     {View{Doubt: Short, Peers: []Peer{logOf(80, 120, 5, 0, 6, 99)}}, Nominate, 2},
		"emptied by retention":         {View{Doubt: Short, Peers: []Peer{longer, peer(3, -1, 300, 300)}}, Nominate, 3},
	} {
		test.view.Log, test.view.TimeoutMs = partition.Position{LastEpoch: 5, LogEndOffset: 100}, 10
		if got, id := test.view.Decide(); got != test.want || got == Nominate && id != test.successor {
			t.Errorf("%s: action %d for broker %d, want %d for %d", name, got, id, test.want, test.successor)
		}
	}
}

// logOf describes a peer by its high watermark, its end, and the pairs of each epoch and its first offset.
func logOf(highWatermark, end int64, epochs ...int64) Peer {
	h := &losswire.History{HighWatermark: highWatermark}
	for i := 0; i < len(epochs); i += 2 {
		h.Epochs = append(h.Epochs, losswire.EpochStart{Epoch: record.LeaderEpoch(epochs[i]), Offset: epochs[i+1]})
	}
	h.CommittedEpoch = h.EpochAt(highWatermark - 1)
	return Peer{ID: 2, Serving: true, Online: true, Reported: true, History: h, Log: partition.Position{LogEndOffset: end, LastEpoch: h.EpochAt(end - 1)}}
}

func vouchedView(waitedMs int64, peers ...Peer) View {
	return View{
		Doubt: Unverified, Vouched: true, MinInSync: 2, Log: partition.Position{LastEpoch: 5, LogEndOffset: 100}, CommittedEnd: 80,
		Peers: peers, WaitedMs: waitedMs, TimeoutMs: 10,
	}
}

func TestDecide_Vouched(t *testing.T) {
	equal, lagging := logOf(80, 100, 5, 0), logOf(10, 20, 5, 0)
	eligibleDown, down, silent := Peer{ID: 3, InELR: true}, Peer{ID: 3}, Peer{ID: 3, Serving: true}
	eligible, ofKafka, emptyEpoch := equal, logOf(80, 101, 5, 0), equal
	eligible.InELR, ofKafka.History, emptyEpoch.Log.LastEpoch = true, nil, 6
	commitsAlone, needsThree := vouchedView(10, eligibleDown), vouchedView(10, equal, eligibleDown)
	commitsAlone.MinInSync, needsThree.MinInSync = 1, 3
	waitsBriefly := commitsAlone
	waitsBriefly.WaitedMs = 0
	outdated := Peer{ID: 2, Log: equal.Log} // from before its broker stopped
	noneEligibleDown, emptied := vouchedView(10, eligible, down), vouchedView(0, logOf(80, 120, 6, 110))
	noneEligibleDown.MinInSync = 3
	emptied.Log = partition.Position{LogStartOffset: 100, LogEndOffset: 100, LastEpoch: record.NoLeaderEpoch}
	for name, test := range map[string]struct {
		view View
		want Action
	}{
		"one peer agrees":                      {vouchedView(0, equal, eligibleDown), Lead},
		"it has just the committed records":    {vouchedView(0, logOf(80, 80, 5, 0), eligibleDown), Lead},
		"but another is up":                    {vouchedView(0, equal, silent), Wait},
		"an eligible peer is no better":        {vouchedView(0, eligible, down), Lead},
		"a lagging peer proves nothing":        {vouchedView(0, lagging, eligibleDown), Wait},
		"but is enough in the end":             {vouchedView(10, lagging, eligibleDown), Lead},
		"an outdated report proves nothing":    {vouchedView(0, outdated, eligibleDown), Wait},
		"alone":                                {vouchedView(10, down, eligibleDown), StepDown},
		"alone, since the peer is silent":      {vouchedView(10, silent, eligibleDown), StepDown},
		"alone, and none is eligible":          {vouchedView(10, down, down), Lead},
		"alone, and able to commit":            {commitsAlone, Lead},
		"but not at once":                      {waitsBriefly, Wait},
		"too few to commit":                    {needsThree, StepDown},
		"too few, but no eligible one is down": {noneEligibleDown, Lead},
		"a longer log":                         {vouchedView(0, logOf(80, 101, 5, 0)), Nominate},
		"a longer log without a history":       {vouchedView(0, ofKafka), Nominate},
		"continued in a later epoch":           {vouchedView(0, logOf(80, 120, 5, 0, 6, 100)), Nominate},
		"committed, with too many epochs":      {vouchedView(0, logOf(100, 120, 15, 110)), Nominate},
		"two unknown epochs do not match":      {emptied, Lead},
		"an epoch without records":             {vouchedView(0, emptyEpoch), Lead},
	} {
		if got, _ := test.view.Decide(); got != test.want {
			t.Errorf("%s: action %d, want %d", name, got, test.want)
		}
	}
}

// A peer has other records than the end of the local log, of a later epoch. Either a short-lived leader has
// written them, or the local disk has dropped them.
func TestDecide_Contested(t *testing.T) {
	later, equal, eligibleDown := logOf(80, 120, 5, 0, 6, 90), logOf(80, 100, 5, 0), Peer{ID: 3, InELR: true}
	outdated := Peer{ID: 3, Log: logOf(80, 85, 5, 0).Log}
	commitsAlone := vouchedView(0, later, later)
	commitsAlone.MinInSync = 1
	for name, test := range map[string]struct {
		view View
		want Action
	}{
		"the third has them too":            {vouchedView(0, later, later), Nominate},
		"and both logs are shorter":         {vouchedView(0, logOf(80, 95, 5, 0, 6, 90), logOf(80, 92, 5, 0, 6, 90)), Nominate},
		"the third has neither":             {vouchedView(0, later, logOf(80, 90, 5, 0)), Nominate},
		"there is no third":                 {vouchedView(0, later), Nominate},
		"the third has the local records":   {vouchedView(0, later, equal), Lead},
		"or some of them":                   {vouchedView(0, later, logOf(80, 91, 5, 0)), Lead},
		"or may have lost them":             {vouchedView(0, later, logOf(0, 0)), Lead},
		"they were committed alone":         {commitsAlone, Lead},
		"they are known to be committed":    {vouchedView(0, logOf(70, 120, 5, 0, 6, 79), logOf(70, 120, 5, 0, 6, 79)), Lead},
		"the third is down":                 {vouchedView(0, later, eligibleDown), Wait},
		"for too long":                      {vouchedView(10, later, eligibleDown), Lead},
		"and its report is outdated":        {vouchedView(10, later, outdated), Lead},
		"a continued log contests nothing":  {vouchedView(0, logOf(80, 120, 5, 0, 6, 100), eligibleDown), Nominate},
		"nor does an epoch without records": {vouchedView(0, logOf(80, 100, 5, 0, 6, 100), eligibleDown), Lead},
	} {
		if got, _ := test.view.Decide(); got != test.want {
			t.Errorf("%s: action %d, want %d", name, got, test.want)
		}
	}
}

func TestHas(t *testing.T) {
	log := partition.Position{LastEpoch: 5, LogEndOffset: 100}
	if logOf(80, 99, 5, 0).has(log) {
		t.Error("a shorter log has all records of its epoch")
	}
	if !logOf(100, 120, 15, 110).has(log) {
		t.Error("a log that has committed as far lacks records whose epoch its history omits")
	}
}

func TestAlone(t *testing.T) {
	eligibleDown := Peer{ID: 3, InELR: true}
	unsynced := vouchedView(0, Peer{ID: 2}, eligibleDown)
	unsynced.Vouched = false
	if !vouchedView(0, Peer{ID: 2}, eligibleDown).Alone() || vouchedView(0, Peer{ID: 2, Serving: true}, eligibleDown).Alone() || unsynced.Alone() {
		t.Error("want a vouched replica to be alone until a peer is up")
	}
}

func TestRefuter(t *testing.T) {
	outdated, ofKafka, emptied := logOf(101, 101, 5, 0), logOf(101, 101, 5, 0), logOf(101, 101)
	outdated.Reported, ofKafka.History = false, nil
	for name, test := range map[string]struct {
		peer    Peer
		refutes bool
	}{
		"more is committed":            {logOf(101, 101, 5, 0), true},
		"and already deleted":          {emptied, true},
		"a later epoch is committed":   {logOf(95, 95, 5, 0, 6, 90), true},
		"as much is committed":         {logOf(100, 120, 5, 0, 6, 100), false},
		"an unclean election followed": {logOf(200, 200, 4, 0), false},
		"an outdated report":           {outdated, false},
		"no history":                   {ofKafka, false},
	} {
		view := vouchedView(0, test.peer)
		if got := view.Refuter() == test.peer.ID; got != test.refutes {
			t.Errorf("%s: refutes is %t", name, got)
		}
		view.Vouched = false
		if view.Refuter() != partition.NoBroker {
			t.Errorf("%s: refutes a log that claims nothing", name)
		}
	}
	// Retention has emptied this log, so it knows no epoch.
	view := vouchedView(0, logOf(100, 100, 5, 0))
	view.Log = partition.Position{LogStartOffset: 100, LogEndOffset: 100, LastEpoch: record.NoLeaderEpoch}
	if view.Refuter() != partition.NoBroker {
		t.Error("a peer refutes an emptied log that is as long")
	}
}
