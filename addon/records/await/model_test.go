package await

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/client/groups"
	"sluice/client/offsets"
	"sluice/client/queue"
	"sluice/client/transactions"
	"sluice/protocol/ext/report"
)

var modelTopics = []string{"a", "b", "c"} // each has one partition

// A model is an application whose groups pass records on to each other and gain topics. It acts between
// any two reads of a wait, and shows as little as a broker does.
type model struct {
	random *rand.Rand
	ends   map[string]int64
	groups []*modelGroup
	input  string // the topic with the first record, which the first group reads
	open   bool   // a transaction
	kafka  bool   // the broker hides subscriptions during a rebalance
	fuel   int    // the remaining events that make new work

	condition func() bool
	held      bool // the condition has been true at some moment of this attempt
}

type modelGroup struct {
	id, state    string
	kind         groups.Type
	regex, queue bool
	topics       []string // subscribed
	assigned     []string // the topics as of the last completed rebalance
	committed    map[string]int64
	positioned   map[string]bool // the member has chosen its position
	fetched      map[string]bool // as package fetching records it; all groups have one client ID
}

func newModel(seed uint64) *model {
	m := &model{random: rand.New(rand.NewPCG(seed, 0)), ends: map[string]int64{}, fuel: 8, kafka: seed%2 == 0}
	for i := range 1 + m.random.IntN(3) {
		g := &modelGroup{id: fmt.Sprint(i), state: empty, committed: map[string]int64{}, positioned: map[string]bool{}, fetched: map[string]bool{}}
		g.kind = []groups.Type{groups.Classic, groups.Consumer, groups.Share, groups.Streams}[m.random.IntN(4)]
		g.regex = g.kind == groups.Consumer && m.random.IntN(2) == 0
		g.queue = g.kind == groups.Share && m.random.IntN(2) == 0
		m.groups = append(m.groups, g)
	}
	m.input = m.anyTopic()
	m.ends[m.input]++
	m.groups[0].subscribe(m.input)
	return m
}

func (m *model) anyTopic() string { return modelTopics[m.random.IntN(len(modelTopics))] }

func (g *modelGroup) subscribe(topic string) {
	if slices.Contains(g.topics, topic) {
		return
	}
	g.topics = sortedSet(append(g.topics, topic))
	if g.queue { // its topics are fixed
		g.topics = modelTopics
	}
	g.state = map[groups.Type]string{groups.Classic: "PreparingRebalance", groups.Consumer: "Assigning", groups.Streams: "Assigning", groups.Share: stable}[g.kind]
	if g.kind == groups.Classic { // an eager member gives up its positions
		clear(g.positioned)
	}
}

// run mostly does nothing, and sometimes much, as a scheduler does.
func (m *model) run() {
	for range []int{0, 0, 0, 1, 4, 30}[m.random.IntN(6)] {
		m.step(m.groups[m.random.IntN(len(m.groups))], m.anyTopic())
		m.held = m.held || m.condition()
	}
}

func (m *model) step(g *modelGroup, topic string) {
	owns := g.state == stable && slices.Contains(g.assigned, topic)
	switch event := m.random.IntN(10); {
	case event == 0 && m.fuel > 0:
		m.fuel--
		g.subscribe(topic)
	case event == 1:
		m.open = false
	case event <= 3 && g.state == "Assigning":
		g.state = reconciling
	case event <= 3 && len(g.assigned) < len(g.topics):
		g.state = stable
		g.assigned = g.topics
		for _, each := range m.groups {
			clear(each.fetched)
		}
	case event <= 6 && owns:
		g.positioned[topic] = true
		g.fetched[topic] = g.kind != groups.Share
	case owns && g.positioned[topic] && g.committed[topic] < m.ends[topic]:
		if m.fuel > 0 {
			m.fuel--
			m.ends[m.anyTopic()]++
			m.open = m.random.IntN(3) == 0
		}
		g.committed[topic]++
	}
}

func (m *model) describe(g *modelGroup) *groups.Group {
	m.run()
	d := &groups.Group{ID: g.id, Type: g.kind, State: g.state}
	if g.state == empty {
		return d
	}
	member := groups.Member{ClientID: "app", Assignment: kadm.TopicsSet{}}
	if !g.regex && g.kind != groups.Streams && (g.state != "PreparingRebalance" || !m.kafka) {
		member.Subscription = g.topics
	}
	for _, topic := range g.topics {
		if slices.Contains(g.assigned, topic) && g.state != "PreparingRebalance" {
			member.Assignment.Add(topic, 0)
		}
		if g.kind == groups.Consumer && g.state != "Assigning" {
			member.Target.Add(topic, 0)
		}
	}
	d.Members = []groups.Member{member}
	for _, topic := range modelTopics {
		m.run()
		p := d.Position(topic, 0)
		if g.committed[topic] > 0 || g.queue {
			p.Stored = true
			p.Committed = g.committed[topic]
		}
		if g.kind == groups.Share && p.Stored {
			p.Lag = m.ends[topic] - p.Committed
		}
		if g.kind != groups.Share && member.Assignment.Lookup(topic, 0) {
			p.Owner = &d.Members[0]
		}
		if p.Stored || p.Owner != nil {
			d.Partitions = append(d.Partitions, p)
		}
	}
	return d
}

func (m *model) named(id string) *modelGroup { return m.groups[id[0]-'0'] }

func (m *model) group(_ context.Context, id string) (*groups.Group, error) {
	return m.describe(m.named(id)), nil
}

func (m *model) activeGroups(context.Context) (active []*groups.Group, _ error) {
	for _, g := range m.groups {
		if d := m.describe(g); d.State != empty {
			active = append(active, d)
		}
	}
	return active, nil
}

func (m *model) queue(_ context.Context, name string) (queue.Description, error) {
	g := m.named(name)
	if !g.queue {
		return queue.Description{}, queue.ErrNotFound
	}
	d := queue.Description{Topics: g.topics}
	for _, topic := range g.topics {
		m.run()
		d.Ready += m.ends[topic] - g.committed[topic]
	}
	return d, nil
}

func (m *model) transactions(context.Context) ([]transactions.Listing, error) {
	m.run()
	if m.open {
		return []transactions.Listing{{State: transactions.Ongoing}}, nil
	}
	return []transactions.Listing{{State: transactions.CompleteCommit}}, nil
}

func (m *model) logs(_ context.Context, topics []string) map[string]offsets.Topic {
	logs := map[string]offsets.Topic{}
	for _, topic := range topics {
		m.run()
		logs[topic] = offsets.Topic{Partitions: map[int32]offsets.Log{0: {Range: offsets.Range{End: m.ends[topic]}}}}
	}
	return logs
}

func (m *model) hasRecords(context.Context, groups.Partition) bool { return true }

func (m *model) fetchers(context.Context, int32) (report.Fetchers, error) {
	m.run()
	counts := map[string]int{}
	for _, g := range m.groups {
		for topic, fetched := range g.fetched {
			if fetched {
				counts[topic+"-0"]++
			}
		}
	}
	return report.Fetchers{"app": counts}, nil
}

func (m *model) startedShares(_ context.Context, id string) (started []string, _ error) {
	m.run()
	for topic := range m.named(id).positioned {
		started = append(started, topic+"-0")
	}
	return started, nil
}

func (m *model) hasLag(g *modelGroup) bool {
	return slices.ContainsFunc(g.topics, func(topic string) bool { return g.committed[topic] < m.ends[topic] })
}

func (m *model) firstHasFinished() bool { return !m.hasLag(m.groups[0]) }

func (g *modelGroup) lacksPosition(topic string) bool {
	return !g.queue && slices.Contains(g.topics, topic) && !g.positioned[topic] && g.committed[topic] == 0
}

func (m *model) firstHasPositions() bool {
	return !slices.ContainsFunc(modelTopics, m.groups[0].lacksPosition)
}

func (m *model) anyLacksPosition(topic string) bool {
	return slices.ContainsFunc(m.groups, func(g *modelGroup) bool { return g.lacksPosition(topic) })
}

func (m *model) isIdle() bool {
	return !m.open && !slices.ContainsFunc(m.groups, func(g *modelGroup) bool { return m.hasLag(g) || g.state != stable && g.state != empty })
}

// An attempt succeeds only if its condition was true at some moment of it, and some attempt succeeds.
func TestModel_NoWaitSucceedsEarly(t *testing.T) {
	ctx := t.Context()
	for name, wait := range map[string]struct {
		attempt   func(*model) error
		condition func(*model) bool
	}{
		"idle":     {func(m *model) error { return idle(ctx, m, func([]reader) {}) }, (*model).isIdle},
		"group":    {func(m *model) error { return groupFinished(ctx, m, "0", "") }, (*model).firstHasFinished},
		"queue":    {func(m *model) error { return queueEmpty(ctx, m, "0") }, (*model).firstHasFinished},
		"assigned": {func(m *model) error { return assigned(ctx, m, "0", "") }, (*model).firstHasPositions},
		"all assigned": {
			func(m *model) error { return assigned(ctx, m, "", "") },
			func(m *model) bool { return !slices.ContainsFunc(modelTopics, m.anyLacksPosition) },
		},
		"all assigned in a topic": {
			func(m *model) error { return assigned(ctx, m, "", m.input) },
			func(m *model) bool { return !m.anyLacksPosition(m.input) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(5000) {
				m := newModel(seed)
				if name == "queue" && !m.groups[0].queue {
					continue
				}
				m.condition = func() bool { return wait.condition(m) }
				var err error
				for range 1000 {
					m.held = m.condition()
					err = wait.attempt(m)
					if err == nil {
						break
					}
				}
				if err != nil || !m.held {
					t.Fatalf("seed %d: the wait returns %v; its condition has held: %v", seed, err, m.held)
				}
			}
		})
	}
}
