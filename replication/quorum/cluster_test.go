package quorum

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// A cluster runs several cores together. Their disks are values, the network is a list of messages,
// and the test advances time. It checks the invariants after each step.
type cluster struct {
	nowMs    int64
	random   *rand.Rand
	voters   []NodeID
	autoJoin bool
	dynamic  bool // kraft.version 1: the voters are in the snapshot that the cluster is made with
	perFetch int  // batches in a fetch response; 0 for all
	nodes    map[NodeID]*testNode
	network  []packet
	cut      map[NodeID]bool
	leaders  map[record.LeaderEpoch]NodeID
	// committed is the longest prefix that any node has reported as committed.
	committed []entry
	changes   map[Token]string // the voter changes that the test requested
	out       strings.Builder
	faults    []string
}

// A testNode is a replica with a disk.
type testNode struct {
	id        NodeID
	host      string // its advertised host
	directory uuid.UUID
	core      *Core // nil while crashed
	disk      disk
	written   disk // including what is not durable
	piece     []byte
	holdSyncs bool
	hw        int64
	token     Token
	asked     map[Token]packet
}

// A disk is a replica's stored state. Snapshots and the quorum state are always durable.
type disk struct {
	state     HardState
	log       []Batch
	snapshots []testSnapshot // ascending
	start     int64
}

// A testSnapshot has all records before its end, and the voters there.
type testSnapshot struct {
	ID      SnapshotID
	Records []entry
	Version int16
	Voters  VoterSet
}

type packet struct {
	from, to NodeID
	peer     NodeID // the remote node's id as the requester knows it; a bootstrap server has only an address
	id       uint64 // of the request
	answer   bool
	message  Message
}

// An entry identifies one record.
type entry struct {
	Epoch   record.LeaderEpoch
	Payload string
}

func newCluster(seed uint64, voters, observers []NodeID, dynamic bool) *cluster {
	c := &cluster{
		random: rand.New(rand.NewPCG(seed, 1)), voters: voters, dynamic: dynamic, nodes: map[NodeID]*testNode{}, cut: map[NodeID]bool{},
		leaders: map[record.LeaderEpoch]NodeID{}, changes: map[Token]string{},
	}
	for _, id := range slices.Concat(voters, observers) {
		c.add(id)
	}
	return c
}

func (c *cluster) add(id NodeID) {
	n := &testNode{id: id, host: "n", directory: uuid.UUID{0: 1, 15: byte(id)}}
	n.disk.state = HardState{LeaderID: NoNode, Voted: NoReplica}
	c.nodes[id] = n
	c.start(n)
}

func (c *cluster) ids() []NodeID { return sortedKeys(c.nodes) }

func (c *cluster) printf(format string, args ...any) { fmt.Fprintf(&c.out, format+"\n", args...) }

// take returns and forgets what has been printed.
func (c *cluster) take() string {
	s := c.out.String()
	c.out.Reset()
	if len(c.faults) > 0 {
		s += "FAULT " + strings.Join(c.faults, "\nFAULT ") + "\n"
	}
	if s == "" {
		return "ok\n"
	}
	return s
}

// staticVoterOf is a node as controller.quorum.voters lists it, without its directory.
func staticVoterOf(id NodeID) record.Voter {
	return record.Voter{ID: int32(id), Endpoints: []record.VoterEndpoint{{Name: "CONTROLLER", Host: "n", Port: uint16(id)}}}
}

// voterOf is a node as a voter set in the log lists it.
func voterOf(id NodeID) record.Voter {
	v := staticVoterOf(id)
	v.DirectoryID, v.MaxKRaftVersion = uuid.UUID{0: 1, 15: byte(id)}, MaxKRaftVersion
	return v
}

func (c *cluster) voterSet() (set VoterSet) {
	for _, id := range c.voters {
		if c.dynamic {
			set = set.with(voterOf(id))
		} else {
			set = set.with(staticVoterOf(id))
		}
	}
	return set
}

func (c *cluster) start(n *testNode) {
	if s := n.disk.snapshots; len(s) > 0 && n.disk.end() < s[len(s)-1].ID.EndOffset {
		n.disk.log, n.disk.start = nil, s[len(s)-1].ID.EndOffset // the log was not durable up to there
		n.disk.snapshots = s[len(s)-1:]
	}
	n.written = n.disk
	n.hw, n.holdSyncs, n.asked, n.piece = -1, false, map[Token]packet{}, nil
	config := Config{
		ID: n.id, DirectoryID: n.directory, Listener: "CONTROLLER", AutoJoin: c.autoJoin,
		Endpoints:         []record.VoterEndpoint{{Name: "CONTROLLER", Host: n.host, Port: uint16(n.id)}},
		ElectionTimeoutMs: 1000, FetchTimeoutMs: 2000, BackoffMaxMs: 1000, RequestTimeoutMs: 700, RetryBackoffMs: 20, FetchMaxWaitMs: 500, FetchSnapshotMaxBytes: 100,
		Random: func(n int64) int64 { return c.random.Int64N(n) },
	}
	state := LogState{StartOffset: n.disk.start, EndOffset: n.disk.start}
	if c.dynamic {
		for _, id := range c.voters {
			config.Bootstrap = append(config.Bootstrap, Address{"n", uint16(id)})
		}
		state.Snapshots = append(state.Snapshots, SnapshotID{})
		state.Voters, state.Versions = []VotersAt{{-1, c.voterSet()}}, []VersionAt{{-1, 1}}
	} else {
		config.Voters = c.voterSet()
	}
	if s := n.disk.snapshots; len(s) > 0 {
		state.Snapshots = nil
		for _, s := range s {
			state.Snapshots = append(state.Snapshots, s.ID)
		}
		last := s[len(s)-1]
		state.Voters, state.Versions = last.history()
	}
	h := history{voters: state.Voters, versions: state.Versions}
	for _, b := range n.written.log {
		if len(state.Epochs) == 0 || state.Epochs[len(state.Epochs)-1].Epoch < b.Epoch {
			state.Epochs = append(state.Epochs, EpochStart{Epoch: b.Epoch, StartOffset: b.BaseOffset})
		}
		state.EndOffset = b.BaseOffset + b.Count
		if len(h.voters) == 0 || b.BaseOffset > h.voters[len(h.voters)-1].Offset {
			h.append(b)
		}
	}
	state.Voters, state.Versions = h.voters, h.versions
	core, err := New(config, n.disk.state, state, c.nowMs)
	if err != nil {
		panic(err)
	}
	n.core = core
	c.ready(n)
}

func (s testSnapshot) history() ([]VotersAt, []VersionAt) {
	if s.Version == 0 {
		return nil, nil
	}
	return []VotersAt{{s.ID.EndOffset - 1, s.Voters}}, []VersionAt{{s.ID.EndOffset - 1, s.Version}}
}

// ready carries out the core's Ready in the required order.
func (c *cluster) ready(n *testNode) {
	for {
		r := n.core.Ready()
		if r.Empty() {
			return
		}
		if r.State != nil {
			n.disk.state, n.written.state = *r.State, *r.State
		}
		if l := r.Leadership; l != nil {
			c.printf("%d: %s of epoch %d, leader %d", n.id, l.Role, l.Epoch, l.LeaderID)
			if l.Role == Leader {
				if other, taken := c.leaders[l.Epoch]; taken && other != n.id {
					c.fault("%d and %d both lead epoch %d", other, n.id, l.Epoch)
				}
				c.leaders[l.Epoch] = n.id
			}
		}
		if r.Snapshot != nil {
			c.storePiece(n, *r.Snapshot)
		}
		if r.TruncateTo >= 0 {
			c.printf("%d: truncate to %d", n.id, r.TruncateTo)
			n.written.log = cutAt(n.written.log, r.TruncateTo)
			n.disk.log = cutAt(n.disk.log, r.TruncateTo)
		}
		for _, b := range r.Append {
			if at := n.written.end(); b.BaseOffset != at {
				c.fault("%d appends at %d to a log that ends at %d", n.id, b.BaseOffset, at)
			}
			n.written.log = append(slices.Clip(n.written.log), b)
			c.printf("%d: append %s", n.id, describeBatch(b))
		}
		for _, e := range r.Messages {
			c.network = append(c.network, packet{from: n.id, to: NodeID(e.Address.Port), peer: e.To, id: e.ID, message: e.Message})
		}
		for _, a := range r.Replies {
			c.answer(n, a)
		}
		if r.HighWatermarkMoved {
			c.printf("%d: high watermark %d", n.id, r.HighWatermark)
			c.checkCommitted(n, r.HighWatermark)
		}
		if len(r.Append) > 0 && !n.holdSyncs {
			c.sync(n)
		}
	}
}

// answer sends a reply, and adds the requested data to that of a fetch.
func (c *cluster) answer(n *testNode, a Reply) {
	request, ok := n.asked[a.Token]
	delete(n.asked, a.Token)
	if !ok {
		if name := c.changes[a.Token]; name != "" {
			m := a.Message.(VoterChangeResponse)
			c.printf("%d: %s %s %s", n.id, name, m.Error, m.Message)
		}
		return
	}
	switch m := a.Message.(type) {
	case FetchResponse:
		for _, b := range n.written.log {
			if m.ReadFrom >= 0 && b.BaseOffset >= m.ReadFrom && (c.perFetch == 0 || len(m.Batches) < c.perFetch) {
				m.Batches = append(m.Batches, b)
			}
		}
		a.Message = m
	case FetchSnapshotResponse:
		if m.Error == NoError {
			a.Message = n.readSnapshot(m)
		}
	}
	c.network = append(c.network, packet{from: n.id, to: request.from, peer: request.peer, id: request.id, answer: true, message: a.Message})
}

func (n *testNode) readSnapshot(m FetchSnapshotResponse) FetchSnapshotResponse {
	for _, s := range n.written.snapshots {
		if s.ID == m.Snapshot {
			bytes, _ := json.Marshal(s)
			m.Size = int64(len(bytes))
			if m.Position >= m.Size {
				m.Error = PositionOutOfRange
				return m
			}
			m.Bytes = bytes[m.Position:min(m.Position+int64(m.MaxBytes), m.Size)]
			return m
		}
	}
	m.Error = SnapshotNotFound
	return m
}

func (c *cluster) storePiece(n *testNode, p SnapshotPiece) {
	if p.Position == 0 {
		n.piece = nil
	}
	if int64(len(n.piece)) != p.Position {
		c.fault("%d stores a piece at %d of a snapshot after %d bytes", n.id, p.Position, len(n.piece))
	}
	n.piece = append(n.piece, p.Bytes...)
	if !p.Last {
		return
	}
	var s testSnapshot
	if err := json.Unmarshal(n.piece, &s); err != nil || s.ID != p.ID {
		c.fault("%d got snapshot %v: %v", n.id, s.ID, err)
		return
	}
	n.piece = nil
	c.printf("%d: install snapshot %d@%d", n.id, s.ID.Epoch, s.ID.EndOffset)
	for _, d := range []*disk{&n.disk, &n.written} {
		d.log, d.snapshots, d.start = nil, []testSnapshot{s}, s.ID.EndOffset
	}
	voters, versions := s.history()
	n.core.SnapshotInstalled(s.ID, voters, versions)
}

// takeSnapshot snapshots the committed records.
func (c *cluster) takeSnapshot(n *testNode) {
	hw := n.core.HighWatermark()
	if hw <= n.written.start || hw == n.core.LatestSnapshot().EndOffset {
		return
	}
	s := testSnapshot{ID: n.core.EpochAt(hw), Records: n.written.records()[:hw]}
	s.Version, s.Voters = n.core.StateAt(hw)
	for _, d := range []*disk{&n.disk, &n.written} {
		d.snapshots = append(slices.Clip(d.snapshots), s)
	}
	n.core.SnapshotTaken(s.ID)
	c.printf("%d: snapshot %d@%d", n.id, s.ID.Epoch, s.ID.EndOffset)
}

// deleteLog deletes the records that the newest snapshot covers.
func (c *cluster) deleteLog(n *testNode) {
	if len(n.written.snapshots) == 0 {
		return
	}
	last := n.written.snapshots[len(n.written.snapshots)-1]
	for _, d := range []*disk{&n.disk, &n.written} {
		d.snapshots, d.start = []testSnapshot{last}, last.ID.EndOffset
		d.log = slices.DeleteFunc(slices.Clone(d.log), func(b Batch) bool { return b.BaseOffset < d.start })
	}
	n.core.SnapshotsDeleted(last.ID)
}

// sync makes a node's log durable.
func (c *cluster) sync(n *testNode) {
	n.disk.log = slices.Clone(n.written.log)
	n.core.Persisted(n.written.end())
}

func (c *cluster) tick(ms int64) {
	c.nowMs += ms
	for _, id := range c.ids() {
		if n := c.nodes[id]; n.core != nil {
			n.core.Tick(c.nowMs)
			c.ready(n)
		}
	}
}

// deliver removes packet i from the network and delivers it, unless its link is partitioned.
func (c *cluster) deliver(i int) {
	p := c.network[i]
	c.network = slices.Delete(c.network, i, i+1)
	n := c.nodes[p.to]
	if n == nil || n.core == nil || c.cut[p.from] != c.cut[p.to] || c.cut[p.from] {
		return
	}
	c.printf("%d -> %d: %s", p.from, p.to, describeMessage(p.message))
	switch _, version := p.message.(SupportedVersionsRequest); {
	case version:
		c.network = append(c.network, packet{from: p.to, to: p.from, peer: p.peer, id: p.id, answer: true, message: SupportedVersionsResponse{Max: MaxKRaftVersion}})
	case p.answer:
		if err := n.core.Response(p.peer, p.id, p.message); err != nil {
			c.printf("%d: %v", n.id, err)
		}
	default:
		c.ask(n, p, p.message)
	}
	c.ready(n)
}

// ask delivers a request from another node or from the test.
func (c *cluster) ask(n *testNode, from packet, m Message) Token {
	n.token++
	token := n.token<<8 | Token(n.id)
	if from.id != 0 {
		n.asked[token] = from
	}
	n.core.Request(token, m)
	return token
}

// change asks a node to add or remove a voter.
func (c *cluster) change(n *testNode, name string, m Message) {
	c.changes[(n.token+1)<<8|Token(n.id)] = name
	c.ask(n, packet{}, m)
	c.ready(n)
}

// fail drops packet i and reports the failure to its sender.
func (c *cluster) fail(i int) {
	p := c.network[i]
	c.network = slices.Delete(c.network, i, i+1)
	if n := c.nodes[p.from]; !p.answer && n.core != nil {
		n.core.Failed(p.peer, p.id)
		c.ready(n)
	}
}

// settle delivers packets until none is in flight.
func (c *cluster) settle() {
	for i := 0; len(c.network) > 0; i++ {
		if i > 10_000 {
			c.fault("the network never settles")
			return
		}
		c.deliver(0)
	}
}

func (c *cluster) crash(n *testNode) {
	n.core = nil
	c.network = slices.DeleteFunc(c.network, func(p packet) bool { return p.to == n.id })
}

func (c *cluster) fault(format string, args ...any) {
	c.faults = append(c.faults, fmt.Sprintf(format, args...))
}

// checkCommitted checks that all committed logs are prefixes of one history, and that no high
// watermark decreases.
func (c *cluster) checkCommitted(n *testNode, hw int64) {
	if hw < n.hw {
		c.fault("%d: high watermark went from %d to %d", n.id, n.hw, hw)
	}
	n.hw = hw
	records := n.written.records()
	if int64(len(records)) < hw {
		c.fault("%d: high watermark %d in a log of %d", n.id, hw, len(records))
		return
	}
	for i, e := range records[:max(hw, 0)] {
		switch {
		case i >= len(c.committed):
			c.committed = append(c.committed, e)
		case c.committed[i] != e:
			c.fault("%d: record %d is %v, committed was %v", n.id, i, e, c.committed[i])
			return
		}
	}
}

func (d *disk) end() int64 {
	if len(d.log) == 0 {
		return d.start
	}
	last := d.log[len(d.log)-1]
	return last.BaseOffset + last.Count
}

// records returns all records on the disk, from offset 0.
func (d *disk) records() (all []entry) {
	for _, s := range d.snapshots {
		if s.ID.EndOffset == d.start {
			all = slices.Clone(s.Records)
		}
	}
	for _, b := range d.log {
		for i := range b.Count {
			payload := fmt.Sprintf("%v/%d", b.Payload, i)
			if b.Controls != nil {
				payload = fmt.Sprintf("%T %v", b.Controls[i], b.Controls[i])
			}
			all = append(all, entry{b.Epoch, payload})
		}
	}
	return all
}

// cutAt drops the batches that extend past offset. A truncation to an epoch's end never splits a batch.
func cutAt(log []Batch, offset int64) []Batch {
	return slices.DeleteFunc(slices.Clone(log), func(b Batch) bool { return b.BaseOffset+b.Count > offset })
}

func describeBatch(b Batch) string {
	if b.Controls == nil {
		return fmt.Sprintf("%d+%d epoch %d %v", b.BaseOffset, b.Count, b.Epoch, b.Payload)
	}
	s := fmt.Sprintf("%d epoch %d", b.BaseOffset, b.Epoch)
	for _, control := range b.Controls {
		switch r := control.(type) {
		case record.LeaderChange:
			s += fmt.Sprintf(" leader-change leader=%d voters=%v granting=%v", r.LeaderID, r.Voters, r.GrantingVoters)
		case record.KRaftVersion:
			s += fmt.Sprintf(" kraft.version=%d", r.KRaftVersion)
		case record.Voters:
			set, _ := NewVoterSet(r.Voters)
			s += fmt.Sprintf(" voters=%v", set.IDs())
			for _, v := range set {
				if host := v.Endpoints[0].Host; host != "n" {
					s += fmt.Sprintf(" %d at %s", v.ID, host)
				}
			}
		}
	}
	return s
}

func describeMessage(m Message) string {
	known := func(k Known) string {
		s := fmt.Sprintf("epoch=%d leader=%d", k.Epoch, k.LeaderID)
		if k.Error != NoError {
			s += " " + k.Error.String()
		}
		return s
	}
	switch m := m.(type) {
	case VoteRequest:
		return fmt.Sprintf("vote? epoch=%d last=%d@%d pre=%t", m.Epoch, m.LastEpoch, m.EndOffset, m.PreVote)
	case VoteResponse:
		return fmt.Sprintf("vote! %s granted=%t", known(m.Known), m.Granted)
	case BeginQuorumEpochRequest:
		return fmt.Sprintf("begin? epoch=%d", m.Epoch)
	case BeginQuorumEpochResponse:
		return "begin! " + known(m.Known)
	case EndQuorumEpochRequest:
		ids := make([]NodeID, 0, len(m.Successors))
		for _, key := range m.Successors {
			ids = append(ids, key.ID)
		}
		return fmt.Sprintf("end? epoch=%d successors=%v", m.Epoch, ids)
	case EndQuorumEpochResponse:
		return "end! " + known(m.Known)
	case FetchRequest:
		return fmt.Sprintf("fetch? epoch=%d from=%d@%d hw=%d", m.Epoch, m.LastFetchedEpoch, m.Offset, m.HighWatermark)
	case FetchResponse:
		s := fmt.Sprintf("fetch! %s hw=%d", known(m.Known), m.HighWatermark)
		if m.Diverging != nil {
			s += fmt.Sprintf(" diverging=%d@%d", m.Diverging.Epoch, m.Diverging.EndOffset)
		}
		if m.Snapshot != nil {
			s += fmt.Sprintf(" snapshot=%d@%d", m.Snapshot.Epoch, m.Snapshot.EndOffset)
		}
		for _, b := range m.Batches {
			s += fmt.Sprintf(" [%d+%d epoch %d]", b.BaseOffset, b.Count, b.Epoch)
		}
		return s
	case FetchSnapshotRequest:
		return fmt.Sprintf("snapshot? epoch=%d %d@%d position=%d", m.Epoch, m.Snapshot.Epoch, m.Snapshot.EndOffset, m.Position)
	case FetchSnapshotResponse:
		return fmt.Sprintf("snapshot! %s %d@%d %d+%d of %d", known(m.Known), m.Snapshot.Epoch, m.Snapshot.EndOffset, m.Position, len(m.Bytes), m.Size)
	case UpdateVoterRequest:
		return fmt.Sprintf("update-voter? epoch=%d %s", m.Epoch, KeyOf(m.Voter))
	case UpdateVoterResponse:
		return "update-voter! " + known(m.Known)
	case AddVoterRequest:
		return fmt.Sprintf("add-voter? %s", KeyOf(m.Voter))
	case RemoveVoterRequest:
		return fmt.Sprintf("remove-voter? %s", m.Voter)
	case VoterChangeResponse:
		return fmt.Sprintf("voters! %s %s", m.Error, m.Message)
	case SupportedVersionsRequest:
		return "versions?"
	case SupportedVersionsResponse:
		return fmt.Sprintf("versions! %s %d-%d", m.Error, m.Min, m.Max)
	}
	return fmt.Sprintf("%T", m)
}

func (c *cluster) status() {
	for _, id := range c.ids() {
		n := c.nodes[id]
		if n.core == nil {
			c.printf("%d: down, log ends at %d", id, n.disk.end())
			continue
		}
		start := ""
		if n.core.log.start > 0 {
			start = fmt.Sprintf(" start=%d@%d", n.core.log.before, n.core.log.start)
		}
		voters := ""
		if c.dynamic {
			voters = fmt.Sprintf(" voters=%v", n.core.Voters().IDs())
		}
		c.printf("%d: %s epoch=%d leader=%d voted=%d%s end=%d durable=%d hw=%d epochs=%v%s", id, n.core.Role(), n.core.Epoch(), n.core.LeaderID(), n.core.voted.ID, start,
			n.core.EndOffset(), n.core.persistedEnd, n.core.HighWatermark(), n.core.log.starts, voters)
	}
}
