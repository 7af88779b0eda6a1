package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"sluice/protocol/topicpartition"
)

// The partition is moving from brokers 0 and 1 to 2 and 3.
func TestStalls(t *testing.T) {
	for name, test := range map[string]struct {
		states   string // the initials of the brokers' states
		isr      []int32
		full     bool // the disk of broker 2
		want     string
		hopeless bool
		cancel   bool
	}{
		"copying":                    {states: "uuuu", isr: []int32{0, 1}},
		"the source is down":         {states: "duuu", isr: []int32{1}},
		"a destination is down":      {states: "uuud", isr: []int32{0, 1}, want: "needs broker 3"},
		"a destination is gone":      {states: "duug", isr: []int32{1}, want: "broker 3, which is gone", hopeless: true, cancel: true},
		"the other copy is a spare":  {states: "uuug", isr: []int32{0, 1, 2}, want: "cancel the reassignment", hopeless: true, cancel: true},
		"the other copy is needed":   {states: "duug", isr: []int32{1, 2}, want: "discard an in-sync replica", hopeless: true},
		"the other copy is the last": {states: "ddug", isr: []int32{2}, want: "discard an in-sync replica", hopeless: true},
		"no leader":                  {states: "ddug", want: "no leader"},
		"a disk would fill":          {states: "uuuu", isr: []int32{0, 1}, full: true, want: "broker 2, whose disk", hopeless: true, cancel: true},
	} {
		m := newModel(4)
		m.add("t", 990, 0, 1)
		m.start(Move{Topic: "t", Before: []int32{0, 1}, Replicas: []int32{2, 3}})
		for i := range m.brokers {
			m.brokers[i].State = map[byte]State{'u': Up, 'd': Down, 'g': Gone}[test.states[i]]
		}
		if test.full {
			m.resize(2, 1000)
		}
		c := m.cluster()
		c.Partitions[0].ISR, c.Partitions[0].HasLeader = test.isr, len(test.isr) > 0
		var got Stall
		if stalls := Stalls(c, func(b Broker) bool { return b.State == Gone }); len(stalls) > 0 {
			got = stalls[0]
		}
		if !strings.Contains(got.Problem, test.want) || (got.Problem == "") != (test.want == "") || got.Hopeless != test.hopeless || got.Cancel != test.cancel {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestWatch_OnlyAGrowingCopyIsProgress(t *testing.T) {
	m := newModel(3)
	m.add("t", 1000, 0)
	m.add("other", 1000, 2)
	m.start(Move{Topic: "t", Before: []int32{0}, Replicas: []int32{1}})
	m.start(Move{Topic: "other", Partition: 1, Before: []int32{2}, Replicas: []int32{1}})
	w := Watch{Drain: []int32{0}, LimitMs: 10}
	for nowMs := range int64(40) {
		c := m.cluster()
		c.Brokers[0].Disks[0].Logs[0].Bytes += nowMs // producers
		c.Brokers[1].Disks[0].Logs[0].Bytes = min(nowMs, 20)
		c.Brokers[1].Disks[0].Logs[1].Bytes = nowMs
		if stalls := w.Update(c, nowMs); len(stalls) > 0 || w.Expired(nowMs) != (nowMs >= 30) {
			t.Fatalf("at %d ms: %v, expired: %v", nowMs, stalls, w.Expired(nowMs))
		}
	}
}

func (m *model) cancel(id topicpartition.Name) {
	p := &m.partitions[id.Partition]
	p.Replicas = slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.Adding, id) })
	p.Adding, p.Removing = nil, nil
}

// drainRound is a round of `sluice cluster drain`, after which some of the copies that can go on complete.
func (m *model) drainRound(t *testing.T, r *rand.Rand, w *Watch, policy Policy, nowMs int64) (cancelled int, problems []string) {
	c := m.cluster()
	stalls, plan := w.Update(c, nowMs), Next(c, policy)
	for _, s := range stalls {
		if s.Cancel {
			m.cancel(s.ID)
			cancelled++
		} else {
			problems = append(problems, s.String())
		}
	}
	m.startChecked(t, c, policy, plan.Moves)
	if cancelled+len(plan.Moves) > 0 {
		w.Started(nowMs)
	}
	for i, p := range m.cluster().Partitions {
		canGoOn := p.HasLeader && !slices.ContainsFunc(p.Adding, func(id int32) bool { return m.brokers[id].State != Up })
		if p.Reassigning() && canGoOn && r.IntN(2) == 0 {
			m.partitions[i].complete()
		}
	}
	return cancelled, append(problems, plan.Obstacles...)
}

// TestModel_DrainEnds kills destinations for good, and fills their disks, while a drain runs. The drain
// must empty its broker, or give up with a reason when no move is left and none can be cancelled.
func TestModel_DrainEnds(t *testing.T) {
	const roundMs, limitMs, maxRounds = 1000, 40_000, 1000
	outcomes := map[string]int{}
	for seed := range uint64(*seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 4))
			m, policy := drawModel(r)
			drained := m.partitions[0].Replicas[0]
			policy.Drain = []int32{drained}
			w, faults, outcome := &Watch{Drain: policy.Drain, LimitMs: limitMs}, 1+r.IntN(2), ""
			for round := range int64(maxRounds) {
				cancelled, problems := m.drainRound(t, r, w, policy, round*roundMs)
				if cancelled > 0 {
					outcome = "planned again, "
				}
				if !slices.ContainsFunc(m.partitions, func(p Partition) bool { return slices.Contains(p.Replicas, drained) }) {
					outcomes[outcome+"emptied"]++
					return
				}
				if w.Expired(round * roundMs) {
					hopeless := slices.ContainsFunc(Stalls(m.cluster(), func(Broker) bool { return true }), func(s Stall) bool { return s.Cancel })
					if moves := Whole(m.cluster(), policy).Moves; len(problems) == 0 || len(moves) > 0 || hopeless {
						t.Errorf("gave up with the reasons %q, the moves %+v, and a move to cancel: %v", problems, moves, hopeless)
					}
					outcomes[outcome+"gave up"]++
					return
				}
				if at := slices.IndexFunc(m.partitions, func(p Partition) bool { return len(p.Adding) > 0 }); at >= 0 && faults > 0 {
					faults--
					m.brokers[m.partitions[at].Adding[0]].breakDown(r)
				}
			}
			t.Error("the drain does not end")
		})
	}
	for _, outcome := range []string{"planned again, emptied", "planned again, gave up"} {
		if outcomes[outcome] == 0 {
			t.Errorf("no seed has the outcome %q: %v", outcome, outcomes)
		}
	}
}

func (b *Broker) breakDown(r *rand.Rand) {
	if r.IntN(3) > 0 {
		b.State = []State{Down, Gone}[r.IntN(2)]
		return
	}
	for i := range b.Disks {
		b.Disks[i].UsableBytes = 0
	}
}
