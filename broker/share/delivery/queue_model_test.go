package delivery_test

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"sluice/broker/config"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/share/delivery"
	"sluice/protocol/record"
)

var seeds = flag.Uint64("seeds", 128, "runs of each model; in TestQueueModel, each 128 cover all combinations of features")

// job is the model's view of one offset.
type job struct {
	record.Record
	id               string
	present, wanted  bool  // in the log; and neither filtered out nor a duplicate
	seriesMs         int64 // since when its ID has been repeated without a pause of one window
	optional         bool  // that is a window or more, so the verdict depends on the leader's history
	dueMs, expiresMs int64
	holder           string
	untilMs, retryMs int64
	deliveries       int16
	accepted, dead   bool
	rejected         bool
	leased           bool       // its last delivery
	durable          bool       // its acceptance is saved
	overdue          []timedOut // the locks that their members have not answered, oldest first
	acceptedLate     bool       // during the current lock
}

type timedOut struct {
	member string
	atMs   int64
}

// queueModel runs a queue against the real share coordinator.
type queueModel struct {
	model
	features config.Queue
	q        *delivery.Queue
	jobs     []*job
	latest   map[string]int64 // the last offset delivered other than as a follower, by key
}

func newQueueModel(t *testing.T, seed uint64, features config.Queue, rules delivery.Rules) *queueModel {
	m := &queueModel{features: features, latest: map[string]int64{}}
	m.model = model{t: t, rng: rand.New(rand.NewPCG(seed, 1)), coordinator: newCoordinator(), w: delivery.New(0), rules: rules}
	m.do(sharestate.Initialize, sharestate.State{})
	m.rebuild()
	return m
}

func (m *queueModel) rebuild() { m.q = m.w.Watch(delivery.NewPolicy(m.features, "g", "t")) }

func (m *queueModel) produce() {
	f := &m.features
	j := &job{id: fmt.Sprint(m.rng.IntN(30)), present: m.rng.IntN(10) > 0, dueMs: m.nowMs + f.DelayMs, expiresMs: math.MaxInt64}
	j.Record = record.Record{Offset: int64(len(m.jobs)), TimestampMs: m.nowMs, Headers: []record.Header{{Key: "id", Value: []byte(j.id)}}}
	kind := m.rng.IntN(5)
	if kind > 0 {
		j.Key = fmt.Appendf(nil, "%d.%d", kind, m.rng.IntN(3))
	}
	if delay := m.rng.Int64N(3000); f.DelayHeader != "" && m.rng.IntN(5) == 0 {
		j.dueMs, j.Headers = m.nowMs+delay, append(j.Headers, record.Header{Key: "delay", Value: fmt.Append(nil, delay)})
	}
	if ttl := 1 + m.rng.Int64N(2000); f.TTLHeader != "" && m.rng.IntN(3) == 0 {
		j.expiresMs, j.Headers = m.nowMs+ttl, append(j.Headers, record.Header{Key: "ttl", Value: fmt.Append(nil, ttl)})
	}
	if j.wanted = j.present && (f.FilterKeys == nil || kind == 1 || kind == 2); !j.wanted {
		j.id = ""
	}
	j.seriesMs = m.nowMs
	for _, o := range m.jobs {
		if j.id != "" && o.id == j.id && m.nowMs-o.TimestampMs < f.DedupWindowMs {
			j.seriesMs = o.seriesMs
			j.optional = m.nowMs-j.seriesMs >= f.DedupWindowMs
			j.wanted = j.optional
		}
	}
	m.jobs = append(m.jobs, j)
}

func (m *queueModel) scan(offsets int64, pressure delivery.Pressure) bool {
	scan, ok := m.q.NextScan(int64(len(m.jobs)), pressure)
	if ok && scan.Recall {
		since := m.jobs[scan.From].TimestampMs - delivery.RecallMs(m.features.DedupWindowMs)
		m.q.Rewind(int64(slices.IndexFunc(m.jobs, func(j *job) bool { return j.TimestampMs >= since })), since)
	} else if ok {
		var items []delivery.Item
		end := min(scan.From+offsets, int64(len(m.jobs)))
		for _, j := range m.jobs[scan.From:end] {
			if item, routed := m.q.Policy.Classify(m.nowMs, &j.Record); routed && j.present {
				items = append(items, item)
			}
		}
		m.q.Index(m.nowMs, items, end, pressure)
	}
	return ok
}

func (m *queueModel) save() {
	if m.inFlight != nil {
		m.inFlight()
	}
	revision, _ := m.w.Unsaved()
	write, accepted := m.w.Changes(), slices.DeleteFunc(slices.Clone(m.jobs), func(j *job) bool { return !j.accepted })
	m.inFlight = func() {
		m.do(sharestate.Write, write)
		saved := m.do(sharestate.Summarize, sharestate.State{})
		next := saved.StartOffset
		for _, b := range saved.Batches {
			if b.First != next {
				m.t.Fatalf("the saved state has a gap, which can stall Kafka: %+v", saved)
			}
			next = b.Last + 1
		}
		for _, j := range accepted {
			j.durable = true
		}
		if m.rng.IntN(5) > 0 { // otherwise the response is lost
			m.w.Saved(revision)
		}
	}
}

func (m *queueModel) over(j *job) bool {
	return !j.wanted || j.optional && j.deliveries == 0 || j.durable || j.dead || m.features.DropExpired && j.expiresMs <= m.nowMs && j.untilMs <= m.nowMs
}

func (m *queueModel) acquire(member string) {
	receiving := m.rules
	receiving.Receiving = true
	m.q.Advance(m.nowMs, receiving)
	lease := member == "0"
	acquire, inOrder := m.q.Acquire, m.features.KeyOrder && lease
	if inOrder {
		acquire = m.q.AcquireInOrder
	}
	grants := acquire(m.nowMs, m.rules, delivery.Demand{Member: member, Lease: lease, MaxRecords: 1 + m.rng.Int64N(12)})
	if locked, _ := m.w.Counts(); len(grants) > 0 && locked > m.rules.Window {
		m.t.Fatalf("%d locks", locked)
	}
	if m.rng.IntN(10) == 0 {
		m.q.Revoke(m.nowMs, member, grants, false)
		return
	}
	var together []*job // the earlier records of this acquisition, if those may have the same key
	for _, g := range grants {
		for _, j := range m.jobs[g.First : g.Last+1] {
			if !j.wanted || j.accepted || j.dead || m.nowMs < max(j.dueMs, j.retryMs, j.untilMs) || m.nowMs >= j.expiresMs {
				m.t.Fatalf("delivered at %d: %+v", m.nowMs, j)
			}
			if g.Deliveries > m.rules.DeliveryLimit {
				m.t.Fatalf("delivery %d of %+v", g.Deliveries, j)
			}
			j.leased = lease
			j.rejected = false // a new leader has lost any rejection
			key := string(j.Key)
			inTheWay := func(o *job) bool {
				return string(o.Key) == key && !slices.Contains(together, o) && !m.over(o)
			}
			if m.features.KeyOrder && j.Key != nil && (m.latest[key] > j.Offset || slices.ContainsFunc(m.jobs[:j.Offset], inTheWay)) {
				m.t.Fatalf("out of order: %+v", j)
			}
			if len(together) == 0 {
				m.latest[key] = j.Offset
			}
			if inOrder {
				together = append(together, j)
			}
			j.holder, j.untilMs, j.deliveries = member, m.nowMs+m.rules.LockMs, g.Deliveries
			j.retryMs = j.untilMs + m.backoff(j)
		}
	}
}

func (m *queueModel) backoff(j *job) int64 {
	if j.leased {
		return 0
	}
	return min(m.features.BackoffMs<<(j.deliveries-1), m.features.BackoffMaxMs)
}

func (m *queueModel) acknowledge(member string) {
	for _, j := range m.jobs {
		if j.holder != member || j.untilMs <= m.nowMs || m.rng.IntN(3) == 0 {
			continue
		}
		kind := []int8{delivery.Accept, delivery.Accept, delivery.Accept, delivery.Release, delivery.Release, delivery.Reject}[m.rng.IntN(6)]
		if j.leased && kind == delivery.Release {
			m.q.Abandon(delivery.Claim{Offset: j.Offset}, m.rules)
		} else {
			m.ack(member, j.Offset, kind)
		}
		j.rejected = j.rejected || kind == delivery.Reject
		j.untilMs, j.retryMs, j.accepted = 0, m.nowMs+m.backoff(j), kind == delivery.Accept
		j.accepted = j.accepted || j.acceptedLate && kind == delivery.Release
		j.acceptedLate = false
	}
}

// answerLate answers some jobs that the member does not hold, whether or not it has had them.
func (m *queueModel) answerLate(member string) {
	for _, j := range m.jobs[m.w.StartOffset():] {
		oldest := slices.IndexFunc(j.overdue, func(o timedOut) bool { return o.member == member })
		held, had := j.untilMs > m.nowMs, oldest >= 0
		if m.w.Finished(j.Offset) || held && j.holder == member || m.rng.IntN(3) == 0 || !had && m.rng.IntN(20) > 0 {
			continue
		}
		kind := []int8{delivery.Accept, delivery.Accept, delivery.Release, delivery.Reject, delivery.Renew}[m.rng.IntN(5)]
		dying := m.q.Standing(delivery.Claim{Offset: j.Offset}) == delivery.GivenUp
		counts := had && kind == delivery.Accept && !dying
		if counts && m.features.KeyOrder && j.Key == nil && m.q.Standing(delivery.Claim{Offset: j.Offset}) == delivery.Unknown {
			continue // the result depends on whether the queue has scanned the job
		}
		before, _ := m.w.Unsaved()
		err := m.answer(member, j.Offset, kind)
		after, _ := m.w.Unsaved()
		if had && kind != delivery.Renew {
			tookMs := m.nowMs - j.overdue[oldest].atMs + m.rules.LockMs
			j.overdue = slices.Delete(j.overdue, oldest, oldest+1)
			if counts {
				m.acceptLate(j, tookMs)
			}
		}
		if (err == nil) != j.accepted || (after > before) != j.accepted || errors.Is(err, delivery.ErrLate) != (had && !j.accepted) {
			m.t.Fatalf("answer %d of %s to %+v: %v, with %d changes", kind, member, j, err, after-before)
		}
	}
}

// acceptLate finishes a job, unless a worker has its lock or, under key order, may still run it.
func (m *queueModel) acceptLate(j *job, tookMs int64) {
	if m.features.KeyOrder && j.Key != nil && !j.acceptedLate {
		held, last := j.untilMs > m.nowMs, len(j.overdue)-1
		if held && !j.leased {
			j.untilMs += tookMs
		} else if !held && last >= 0 && j.overdue[last].atMs+tookMs > m.nowMs {
			j.holder, j.untilMs, j.leased = j.overdue[last].member, j.overdue[last].atMs+tookMs, false
			j.overdue = j.overdue[:last]
		}
	}
	j.acceptedLate = j.untilMs > m.nowMs
	j.accepted = !j.acceptedLate
}

// disconnect ends a member's session, as its death does.
func (m *queueModel) disconnect(member string) {
	m.w.ReleaseAll(m.rules, member)
	for _, j := range m.jobs {
		j.overdue = slices.DeleteFunc(j.overdue, func(o timedOut) bool { return o.member == member })
		if j.holder == member && j.untilMs > m.nowMs {
			j.endUnanswered()
			j.retryMs = m.nowMs + m.backoff(j)
		}
	}
}

func (j *job) endUnanswered() {
	j.untilMs, j.accepted, j.acceptedLate = 0, j.acceptedLate, false
}

// expire checks that each lock ends on time, and no sooner, whatever late answers there were.
func (m *queueModel) expire() {
	m.w.Expire(m.nowMs, m.rules)
	for _, j := range m.jobs {
		if j.untilMs == 0 {
			continue
		}
		_, holder := m.w.Delivery(j.Offset)
		if held := !m.w.Finished(j.Offset) && holder == j.holder; held != (j.untilMs > m.nowMs) {
			m.t.Fatalf("at %d, %q holds %+v", m.nowMs, holder, j)
		}
		if j.untilMs <= m.nowMs {
			if !j.leased {
				j.overdue = append(j.overdue, timedOut{j.holder, j.untilMs})
			}
			j.endUnanswered()
		}
	}
}

func acks(first int64, kinds ...int8) []delivery.Ack {
	return []delivery.Ack{{First: first, Last: first + int64(len(kinds)) - 1, Types: kinds}}
}

func (m *queueModel) answer(member string, first int64, kinds ...int8) error {
	_, err := m.q.Acknowledge(m.nowMs, m.rules, member, acks(first, kinds...))
	return err
}

func (m *queueModel) ack(member string, offset int64, kind int8) {
	if err := m.answer(member, offset, kind); err != nil {
		m.t.Fatal(err)
	}
}

func (m *queueModel) tick() {
	m.nowMs += m.rng.Int64N(40)
	m.expire()
	due := m.w.DeadLetters(m.rng.Int64N(10))
	for _, d := range due {
		for _, j := range m.jobs[d.First : d.Last+1] {
			if j.dead = true; !j.wanted || j.accepted || d.Cause == delivery.Expired && m.nowMs < j.expiresMs {
				m.t.Fatalf("dead letter for %+v", j)
			}
			overtaken := func(o *job) bool { return string(o.Key) == string(j.Key) && !m.over(o) }
			if m.features.KeyOrder && j.Key != nil && m.exhausted(j, d) && slices.ContainsFunc(m.jobs[:j.Offset], overtaken) {
				m.t.Fatalf("dead letter out of order: %+v", j)
			}
		}
	}
	m.w.Archive(due)
}

// exhausted reports whether the delivery limit is the only possible cause of a dead letter. The cause
// in d is a guess after a leader change.
func (m *queueModel) exhausted(j *job, d delivery.Dead) bool {
	return d.Cause == delivery.Exhausted && !j.rejected && m.nowMs < j.expiresMs
}

// releaseLast ends the last lease of a record, which must stay in the queue until a consumer asks.
func (m *queueModel) releaseLast() {
	for _, j := range m.jobs {
		if !j.leased || j.untilMs <= m.nowMs || j.deliveries < m.rules.DeliveryLimit || m.nowMs >= j.expiresMs {
			continue
		}
		m.ack(j.holder, j.Offset, delivery.Release)
		m.q.Advance(m.nowMs, m.rules)
		claim := delivery.Claim{Offset: j.Offset, Deliveries: j.deliveries, Holder: j.holder}
		if m.q.Standing(claim) == delivery.GivenUp {
			m.t.Fatalf("given up before a consumer has asked: %+v", j)
		}
		j.endUnanswered()
		j.retryMs = 0
		return
	}
}

func (m *queueModel) step(size int) {
	switch member, n := fmt.Sprint(m.rng.IntN(3)), m.rng.IntN(200); {
	case n == 0:
		m.failOver()
		for _, j := range m.jobs {
			j.untilMs, j.retryMs, j.accepted = 0, 0, j.durable
			j.overdue, j.acceptedLate = nil, false
		}
		m.rebuild()
	case n < 3: // a config change
		m.rebuild()
	case n < 6:
		m.releaseLast()
	case n < 7:
		m.disconnect(member)
	case n < 9: // all workers hang
		m.nowMs += m.rules.LockMs
		m.tick()
	case n < 25:
		m.tick()
	case n < 55:
		m.save()
	case n < 90:
		m.scan(1+m.rng.Int64N(60), delivery.Relaxed)
	case n < 120:
		m.acquire(member)
	case n < 160 && len(m.jobs) < size:
		m.produce()
	case n >= 188:
		m.answerLate(member)
	default:
		m.acknowledge(member)
	}
	m.q.Advance(m.nowMs, m.rules)
}

// Under every combination of features, with restarts, leader changes, lost responses and workers that
// die, hang or answer late: nothing is lost, keys stay in order, also as dead letters, and no record is
// delivered early, too often, after an acceptance, expired, unrouted or as a duplicate.
func TestQueueModel(t *testing.T) {
	const size = 300
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			var f config.Queue
			for bit, enable := range []func(){
				func() { f.KeyOrder = true },
				func() { f.BackoffMs, f.BackoffMaxMs = 50, 150 },
				func() { f.DelayMs, f.DelayHeader = 30, "delay" },
				func() { f.DedupHeader, f.DedupWindowMs = "id", 200 },
				func() { f.FilterKeys = []string{"1.*", "2.#"} },
				func() { f.TTLHeader = "ttl" },
				func() { f.DropExpired = true },
			} {
				if seed>>bit&1 == 1 {
					enable()
				}
			}
			m := newQueueModel(t, seed, f, delivery.Rules{LockMs: 100, DeliveryLimit: int16(2 + seed%5), Window: 20, DeadLetters: true})
			for steps, unsaved := 0, true; unsaved || m.w.StartOffset() < size; _, unsaved = m.w.Unsaved() {
				if m.step(size); steps == 100_000 {
					t.Fatalf("stalled at offset %d: %+v", m.w.StartOffset(), m.q.Status(m.nowMs, size, 3))
				}
				steps++
			}
			for _, j := range m.jobs {
				if !m.over(j) {
					t.Fatalf("lost %+v", j)
				}
			}
			if s := m.q.Status(m.nowMs, size, 3); s.Total() != 0 {
				t.Errorf("a drained queue has %+v", s)
			}
		})
	}
}

// A queue drops its expired records, and no consumer asks again. Those that have failed their last
// delivery must still become dead letters, in their key's order, also under a new leader.
func TestQueue_ExpiryKeepsDeadLetters(t *testing.T) {
	for _, failOver := range []bool{false, true} {
		features := config.Queue{KeyOrder: true, TTLMs: 1000, DropExpired: true}
		m := newQueueModel(t, 0, features, delivery.Rules{LockMs: 100, DeliveryLimit: 1, Window: 20, DeadLetters: true})
		for offset := range int64(4) {
			m.jobs = append(m.jobs, &job{Offset: offset, Key: []byte("k"), present: true})
		}
		var letters []int64
		settle := func(passedMs int64) {
			m.nowMs += passedMs
			m.w.Expire(m.nowMs, m.rules)
			for range 20 {
				m.scan(10, delivery.Relaxed)
				m.q.Advance(m.nowMs, m.rules)
				due := m.w.DeadLetters(10)
				for _, d := range due {
					for offset := d.First; offset <= d.Last; offset++ {
						letters = append(letters, offset)
					}
				}
				m.w.Archive(due)
				m.save()
			}
		}
		settle(0)
		m.q.AcquireInOrder(m.nowMs, m.rules, delivery.Demand{Member: "m", Lease: true, MaxRecords: 3})
		m.q.Hold(delivery.Claim{Offset: 0, Deliveries: 1, Holder: "m"}, 1500) // the others expire behind it
		settle(100)
		settle(1000)
		if len(letters) > 0 {
			t.Errorf("dead letters %v have overtaken a record in flight", letters)
		}
		if failOver {
			m.w.Expire(1500, m.rules)
			m.save()
			m.save() // completes the first
			m.failOver()
			m.rebuild()
		}
		settle(1000)
		if !slices.Equal(letters, []int64{0, 1, 2}) || m.w.StartOffset() != 4 {
			t.Errorf("with failOver=%v: dead letters %v, start offset %d", failOver, letters, m.w.StartOffset())
		}
	}
}
