package txn

import (
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

// A harness runs a machine as the runtime does, on a clock of its own, and holds it against the replay law after each operation: a new
// machine that is fed all records so far is in the same state.
type harness struct {
	t       *testing.T
	m       *Machine
	cfg     *Config
	nowMs   int64
	log     []logged
	answers map[machine.Token]Outcome
	token   machine.Token
	nextID  record.ProducerID

	markers  []Markers  // that were asked for, and not reported back yet
	wantIDs  []string   // transactional ids that a producer id was asked for
	timedOut []TimedOut // that were reported
	expired  int        // timers that ran
	manual   bool       // markers are reported by the test; otherwise at once, as written

	refuse      error // what the log has against records
	holdCommits bool  // keeps records from being committed until commit is called
	held        []machine.Effects
}

type logged struct{ key, value []byte }

func newHarness(t *testing.T, version int16) *harness {
	h := &harness{
		t: t, nowMs: 1_000_000, nextID: 1000,
		cfg:     &Config{MaxTimeoutMs: 900_000, IDExpirationMs: 7 * 24 * 3600_000, IDExpirationCheckMs: 3600_000, TransactionVersion: version},
		answers: map[machine.Token]Outcome{},
	}
	h.m = New(func() *Config { return h.cfg })
	h.apply(h.m.Loaded(h.nowMs))
	return h
}

func (h *harness) apply(e machine.Effects) {
	h.t.Helper()
	if e.AtOnce {
		for _, a := range e.Answers {
			h.answer(a.Token, a.Response.(Outcome))
		}
		e.Answers = nil
	}
	if h.refuse != nil && len(e.Records) > 0 {
		for _, a := range e.Answers {
			h.answer(a.Token, Outcome{Err: h.refuse})
		}
		return
	}
	for _, r := range e.Records {
		key := r.AppendKey(nil)
		value, tombstone := r.AppendValue([]byte{})
		if tombstone {
			value = nil
		}
		h.log = append(h.log, logged{key, value})
		if !e.Live {
			h.m.Replay(int64(len(h.log)-1), machine.NoProducer, r)
		}
	}
	for _, request := range e.Outside {
		switch request := request.(type) {
		case Markers:
			h.markers = append(h.markers, request)
		case ProducerIDNeeded:
			h.wantIDs = append(h.wantIDs, request.TransactionalID)
		case TimedOut:
			h.timedOut = append(h.timedOut, request)
		default:
			h.t.Fatalf("the machine asks for a %T", request)
		}
	}
	if h.holdCommits {
		h.held = append(h.held, e)
	} else {
		h.committed(e, nil)
	}
	h.checkReplayLaw()
}

func (h *harness) committed(e machine.Effects, err error) {
	h.t.Helper()
	for _, a := range e.Answers {
		if err != nil {
			a.Response = Outcome{Err: err}
		}
		h.answer(a.Token, a.Response.(Outcome))
	}
	if e.Settled != nil {
		next := e.Settled(h.nowMs, err)
		if err != nil {
			for _, a := range next.Answers {
				h.answer(a.Token, a.Response.(Outcome))
			}
			next.Answers = nil
		}
		h.apply(next)
	}
	if !h.manual {
		h.report(nil)
	}
}

func (h *harness) answer(t machine.Token, o Outcome) {
	h.t.Helper()
	if _, twice := h.answers[t]; twice {
		h.t.Fatalf("token %d is answered twice", t)
	}
	h.answers[t] = o
}

// report says of all markers that were asked for that they are written, but for those left.
func (h *harness) report(left Partitions) {
	h.t.Helper()
	markers := h.markers
	h.markers = nil
	for _, m := range markers {
		h.apply(h.m.MarkersWritten(h.nowMs, m.TransactionalID, m.Attempt, left))
	}
}

// commit settles what holdCommits has held back.
func (h *harness) commit(err error) {
	h.t.Helper()
	held := h.held
	h.held, h.holdCommits = nil, false
	for _, e := range held {
		h.committed(e, err)
	}
}

// sleep lets time pass, and all timers run that come due, each at its time.
func (h *harness) sleep(ms int64) {
	h.t.Helper()
	until := h.nowMs + ms
	for {
		at, ok := h.m.Deadline()
		if !ok || at > until {
			break
		}
		h.nowMs = max(h.nowMs, at)
		e, due := h.m.Expire(h.nowMs)
		if !due {
			h.t.Fatalf("nothing is due at the deadline %d", at)
		}
		h.expired++
		h.apply(e)
	}
	h.nowMs = until
}

// reload replaces the machine by one loaded from the log, as after a restart.
func (h *harness) reload() {
	h.t.Helper()
	h.m, h.markers = h.replayed(), nil
	h.apply(h.m.Loaded(h.nowMs))
	h.sleep(0)
}

func (h *harness) replayed() *Machine {
	h.t.Helper()
	m := New(func() *Config { return h.cfg })
	for i, l := range h.log {
		r, err := m.Parse(l.key, l.value)
		if err != nil {
			h.t.Fatalf("record %d: %v", i, err)
		}
		m.Replay(int64(i), machine.NoProducer, r)
	}
	return m
}

func (h *harness) checkReplayLaw() {
	h.t.Helper()
	if diff := cmp.Diff(states(h.replayed(), h.cfg.TransactionVersion), states(h.m, h.cfg.TransactionVersion)); diff != "" {
		h.t.Fatalf("state after replay (-) is not the live one (+):\n%s", diff)
	}
}

// states are all states as far as the records tell them.
func states(m *Machine, version int16) map[string]string {
	all := map[string]string{}
	for id, t := range m.transactions {
		s := *t.state
		if s.status != Empty || version == 0 {
			s.lastEpoch = 0
		}
		if version == 0 {
			s.prevProducerID, s.nextProducerID, s.clientTransactionVersion = 0, 0, 0
		}
		all[id] = fmt.Sprintf("%+v", s)
	}
	return all
}

// init sends InitProducerId, with what the producer has or nil.
func (h *harness) init(id string, current *machine.Producer) (Outcome, error) {
	h.t.Helper()
	return h.initWith(InitRequest{TransactionalID: id, TimeoutMs: 60_000, Current: current})
}

func (h *harness) initWith(req InitRequest) (Outcome, error) {
	h.t.Helper()
	h.token++
	t := h.token
	req.NewProducerID = -1
	e, err := h.m.InitProducerID(h.nowMs, req, t)
	if errors.Is(err, ErrNeedProducerID) {
		h.nextID++
		req.NewProducerID = h.nextID
		e, err = h.m.InitProducerID(h.nowMs, req, t)
	}
	h.apply(e)
	if err != nil {
		return Outcome{}, err
	}
	return h.answers[t], h.answers[t].Err
}

func (h *harness) mustInit(id string) machine.Producer {
	h.t.Helper()
	o, err := h.init(id, nil)
	if err != nil {
		h.t.Fatalf("InitProducerId: %v", err)
	}
	return o.Producer
}

func (h *harness) add(id string, p machine.Producer, version int16, partitions ...TopicPartitions) error {
	h.t.Helper()
	e, err := h.m.AddPartitions(h.nowMs, AddRequest{TransactionalID: id, Producer: p, Partitions: partitions, TransactionVersion: version})
	h.apply(e)
	return err
}

// The arguments commit and v2 of end and mustEnd.
const (
	withCommit, withAbort = true, false
	clientV2, clientV1    = true, false
)

// end sends EndTxn and returns its token; the answer may come later.
func (h *harness) end(id string, p machine.Producer, commit, v2 bool) (machine.Token, error) {
	h.t.Helper()
	h.token++
	t := h.token
	req := EndRequest{TransactionalID: id, Producer: p, Commit: commit, NewProducerID: -1}
	if v2 {
		req.TransactionVersion = record.TransactionsV2
	}
	e, err := h.m.EndTxn(h.nowMs, req, t)
	if errors.Is(err, ErrNeedProducerID) {
		h.nextID++
		req.NewProducerID = h.nextID
		e, err = h.m.EndTxn(h.nowMs, req, t)
	}
	h.apply(e)
	return t, err
}

func (h *harness) mustEnd(id string, p machine.Producer, commit, v2 bool) machine.Producer {
	h.t.Helper()
	t, err := h.end(id, p, commit, v2)
	if err != nil {
		h.t.Fatalf("EndTxn: %v", err)
	}
	o, ok := h.answers[t]
	if !ok || o.Err != nil {
		h.t.Fatalf("EndTxn: answered %v, %v", ok, o.Err)
	}
	return o.Producer
}

func (h *harness) wantErr(err error, want *kerr.Error) {
	h.t.Helper()
	if want == nil && err == nil {
		return
	}
	if !errors.Is(err, want) {
		h.t.Fatalf("error %v, want %v", err, want)
	}
}

func (h *harness) wantStatus(id string, want Status) {
	h.t.Helper()
	t := h.m.transactions[id]
	if t == nil || t.status != want {
		h.t.Fatalf("%q is %+v, want %v", id, h.m.Describe(id), want)
	}
}

func (h *harness) wantIdentity(id string, want machine.Producer) {
	h.t.Helper()
	if got := h.m.transactions[id].identity(); got != want {
		h.t.Fatalf("%q has producer %+v, want %+v", id, got, want)
	}
}

func parts(topic string, partitions ...int32) TopicPartitions {
	return TopicPartitions{Topic: topic, Partitions: partitions}
}
