package quorum

import (
	"fmt"
	"strings"
	"testing"

	"sluice/protocol/record"
)

// A setup is what a core starts with. By default that is voter 1 of three in epoch 4, at time 1000. It knows
// no leader, and its log has epoch 1 from offset 0 and epoch 3 from 5 to 10.
type setup struct {
	Config
	state HardState
	log   LogState
	nowMs int64
}

// An option changes a setup.
type option = func(*setup)

func keyOf(id NodeID) ReplicaKey { return KeyOf(voterOf(id)) }

// otherDisk is the key of a node after it has lost its metadata directory.
func otherDisk(id NodeID) ReplicaKey {
	key := keyOf(id)
	key.DirectoryID[1]++
	return key
}

func setOf(ids ...NodeID) (set VoterSet) {
	for _, id := range ids {
		set = set.with(voterOf(id))
	}
	return set
}

func node(id NodeID) option {
	return func(s *setup) {
		s.ID, s.DirectoryID, s.Endpoints = id, keyOf(id).DirectoryID, voterOf(id).Endpoints
	}
}

func voters(ids ...NodeID) option {
	return func(s *setup) { s.log.Voters = []VotersAt{{-1, setOf(ids...)}} }
}

func static(s *setup) {
	s.log.Voters, s.log.Versions = nil, nil
	s.Voters = VoterSet{staticVoterOf(1), staticVoterOf(2), staticVoterOf(3)}
}

// unreachable gives a voter another listener than the others use.
func unreachable(id NodeID) option {
	return func(s *setup) { s.log.Voters[0].Voters.endpoints(id)[0].Name = "OTHER" }
}

func ledBy(id NodeID) option     { return func(s *setup) { s.state.LeaderID = id } }
func committed(end int64) option { return func(s *setup) { s.log.CommittedEnd = end } }
func snapshot(id SnapshotID) option {
	return func(s *setup) { s.log.Snapshots = append(s.log.Snapshots, id) }
}
func fastFailover(s *setup) { s.FastFailover = true }
func atTimeZero(s *setup)   { s.nowMs = 0 }

func newCore(options ...option) (*Core, error) {
	s := setup{
		Listener: "CONTROLLER", ElectionTimeoutMs: 1000, FetchTimeoutMs: 2000, BackoffMaxMs: 1000, RequestTimeoutMs: 700, RetryBackoffMs: 20,
		Random: func(int64) int64 { return 0 },
		state:  HardState{Epoch: 4, LeaderID: NoNode, Voted: NoReplica},
		log:    LogState{EndOffset: 10, Epochs: []EpochStart{{Epoch: 1, StartOffset: 0}, {Epoch: 3, StartOffset: 5}}, Versions: []VersionAt{{-1, 1}}},
		nowMs:  1000,
	}
	for _, change := range append([]option{node(1), voters(1, 2, 3)}, options...) {
		change(&s)
	}
	return New(s.Config, s.state, s.log, s.nowMs)
}

// A probe is one core whose peers the test plays, so that it can send what no correct peer would.
type probe struct {
	*Core
	t *testing.T
}

func started(t *testing.T, options ...option) probe {
	t.Helper()
	c, err := newCore(options...)
	if err != nil {
		t.Fatal(err)
	}
	c.Ready()
	return probe{c, t}
}

// following returns a follower of node 2 whose first fetch is in flight.
func following(t *testing.T, options ...option) probe {
	p := started(t, append(options, ledBy(2))...)
	p.wait(0)
	return p
}

// elected returns the leader of epoch 5. Its log ends at 13, and the epoch starts at 10.
func elected(t *testing.T, options ...option) probe {
	p := started(t, options...)
	p.becomeCandidate()
	p.becomeLeader(nil)
	if missing := 13 - p.log.end; missing > 0 {
		p.propose(missing)
	}
	p.Persisted(p.log.end)
	p.Ready()
	return p
}

// established is elected, with the whole log committed by voter 2.
func established(t *testing.T, options ...option) probe {
	p := elected(t, options...)
	p.fetchBy(keyOf(2), p.log.end)
	return p
}

func (p probe) propose(count int64) {
	if _, err := p.Propose(p.epoch, count, nil); err != nil {
		p.t.Fatal(err)
	}
}

// wait lets time pass, and returns the requests that are then sent.
func (p probe) wait(ms int64) string {
	p.Ready()
	p.Tick(p.nowMs + ms)
	return p.sent()
}

// sent lists the pending requests, as in "Fetch>2 Vote>3".
func (p probe) sent() string {
	var all []string
	for _, e := range p.Ready().Messages {
		name := strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("%T", e.Message), "quorum."), "Request")
		all = append(all, fmt.Sprintf("%s>%d", name, e.To))
	}
	return strings.Join(all, " ")
}

// replies returns the errors of the pending responses.
func (p probe) replies() (codes []ErrorCode) {
	for _, r := range p.Ready().Replies {
		codes = append(codes, refusal(r.Message))
	}
	return codes
}

// ask returns the immediate response to a request, or nil.
func (p probe) ask(m Message) Message {
	p.Ready()
	p.Request(1, m)
	if replies := p.ready.Replies; len(replies) > 0 {
		p.ready.Replies = replies[:len(replies)-1]
		return replies[len(replies)-1].Message
	}
	return nil
}

func (p probe) fetchBy(key ReplicaKey, offset int64) Message {
	return p.ask(FetchRequest{Replica: key, Epoch: p.epoch, Offset: offset, LastFetchedEpoch: p.EpochAt(offset).Epoch})
}

// respond ends the request that is in flight to a node.
func (p probe) respond(from NodeID, m Message) error {
	return p.Response(from, p.peers[from].requestID, m)
}

func (p probe) fail(to NodeID) { p.Failed(to, p.peers[to].requestID) }

// fetched responds to a follower's fetch with batches.
func (p probe) fetched(batches ...Batch) error {
	return p.respond(2, FetchResponse{Known: p.known(NoError), HighWatermark: -1, Batches: batches})
}

// outcome says whether an error is fatal.
func (p probe) outcome(err error) string {
	switch {
	case p.ready.Conflict != nil:
		return "conflict"
	case err != nil:
		return "error"
	}
	return "ok"
}

func (p probe) dueInMs() int64 { return p.NextTickMs() - p.nowMs }

// expect compares the printed forms of two values.
func expect(t *testing.T, what, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%+v: %v, want %v", what, got, want)
	}
}

func twoListeners(id NodeID) []record.VoterEndpoint {
	return append(voterOf(id).Endpoints, record.VoterEndpoint{Name: "OTHER", Host: "o", Port: 1})
}
