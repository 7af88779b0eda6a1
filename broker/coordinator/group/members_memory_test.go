package group

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// checkMemberBytes compares the machine's running estimate with one from scratch.
func (h *harness) checkMemberBytes() {
	h.t.Helper()
	var want int64
	sum := func(g recordedGroup, items ...[]string) {
		shared := g.bytesWith("no such item")
		want += shared
		for _, item := range sortedSet(slices.Concat(items...)) {
			want += g.bytesWith(item) - shared
		}
	}
	for g := range maps.Values(h.m.groups) {
		switch g := g.(type) {
		case *classicGroup:
			want += g.subscribedBytes()
			for _, m := range g.members {
				want += m.bytes()
			}
			for id := range g.pendingJoin {
				want += pendingBytes + int64(len(id))
			}
		case *consumerGroup:
			sum(g, sortedKeys(g.members), sortedKeys(g.targets), sortedKeys(g.resolved))
		case *shareGroup:
			sum(g, sortedKeys(g.members), sortedKeys(g.targets), sortedKeys(g.assignments))
		case *streamsGroup:
			sum(g, sortedKeys(g.members), sortedKeys(g.targets))
		}
	}
	if got := h.m.MemberBytes(); got != want {
		h.t.Fatalf("the members are counted with %d bytes, want %d", got, want)
	}
}

// moveToFullNode loads the groups on a node that has no room for members.
func (h *harness) moveToFullNode() {
	h.env.HasRoomForMember = func(int64) bool { return false }
	h.reload()
}

func TestMemberMemory_AFullNodeRebalancesAClassicGroup(t *testing.T) {
	h := newHarness(t)
	members, generation := h.stable(who{client: "A"}, who{client: "B"}, who{client: "C", instance: "c"})
	h.moveToFullNode()
	for _, newcomer := range []who{{}, {old: true}, {instance: "d"}, {group: "other"}} {
		h.wantCode(h.joined(h.join(newcomer)).ErrorCode, kerr.GroupMaxSizeReached)
	}
	h.wantState("g", "Stable")
	if len(h.m.groups) != 1 {
		t.Errorf("a refused member has created a group")
	}

	first := h.join(members[0])
	h.join(members[1])
	h.join(who{client: "C", instance: "c"}) // It has restarted.
	if r := h.joined(first); r.ErrorCode != 0 || r.Generation != generation+1 || len(r.Members) != 3 {
		t.Errorf("the rebalance ends with %+v", r)
	}
}

func TestMemberMemory_ARefusedPendingMemberDoesNotHoldTheBarrier(t *testing.T) {
	h := newHarness(t)
	members, _ := h.stable(who{client: "A"})
	pending := who{id: h.newID(who{})}
	rejoin := h.join(members[0])
	h.waits(rejoin)
	h.m.env.HasRoomForMember = func(int64) bool { return false }
	h.wantCode(h.joined(h.join(pending)).ErrorCode, kerr.GroupMaxSizeReached)
	h.wantCode(h.joined(rejoin).ErrorCode, nil)
}

func TestMemberMemory_ARefusedNewcomerDoesNotEndTheInitialDelay(t *testing.T) {
	h := newHarness(t)
	first := h.join(who{old: true})
	h.m.env.HasRoomForMember = func(int64) bool { return false }
	h.wantCode(h.joined(h.join(who{})).ErrorCode, kerr.GroupMaxSizeReached)
	h.waits(first)
	h.sleep(int64(h.cfg.InitialRebalanceDelayMs))
	h.wantCode(h.joined(first).ErrorCode, nil)
}

func TestMemberMemory_AFullNodeAdmitsOnlyKnownConsumers(t *testing.T) {
	h := newConsumerHarness(t)
	static, dynamic := staticOnA("x", "i"), onA("y")
	h.beat(static, "2: a0 a1 a2 a3")
	h.beat(dynamic, "3:")
	h.beatAt(*static, staticLeaveEpoch, nil)
	h.moveToFullNode()
	h.beatAt(*onA("new"), joinEpoch, kerr.GroupMaxSizeReached)
	h.wantCode(h.joined(h.join(who{old: true})).ErrorCode, kerr.GroupMaxSizeReached)
	h.beatAt(*onA("removed"), 3, kerr.UnknownMemberID)
	h.beatAt(*dynamic, joinEpoch, nil)
	h.beatAt(*staticOnA("z", "i"), joinEpoch, nil)
}

func TestMemberMemory_AFullNodeAdmitsOnlyKnownStreamThreads(t *testing.T) {
	h := newStreamsHarness(t)
	h.wantCode(h.send((&streamThread{id: "x"}).request()).ErrorCode, nil)
	h.moveToFullNode()
	h.wantCode(h.send((&streamThread{id: "new"}).request()).ErrorCode, kerr.GroupMaxSizeReached)
	h.wantCode(h.send((&streamThread{id: "x"}).request()).ErrorCode, nil)
}

func TestMemberMemory_AFullNodeAdmitsOnlyKnownWorkers(t *testing.T) {
	h := newConsumerHarness(t)
	heartbeat := func(id string, epoch int32) int16 {
		resp, _, effects := h.m.ShareHeartbeat(h.nowMs, &ShareHeartbeatRequest{ShareGroupHeartbeatRequest: &kmsg.ShareGroupHeartbeatRequest{
			GroupID: "g", MemberID: id, MemberEpoch: epoch, SubscribedTopicNames: []string{topicA},
		}})
		h.apply(effects)
		return resp.ErrorCode
	}
	h.wantCode(heartbeat("x", joinEpoch), nil)
	h.moveToFullNode()
	h.wantCode(heartbeat("new", joinEpoch), kerr.GroupMaxSizeReached)
	h.wantCode(heartbeat("x", joinEpoch), nil)
	h.wantCode(heartbeat("x", leaveEpoch), nil)
	if got := h.m.MemberBytes(); got != 0 {
		t.Errorf("no members hold %d bytes", got)
	}
}

func TestMemberMemory_TheEstimateFollowsTheHeap(t *testing.T) {
	liveBytes := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for kind, join := range map[string]func(m *Machine, id string, topics []string){
		"classic": func(m *Machine, id string, topics []string) {
			m.JoinGroup(0, &JoinRequest{RandomUUID: id, JoinGroupRequest: &kmsg.JoinGroupRequest{
				Group: id, ProtocolType: consumerProtocolType, Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription(topics...)}},
			}}, 1)
		},
		"consumer": func(m *Machine, id string, topics []string) {
			req := (&consumer{id: id, topics: topics}).request()
			req.Group = id
			m.ConsumerHeartbeat(0, req)
		},
		"share": func(m *Machine, id string, topics []string) {
			m.ShareHeartbeat(0, &ShareHeartbeatRequest{ShareGroupHeartbeatRequest: &kmsg.ShareGroupHeartbeatRequest{GroupID: id, MemberID: id, SubscribedTopicNames: topics}})
		},
		"streams": func(m *Machine, id string, topics []string) {
			req := (&streamThread{id: id}).request()
			req.Group, req.Topology.Subtopologies = id, []logrecord.Subtopology{{SubtopologyID: "0", SourceTopics: topics}}
			m.StreamsHeartbeat(0, req)
		},
	} {
		for _, c := range []struct{ groups, topics int }{{2000, 3}, {20, 3000}} {
			m, before := New(func() *Config { return &Config{MaxSize: 1, MaxBatchBytes: 1 << 20} }), liveBytes()
			for g := range c.groups {
				var topics []string
				for i := range c.topics {
					topics = append(topics, fmt.Sprintf("prod.cdc.customers-db.public.table-%06d", i))
				}
				join(m, strconv.Itoa(g), topics)
			}
			held := liveBytes() - before
			if estimate := m.Bytes() + m.MemberBytes(); estimate < held*2/3 || estimate > 2*held {
				t.Errorf("%s, %+v: %d bytes are counted as %d", kind, c, held, estimate)
			}
		}
	}
}
