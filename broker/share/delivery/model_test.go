package delivery_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/share/delivery"
)

const logEnd = 120

// model runs a window against the real share coordinator and tracks each offset separately.
type model struct {
	t        *testing.T
	rng      *rand.Rand
	rules    delivery.Rules
	nowMs    int64
	w        *delivery.Window
	extents  []delivery.Extent
	inFlight func() // completes the pending write

	coordinator *sharestate.Machine
	log         []machine.Record
	logStart    int64
	epoch       int32

	records [logEnd]struct {
		exists, accepted, durable, dead bool
		holder                          string
		untilMs                         int64
	}
}

func newCoordinator() *sharestate.Machine {
	return sharestate.New(sharestate.Config{UpdatesPerSnapshot: 4, ColdSnapshotIntervalMs: 300, PruneIntervalMs: 100}, func(sharestate.Key) bool { return true })
}

func (m *model) apply(e machine.Effects) {
	for _, r := range e.Records {
		m.coordinator.Replay(int64(len(m.log)), machine.NoProducer, r)
		m.log = append(m.log, r)
	}
	for _, request := range e.Outside {
		m.logStart = request.(sharestate.Prune).Offset
	}
	if e.Settled != nil {
		m.apply(e.Settled(m.nowMs, nil))
	}
}

func (m *model) do(op sharestate.Op, s sharestate.State) sharestate.State {
	s.LeaderEpoch = m.epoch
	s, effects, err := m.coordinator.Do(m.nowMs, sharestate.Request{Op: op, State: s})
	if err != nil {
		m.t.Fatal(err)
	}
	m.apply(effects)
	return s
}

// failOver replaces the coordinator, from its pruned log, and the partition leader.
func (m *model) failOver() {
	before := m.do(sharestate.Summarize, sharestate.State{})
	m.coordinator, m.inFlight = newCoordinator(), nil
	for i, r := range m.log[m.logStart:] {
		value, _ := r.AppendValue(nil)
		parsed, err := m.coordinator.Parse(r.AppendKey(nil), value)
		if err != nil {
			m.t.Fatal(err)
		}
		m.coordinator.Replay(m.logStart+int64(i), machine.NoProducer, parsed)
	}
	m.epoch++
	after := m.do(sharestate.Read, sharestate.State{})
	if !reflect.DeepEqual(before, after) {
		m.t.Fatalf("replay gives %+v, want %+v", after, before)
	}
	if _, _, err := m.coordinator.Do(m.nowMs, sharestate.Request{Op: sharestate.Write}); !errors.Is(err, kerr.FencedLeaderEpoch) {
		m.t.Fatalf("write of an earlier leader: %v", err)
	}
	m.w = delivery.Restore(m.rules, after)
	if _, finished := m.w.Counts(); finished != int64(after.Completed) {
		m.t.Fatalf("%d finished records in %+v", finished, after)
	}
	for i := range m.records {
		m.records[i].holder, m.records[i].accepted = "", m.records[i].durable
	}
}

func (m *model) save() {
	if m.inFlight != nil {
		m.inFlight()
	}
	revision, _ := m.w.Unsaved()
	write, covered := m.w.Changes(), m.records
	m.inFlight = func() {
		m.do(sharestate.Write, write)
		for i, r := range covered {
			m.records[i].durable = r.accepted
		}
		if m.rng.IntN(5) > 0 { // otherwise the response is lost
			m.w.Saved(revision)
		}
	}
}

func (m *model) acquire(member string) {
	d := delivery.Demand{Member: member, MaxRecords: 1 + m.rng.Int64N(12), Exact: m.rng.IntN(2) == 0, BatchSize: 4}
	wanted, ok := m.w.Next(m.rules, d.MaxRecords, logEnd)
	if !ok {
		return
	}
	from := slices.IndexFunc(m.extents, func(e delivery.Extent) bool { return e.Last >= wanted.First })
	for _, g := range m.w.Acquire(m.nowMs, m.rules, d, wanted.First, m.extents[from:]) {
		if d.MaxRecords -= g.Len(); d.Exact && d.MaxRecords < 0 || g.Deliveries > m.rules.DeliveryLimit {
			m.t.Fatalf("%+v exceeds a limit", g)
		}
		for at := g.First; at <= g.Last; at++ {
			r := &m.records[at]
			if !r.exists || r.accepted || r.dead || r.holder != "" && r.untilMs > m.nowMs {
				m.t.Fatalf("%s acquired offset %d: %+v", member, at, r)
			}
			r.holder, r.untilMs = member, m.nowMs+m.rules.LockMs
		}
	}
}

func (m *model) acknowledge(member string) {
	first := min(m.w.StartOffset()+m.rng.Int64N(12), logEnd-1)
	ack, held := delivery.Ack{First: first, Last: min(first+m.rng.Int64N(3), logEnd-1)}, true
	for _, r := range m.records[ack.First : ack.Last+1] {
		ack.Types, held = append(ack.Types, int8(1+m.rng.IntN(4))), held && r.holder == member && r.untilMs > m.nowMs
	}
	if _, err := m.w.Acknowledge(m.nowMs, m.rules, member, []delivery.Ack{ack}); (err == nil) != held {
		m.t.Fatalf("%+v, held %v: %v", ack, held, err)
	}
	for i := 0; held && i < len(ack.Types); i++ {
		if r := &m.records[first+int64(i)]; ack.Types[i] == delivery.Renew {
			r.untilMs = m.nowMs + m.rules.LockMs
		} else {
			r.holder, r.accepted = "", ack.Types[i] == delivery.Accept
		}
	}
}

func (m *model) tick() {
	m.nowMs += m.rng.Int64N(40)
	m.w.Expire(m.nowMs, m.rules)
	effects, _ := m.coordinator.Expire(m.nowMs)
	m.apply(effects)
	due := m.w.DeadLetters(5)
	for _, d := range due {
		for at := d.First; at <= d.Last; at++ {
			m.records[at].dead = true
		}
	}
	m.w.Archive(due)
}

// No record has two holders, an accepted record is never delivered again, replay rebuilds the
// saved state, and every record ends either accepted or dead-lettered.
func TestModel(t *testing.T) {
	for seed := range uint64(100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &model{t: t, rng: rand.New(rand.NewPCG(seed, 0)), coordinator: newCoordinator(), w: delivery.New(0)}
			m.rules = delivery.Rules{LockMs: 100, DeliveryLimit: int16(2 + seed%5), Window: 20, Renew: true, DeadLetters: true}
			for at := int64(0); at < logEnd; {
				at = min(at+m.rng.Int64N(6)/5*3, logEnd-1)
				e := delivery.Extent{First: at, Last: min(at+m.rng.Int64N(8), logEnd-1), Skip: m.rng.IntN(8) == 0}
				for m.extents = append(m.extents, e); at <= e.Last; at++ {
					m.records[at].exists = !e.Skip
				}
			}
			m.do(sharestate.Initialize, sharestate.State{})
			for step := 0; step < 50_000 && m.w.StartOffset() < logEnd; step++ {
				switch member, n := fmt.Sprint(m.rng.IntN(3)), m.rng.IntN(100); {
				case n == 0:
					m.failOver()
				case n < 10:
					m.tick()
				case n < 25:
					m.save()
				case n < 40:
					m.acquire(member)
				default:
					m.acknowledge(member)
				}
			}
			for at, r := range m.records {
				if r.exists && r.accepted == r.dead {
					t.Fatalf("offset %d ends as %+v", at, r)
				}
			}
		})
	}
}
