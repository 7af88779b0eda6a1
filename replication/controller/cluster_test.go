package controller

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"sluice/protocol/frame"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/replication/transport"
	"sluice/storage/vfs"
)

// A world is a quorum of nodes in one synctest bubble, connected by pipes.
type world struct {
	t     *testing.T
	nodes map[int32]*node
	mu    sync.Mutex
	cut   map[int32]bool // nodes that are partitioned from all others
	pipes map[int32][]net.Conn
}

type node struct {
	*Controller
	id   int32
	disk *vfs.Mem
	o    Options
	stop func()
	done chan error // receives the result of Run, which stop expects to be nil
}

func newWorld(t *testing.T) *world {
	return &world{t: t, nodes: map[int32]*node{}, cut: map[int32]bool{}, pipes: map[int32][]net.Conn{}}
}

func directoryOf(id int32) uuid.UUID { return uuid.UUID{0: 1, 15: byte(id)} }

func endpointsOf(id int32) []record.VoterEndpoint {
	return []record.VoterEndpoint{{Name: "CONTROLLER", Host: "node", Port: uint16(id)}}
}

// add creates and starts a node. static lists the static voters; change adjusts its options.
func (w *world) add(id int32, static []int32, change func(*FormatOptions, *Options)) *node {
	w.t.Helper()
	n := &node{id: id, disk: vfs.NewMem()}
	f := FormatOptions{FS: n.disk, Dirs: []string{"data"}, ClusterID: testCluster, NodeID: metadata.BrokerID(id), Controller: true, Features: features, Random: seeded(uint64(id)), NowMs: time.Now().UnixMilli()}
	o := options(w.t, n.disk)
	o.Machine.NodeID, o.NowMs, o.Listener, o.Listeners = metadata.BrokerID(id), func() int64 { return time.Now().UnixMilli() }, "CONTROLLER", endpointsOf(id)
	o.Machine.SessionTimeoutMs = 1 << 40 // of the one broker, which sends no heartbeats
	o.DirectoryID, o.Random = directoryOf(id), seeded(uint64(id))
	o.Log = zaptest.NewLogger(w.t, zaptest.Level(zap.ErrorLevel)).Named(fmt.Sprint(id))
	o.Dial = func(_ context.Context, _, address string) (net.Conn, error) { return w.dial(id, address) }
	o.Voters = nil
	for _, v := range static {
		o.Voters = append(o.Voters, transport.Node{ID: v, Host: "node", Port: int(v)})
	}
	if change != nil {
		change(&f, &o)
	}
	if err := Format(f); err != nil {
		w.t.Fatal(err)
	}
	n.o = o
	w.mu.Lock()
	w.nodes[id] = n
	w.mu.Unlock()
	w.start(n)
	return n
}

func (w *world) start(n *node) {
	w.t.Helper()
	c, err := Open(n.o)
	if err != nil {
		w.t.Fatalf("node %d: %v", n.id, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	n.done = done
	go func() { done <- c.Run(ctx) }()
	w.mu.Lock()
	n.Controller = c
	w.mu.Unlock()
	n.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			w.t.Errorf("node %d: %v", n.id, err)
		}
		if err := c.Close(); err != nil {
			w.t.Errorf("node %d: close: %v", n.id, err)
		}
		w.mu.Lock()
		n.Controller = nil
		w.mu.Unlock()
		w.hangUp(n.id)
	})
}

func (w *world) stop() {
	for _, n := range w.nodes {
		n.stop()
	}
}

// stopAtOnce stops all nodes without letting the leader hand over to those that stop after it.
func (w *world) stopAtOnce() {
	for id := range w.nodes {
		w.isolate(id, true)
	}
	w.stop()
	for id := range w.nodes {
		w.isolate(id, false)
	}
}

func (w *world) dial(from int32, address string) (net.Conn, error) {
	var to int32
	if _, err := fmt.Sscanf(address, "node:%d", &to); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.nodes[to]
	if n == nil || n.Controller == nil || w.cut[from] || w.cut[to] {
		return nil, fmt.Errorf("node %d is not reached from %d", to, from)
	}
	ours, theirs := net.Pipe()
	for _, id := range []int32{from, to} {
		w.pipes[id] = append(w.pipes[id], ours, theirs)
	}
	go serve(n.Controller, theirs)
	return ours, nil
}

// hangUp closes a node's connections.
func (w *world) hangUp(id int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.pipes[id] {
		_ = c.Close()
	}
	w.pipes[id] = nil
}

func (w *world) isolate(id int32, cut bool) {
	w.mu.Lock()
	w.cut[id] = cut
	w.mu.Unlock()
	w.hangUp(id)
}

// serve handles a connection's requests sequentially.
func serve(c *Controller, conn net.Conn) {
	defer conn.Close()
	for {
		var length [4]byte
		if _, err := io.ReadFull(conn, length[:]); err != nil {
			return
		}
		body := make([]byte, binary.BigEndian.Uint32(length[:]))
		if _, err := io.ReadFull(conn, body); err != nil {
			return
		}
		h, body, err := frame.ParseRequestHeader(body, nil)
		if err != nil {
			return
		}
		req := kmsg.RequestForKey(h.Key)
		req.SetVersion(h.Version)
		if err := req.ReadFrom(body); err != nil {
			return
		}
		resp, err := dispatch(c, req)
		if err != nil {
			return
		}
		resp.SetVersion(h.Version)
		out := frame.AppendResponseHeader(make([]byte, frame.LengthBytes), h.Key, h.Version, h.CorrelationID)
		if _, err := conn.Write(frame.PutLength(resp.AppendTo(out))); err != nil {
			return
		}
	}
}

func dispatch(c *Controller, req kmsg.Request) (kmsg.Response, error) {
	ctx := context.Background()
	switch req.(type) {
	case *kmsg.ApiVersionsRequest:
		resp := kmsg.NewPtrApiVersionsResponse()
		for _, key := range []kmsg.Key{kmsg.Vote, kmsg.BeginQuorumEpoch, kmsg.EndQuorumEpoch, kmsg.Fetch, kmsg.FetchSnapshot, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.UpdateRaftVoter, kmsg.ApiVersions} {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(key), MaxVersion: kmsg.RequestForKey(int16(key)).MaxVersion()})
		}
		resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{Name: metadata.FeatureKRaftVersion, MaxVersion: 1}}
		return resp, nil
	}
	return c.Serve(ctx, req, "CONTROLLER")
}

// wait lets time pass until the condition holds.
func (w *world) wait(what string, condition func() bool) {
	w.t.Helper()
	for until := time.Now().Add(time.Minute); !condition(); {
		if time.Now().After(until) {
			w.t.Fatalf("not within a minute: %s", what)
		}
		<-time.After(10 * time.Millisecond)
	}
}

// active advances time until all nodes know an active controller, and returns it.
func (w *world) active() (leader *node) {
	w.t.Helper()
	w.wait("an active controller", func() bool {
		leader = nil
		for _, n := range w.nodes {
			if n.Controller == nil || w.cut[n.id] {
				continue
			}
			at, _, known := n.Leader()
			if !known || leader != nil && leader.id != at.ID || w.nodes[at.ID].Controller == nil || w.cut[at.ID] {
				return false
			}
			leader = w.nodes[at.ID]
		}
		// A leader accepts operations only once a record of its epoch is committed.
		return leader != nil && leader.Active() && leader.Image().ControllerID() == metadata.BrokerID(leader.id)
	})
	return leader
}

func (w *world) create(n *node, topic string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	resp, err := n.Do(ctx, createTopic(topic, 1))
	if err != nil {
		return err
	}
	if topic := resp.(*kmsg.CreateTopicsResponse).Topics[0]; topic.ErrorCode != 0 {
		return fmt.Errorf("error code %d: %s", topic.ErrorCode, *topic.ErrorMessage)
	}
	return nil
}

// settled advances time until all running nodes have the wanted topics.
func (w *world) settled(want ...string) {
	w.t.Helper()
	w.wait(fmt.Sprintf("topics %v everywhere", want), func() bool {
		for _, n := range w.nodes {
			if n.Controller != nil && !w.cut[n.id] && names(n.Image()) != strings.Join(want, " ") {
				return false
			}
		}
		return true
	})
}

func names(i *metadata.Image) string {
	var all []string
	for t := range i.Topics() {
		all = append(all, t.Name)
	}
	return strings.Join(all, " ")
}

func registerOn(t *testing.T, n *node) {
	t.Helper()
	registerBy(t, n.Controller, 1, func(op metadata.Op) (kmsg.Response, error) { return n.Do(context.Background(), op) })
}

// With three voters and an observer, all nodes publish the active controller's commits. Another
// voter takes over when it is stopped or partitioned, and its uncommitted records never appear.
func TestCluster_Failover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stop()
		static := []int32{1, 2, 3}
		for _, id := range static {
			w.add(id, static, nil)
		}
		w.add(9, static, func(f *FormatOptions, o *Options) { f.Controller, o.Controller, o.Listeners = false, false, nil })
		first := w.active()
		registerOn(t, first)
		if err := w.create(first, "a"); err != nil {
			t.Fatal(err)
		}
		w.settled("a")

		// A clean stop hands over immediately.
		begin := time.Now()
		first.stop()
		second := w.active()
		if took := time.Since(begin); took > time.Second {
			t.Errorf("a clean stop took %v", took)
		}
		if err := w.create(second, "b"); err != nil {
			t.Fatal(err)
		}
		w.settled("a", "b")
		w.start(first)
		w.settled("a", "b")

		// A partitioned leader continues for a while, but commits nothing.
		w.isolate(second.id, true)
		go func() { _ = w.create(second, "lost") }()
		third := w.active()
		if err := w.create(third, "c"); err != nil {
			t.Fatal(err)
		}
		w.settled("a", "b", "c")
		w.wait("the cut-off controller gives up", func() bool { return !second.Active() })
		if got := names(second.Image()); got != "a b" {
			t.Errorf("the cut-off controller shows %v", got)
		}
		w.isolate(second.id, false)
		w.settled("a", "b", "c")
		for _, n := range w.nodes {
			if _, found := n.Image().Topic("lost"); found {
				t.Errorf("node %d shows what was never committed", n.id)
			}
		}
	})
}

// An idle controller writes no-op records only if it has followers.
func TestCluster_NoOps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stop()
		n := w.add(1, []int32{1}, nil)
		w.active()
		before := n.Image().Offset()
		<-time.After(time.Minute)
		if after := n.Image().Offset(); after != before {
			t.Errorf("offset %d became %d", before, after)
		}
		w.add(9, []int32{1}, func(f *FormatOptions, o *Options) { f.Controller, o.Controller, o.Listeners = false, false, nil })
		w.wait("empty records", func() bool { return n.Image().Offset() > before+5 })
		w.nodes[9].stop()
		<-time.After(10 * time.Minute)
		before = n.Image().Offset()
		<-time.After(time.Minute)
		if after := n.Image().Offset(); after != before {
			t.Errorf("offset %d became %d, long after the only follower has left", before, after)
		}
	})
}

// A late node gets a snapshot instead of the deleted log.
func TestCluster_Snapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stop()
		short := func(_ *FormatOptions, o *Options) {
			o.Snapshots = SnapshotPolicy{MaxNewRecordBytes: 3000, RetentionBytes: 1, RetentionMs: -1}
			o.Timing.FetchSnapshotMaxBytes = 1000
			o.SegmentBytes = 3000
		}
		static := []int32{1, 2, 3}
		w.add(1, static, short)
		w.add(2, static, short)
		leader := w.active()
		registerOn(t, leader)
		var want []string
		for i := range 60 {
			name := fmt.Sprintf("topic-%02d", i)
			want = append(want, name)
			if err := w.create(leader, name); err != nil {
				t.Fatal(err)
			}
			<-time.After(30 * time.Second)
		}
		w.settled(want...)
		if start := leader.partition.LogStartOffset(); start == 0 {
			t.Fatal("the log begins at its beginning")
		}
		w.add(3, static, short)
		w.settled(want...)
		if start := w.nodes[3].partition.LogStartOffset(); start == 0 {
			t.Fatal("node 3 has the log from its beginning")
		}
		// The state survives a restart.
		w.nodes[3].stop()
		w.start(w.nodes[3])
		w.settled(want...)
		for _, id := range []int32{1, 2} {
			w.nodes[id].stop()
			w.start(w.nodes[id])
		}
		if err := w.create(w.active(), "last"); err != nil {
			t.Fatal(err)
		}
		w.settled(append([]string{"last"}, want...)...)
	})
}

// With kraft.version 1, a single voter grows by auto-join and shrinks again.
func TestCluster_DynamicVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stop()
		initial := quorum.VoterSet{{ID: 1, DirectoryID: directoryOf(1), Endpoints: endpointsOf(1), MaxKRaftVersion: 1}}
		dynamic := func(join bool) func(*FormatOptions, *Options) {
			return func(f *FormatOptions, o *Options) {
				f.Dynamic, f.DirectoryID = true, o.DirectoryID
				if !join {
					f.Voters = initial
				}
				o.BootstrapServers, o.AutoJoin = []string{"node:1", "node:2"}, join
			}
		}
		w.add(1, nil, dynamic(false))
		w.active()
		w.add(2, nil, dynamic(true))
		w.add(3, nil, dynamic(true))
		voters := func() string {
			resp := ask[*kmsg.DescribeQuorumResponse](t, w.active(), describeQuorum())
			for _, message := range []*string{resp.ErrorMessage, resp.Topics[0].Partitions[0].ErrorMessage} {
				if message == nil || *message != "" {
					t.Fatalf("the message without an error is %v, want an empty one, as DescribeQuorumRequestTest of Apache Kafka does", message)
				}
			}
			var ids []string
			for _, v := range resp.Topics[0].Partitions[0].CurrentVoters {
				ids = append(ids, fmt.Sprint(v.ReplicaID))
			}
			return strings.Join(ids, " ")
		}
		w.wait("three voters", func() bool { return voters() == "1 2 3" })
		leader := w.active()
		registerOn(t, leader)
		if err := w.create(leader, "a"); err != nil {
			t.Fatal(err)
		}
		w.settled("a")
		// Remove the leader. It has auto-join off, so it stays an observer.
		req := kmsg.NewPtrRemoveRaftVoterRequest()
		req.VoterID, req.VoterDirectoryID = leader.id, leader.o.DirectoryID
		if resp := ask[*kmsg.RemoveRaftVoterResponse](t, leader, req); resp.ErrorCode != 0 {
			t.Fatal(resp)
		}
		w.wait("two voters", func() bool { return voters() == "2 3" })
		if err := w.create(w.active(), "b"); err != nil {
			t.Fatal(err)
		}
		w.settled("a", "b")
		// The voter set survives a restart.
		for _, id := range []int32{2, 3, 1} {
			w.nodes[id].stop()
			w.start(w.nodes[id])
		}
		w.settled("a", "b")
		if got := voters(); got != "2 3" {
			t.Errorf("voters %s", got)
		}
	})
}

// Upgrading kraft.version writes the static voters to the log, after which they can change.
func TestCluster_RaiseKRaftVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stop()
		static := []int32{1, 2}
		w.add(1, static, nil)
		w.add(2, static, nil)
		leader := w.active()
		registerOn(t, leader)
		for _, n := range w.nodes { // a level can be finalized only once all controllers have registered
			if _, err := leader.Do(context.Background(), metadata.RegisterController(n.registration())); err != nil {
				t.Fatal(err)
			}
		}
		var refused string
		raise := func() int16 {
			req := kmsg.NewPtrUpdateFeaturesRequest()
			req.Version = 2
			update := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
			update.Feature, update.MaxVersionLevel, update.UpgradeType = metadata.FeatureKRaftVersion, 1, 1
			req.FeatureUpdates = append(req.FeatureUpdates, update)
			resp, err := leader.Do(context.Background(), metadata.UpdateFeatures(req))
			if err != nil {
				t.Fatal(err)
			}
			if message := resp.(*kmsg.UpdateFeaturesResponse).ErrorMessage; message != nil {
				refused = *message
			}
			return resp.(*kmsg.UpdateFeaturesResponse).ErrorCode
		}
		if code := raise(); code == 0 || leader.KRaftVersion() != 0 {
			t.Fatalf("code %d before the other voter has told its directory", code)
		}
		w.wait("the other voter has told its directory; "+refused, func() bool { return raise() == 0 })
		w.wait("both know the level", func() bool { return w.nodes[1].KRaftVersion() == 1 && w.nodes[2].KRaftVersion() == 1 })
		if err := w.create(leader, "a"); err != nil {
			t.Fatal(err)
		}
		other := w.nodes[3-leader.id]
		req := kmsg.NewPtrRemoveRaftVoterRequest()
		req.VoterID, req.VoterDirectoryID = other.id, other.o.DirectoryID
		if resp := ask[*kmsg.RemoveRaftVoterResponse](t, leader, req); resp.ErrorCode != 0 {
			t.Fatal(resp)
		}
		w.settled("a")
	})
}

func describeQuorum() *kmsg.DescribeQuorumRequest {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.SetVersion(2)
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: metadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	return req
}

// ask sends a quorum request to a node.
func ask[R kmsg.Response](t *testing.T, n *node, request kmsg.Request) R {
	t.Helper()
	response, err := n.Serve(context.Background(), request, "CONTROLLER")
	if err != nil {
		t.Fatal(err)
	}
	return response.(R)
}
