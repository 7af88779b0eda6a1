package group

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

var modelSeeds = flag.Uint64("consumer.seeds", 150, "number of seeds for TestConsumer_Model")

// modelClient follows the consumer protocol or, if classic, the cooperative classic protocol.
type modelClient struct {
	consumer
	classic    bool
	mustJoin   bool
	join, sync machine.Token
}

type model struct {
	*consumerHarness
	rng     *rand.Rand
	clients [5]*modelClient
	mixed   bool // some clients are classic
}

// Clients of both protocols join, leave, crash, resubscribe and lose responses, while topics change
// and the log refuses writes, is compacted and is reloaded. No partition ever has two owners,
// replay rebuilds the state, and once the faults end every subscribed partition has an owner.
func TestConsumer_Model(t *testing.T) {
	for seed := range *modelSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &model{consumerHarness: newConsumerHarness(t), rng: rand.New(rand.NewPCG(seed, 848)), mixed: seed%2 == 1}
			m.group.AssignmentIntervalMs, m.group.Downgrade = 1000*m.rng.Int32N(2), m.rng.IntN(4) > 0
			m.skipReplayLaw = true
			for i := range m.clients {
				m.restart(i)
			}
			for step := range 300 {
				m.disturb()
				m.checkOwners()
				if step%10 == 0 {
					m.checkReplayLaw()
					m.compact()
				}
			}
			m.settle()
		})
	}
}

func (m *model) restart(i int) {
	m.uuids++
	c := &modelClient{classic: m.mixed && m.rng.IntN(5) > 0, mustJoin: true}
	if !c.classic {
		c.id = fmt.Sprint("m", m.uuids)
	}
	if i < 2 {
		c.instance = new(fmt.Sprint("i", i))
	}
	m.clients[i] = c
	m.subscribe(c)
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

func (m *model) subscribe(c *modelClient) {
	c.mustJoin = true
	if c.classic || m.rng.IntN(2) == 0 {
		c.topics = pick(m.rng, []string{}, []string{"a"}, []string{"a", "b"}, []string{"b", "c"})
	} else {
		c.regex, c.assignor = pick(m.rng, "", "^[ab]$", "^.$", "^none$"), pick(m.rng, nil, nil, new("range"), new("uniform"))
	}
}

func (m *model) disturb() {
	i := m.rng.IntN(len(m.clients))
	c := m.clients[i]
	m.logRefuses = m.rng.IntN(8) == 0
	switch m.rng.IntN(30) {
	case 0:
		m.restart(i)
	case 1, 2:
		if c.epoch = pick[int32](m.rng, leaveEpoch, staticLeaveEpoch); c.classic {
			m.leave(who{id: c.id})
		} else {
			m.send(c.request())
		}
		m.restart(i)
	case 3, 4:
		m.subscribe(c)
	case 5:
		if t := m.layouts["c"]; t.Partitions > 0 {
			m.setTopic("c", t.ID, pick(m.rng, 0, t.Partitions+1))
		} else {
			m.setTopic("c", uuid.UUID{0xc, byte(m.topics.Version)}, 3)
		}
	case 6:
		if m.m.consumer("g") != nil {
			m.reload()
		}
	case 7, 8:
		m.sleep(pick[int64](m.rng, 500, 1_000, 4_000, 25_000))
	case 9, 10, 11:
		m.drain()
	case 12, 13:
		if !c.classic {
			m.send(c.request()) // the response is lost
		}
	default:
		m.step(c)
	}
}

func (m *model) step(c *modelClient) {
	if c.classic {
		m.stepClassic(c)
		return
	}
	switch resp := m.send(c.request()); resp.ErrorCode {
	case 0:
		c.accept(resp)
	case kerr.CoordinatorNotAvailable.Code:
	default:
		c.epoch, c.owned = joinEpoch, nil
	}
}

func (m *model) stepClassic(c *modelClient) {
	w := who{id: c.id, instance: *cmp.Or(c.instance, new("")), old: true, sessionMs: 30_000, timeoutMs: 20_000}
	var code int16
	switch response := m.answers[cmp.Or(c.join, c.sync)].(type) {
	case error:
		c.join, c.sync, code = 0, 0, codeOf(response)
	case *kmsg.JoinGroupResponse:
		if c.join, code = 0, response.ErrorCode; code == 0 {
			c.id, w.id, c.epoch = response.MemberID, response.MemberID, response.Generation
			c.sync = m.sync(w, c.epoch, m.assignAsLeader(response.Members))
		}
	case *kmsg.SyncGroupResponse:
		if c.sync, code = 0, response.ErrorCode; code == 0 {
			var a kmsg.ConsumerMemberAssignment
			_ = a.ReadFrom(response.MemberAssignment) // an empty assignment may have no bytes
			assigned := m.topics.decodeAssignment(&a, 0)
			c.mustJoin = c.mustJoin || slices.ContainsFunc(c.owned, func(p topicpartition.Key) bool { return !assigned.has(p) })
			c.owned = assigned.sorted()
		}
	default:
		if c.join != 0 || c.sync != 0 {
			return
		}
		if !c.mustJoin {
			code = codeOf(m.heartbeat(w, c.epoch))
			break
		}
		s := kmsg.ConsumerMemberMetadata{Version: 1, Topics: c.topics}
		for _, t := range m.topics.named(c.owned) {
			s.OwnedPartitions = append(s.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: t.Topic, Partitions: t.Partitions})
		}
		w.metadata = s.AppendTo(nil)
		c.join, c.mustJoin = m.join(w), false
	}
	c.mustJoin = c.mustJoin || code != 0
	switch code {
	case kerr.UnknownMemberID.Code, kerr.FencedInstanceID.Code:
		c.id, c.owned = "", nil
	case kerr.IllegalGeneration.Code:
		c.owned = nil
	}
	if m.answers[c.sync] != nil {
		m.stepClassic(c) // classic assignments name topics, so read them before the topics change
	}
}

// assignAsLeader lets the members of a classic group keep what they own.
func (m *model) assignAsLeader(members []kmsg.JoinGroupResponseMember) map[string]string {
	assignments := map[string]string{}
	for _, member := range members {
		for _, c := range m.clients {
			if c.id == member.MemberID {
				assignments[c.id] = string(m.topics.encodeAssignment(c.owned, nil))
			}
		}
	}
	return assignments
}

// checkOwners returns the owner of each partition. A client that was removed from the group has
// lost its partitions: its commits are fenced.
func (m *model) checkOwners() map[topicpartition.Key]*modelClient {
	g, classic := m.m.consumer("g"), m.m.classic("g")
	owners := map[topicpartition.Key]*modelClient{}
	for _, c := range m.clients {
		if (g == nil || g.members[c.id] == nil) && (classic == nil || classic.byID[c.id] == nil) {
			c.owned = nil
		}
		for _, p := range c.owned {
			if owners[p] != nil {
				m.t.Fatalf("%v is owned by %s and %s\n%s", p, owners[p].id, c.id, recordedState(g))
			}
			owners[p] = c
		}
	}
	if g != nil {
		m.checkGroup(g)
	}
	return owners
}

func (m *model) checkGroup(g *consumerGroup) {
	for p, n := range g.owners {
		if n != 1 {
			m.t.Fatalf("%v is held by %d members", p, n)
		}
	}
	for id := range g.members {
		if t := g.timeouts[id]; t == nil || !t.session.Scheduled() {
			m.t.Fatalf("member %s has no session timer", id)
		}
	}
	scheduled := slices.DeleteFunc(append(g.allTimers(), &m.m.retention), func(t *timer) bool { return !t.Scheduled() })
	if len(g.timeouts) != len(g.members) || len(scheduled) != m.m.timers.Len() {
		m.t.Fatal("timers have leaked")
	}
}

// compact keeps the latest record of each key in a random prefix of the log.
func (m *model) compact() {
	prefix, dropTombstones := m.log[:m.rng.IntN(len(m.log)+1)], m.rng.IntN(2) == 0
	latest := map[string]int{}
	for i, l := range prefix {
		latest[string(l.key)] = i
	}
	var kept []logged
	for i, l := range prefix {
		if latest[string(l.key)] == i && (l.value != nil || !dropTombstones) {
			kept = append(kept, l)
		}
	}
	m.log = slices.Concat(kept, m.log[len(prefix):])
}

func (m *model) settle() {
	m.logRefuses = false
	if m.mixed {
		m.mixed = false
		m.restart(len(m.clients) - 1) // end as a consumer group
	}
	for range 50 {
		for _, c := range m.clients {
			m.step(c)
			m.checkOwners()
		}
		m.drain()
		m.sleep(2_000)
	}
	m.checkReplayLaw()
	for _, c := range m.clients {
		if g := m.m.consumer("g"); g == nil || g.members[c.id] == nil {
			m.t.Fatalf("client %+v is not a member\n%s", c, recordedState(g))
		}
	}
	m.wantGroup("consumer Stable 5")
	owners := m.checkOwners()
	for name, topic := range m.layouts {
		subscribes := func(c *modelClient) bool {
			return slices.Contains(c.topics, name) || c.regex != "" && regexp.MustCompile(c.regex).MatchString(name)
		}
		for index := range topic.Partitions {
			owner := owners[topicpartition.Key{TopicID: topic.ID, Index: index}]
			if owner == nil && slices.ContainsFunc(m.clients[:], subscribes) || owner != nil && !subscribes(owner) {
				m.t.Fatalf("%s-%d has owner %+v\n%s", name, index, owner, recordedState(m.m.consumer("g")))
			}
		}
	}
}
