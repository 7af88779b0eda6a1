package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// runRebalance measures server-side assignment with members that only send heartbeats, each on its
// own connection. A member of another group on the same coordinator partition samples its latency.
func runRebalance(ctx context.Context, args []string) error {
	var c common
	t := topicFlags{rf: 1}
	fs := newFlags("rebalance", &c)
	fs.StringVar(&t.name, "topic", "", "an existing topic with that many partitions (default: create one)")
	fs.IntVar(&t.partitions, "partitions", 12, "partitions of the topic")
	members := fs.Int("members", 3, "members of the group")
	kind := fs.String("type", "consumer", "group type: consumer, share or streams")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if heartbeatFuncs[*kind] == nil {
		return fmt.Errorf("unknown group type %q", *kind)
	}
	if t.name == "" {
		remove, err := t.create(ctx, &c)
		if err != nil {
			return err
		}
		defer remove()
	}
	meter, err := startCost(c.pids, false)
	if err != nil {
		return err
	}
	// "Aa" and "BB" have the same Java hash code, so both groups map to one offsets partition.
	prefix := randomName("perf")
	g := &heartbeatGroup{c: &c, name: prefix + "Aa", topic: t, heartbeat: heartbeatFuncs[*kind], owned: map[string][]int32{}}
	ctx, g.fail = context.WithCancelCause(ctx)
	defer g.running.Wait()
	defer g.fail(nil)
	other, err := startNeighbour(ctx, &c, prefix+"BB")
	if err != nil {
		return err
	}

	res := newResult("rebalance", &c, map[string]any{"type": *kind, "members": *members, "partitions": t.partitions})
	for _, step := range []struct {
		name    string
		members int
	}{{"first", 1}, {"start", *members}, {"join", *members + 1}, {"leave", *members}} {
		start := time.Now()
		if err := g.resize(ctx, step.members); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		res.lower(step.name, ms(time.Since(start)), "ms")
	}
	latencies, err := other.stop()
	if err != nil {
		return err
	}
	res.latency("other_group", latencies)
	if err := meter.report(res, 0); err != nil {
		return err
	}
	return res.emit(c.json)
}

type heartbeatGroup struct {
	c         *common
	name      string
	topic     topicFlags
	heartbeat heartbeatFunc
	fail      context.CancelCauseFunc
	running   sync.WaitGroup
	leave     []context.CancelFunc // one for each member

	mu    sync.Mutex
	owned map[string][]int32 // by member ID
}

func (g *heartbeatGroup) spawn(run func(*kgo.Client) error) {
	g.running.Go(func() {
		cl, err := kgo.NewClient(kgo.SeedBrokers(g.c.seeds()...), kgo.DisableClientMetrics())
		if err == nil {
			defer cl.Close()
			err = run(cl)
		}
		if err != nil {
			g.fail(err)
		}
	})
}

// resize adds or removes members and waits for the assignment to settle.
func (g *heartbeatGroup) resize(ctx context.Context, members int) error {
	for len(g.leave) < members {
		life, leave := context.WithCancel(ctx)
		g.leave = append(g.leave, leave)
		g.spawn(func(cl *kgo.Client) error { return g.runMember(life, cl) })
	}
	for _, leave := range g.leave[members:] {
		leave()
	}
	g.leave = g.leave[:members]
	for ctx.Err() == nil && !g.settled(members) {
		time.Sleep(5 * time.Millisecond)
	}
	return context.Cause(ctx)
}

// runMember sends heartbeats at the coordinator's interval and, as real clients do, immediately
// after its assignment changes. It leaves the group when life ends.
func (g *heartbeatGroup) runMember(life context.Context, cl *kgo.Client) error {
	ctx := context.WithoutCancel(life)
	coordinator, err := coordinatorOf(ctx, cl, g.name)
	if err != nil {
		return err
	}
	s := &heartbeatState{group: g.name, id: randomName("member"), topic: g.topic.name}
	for life.Err() == nil {
		before := s.owned
		if err := g.heartbeat(s, ctx, coordinator); err != nil {
			return err
		}
		g.mu.Lock()
		g.owned[s.id] = s.owned
		g.mu.Unlock()
		if s.unreported = !slices.Equal(before, s.owned); !s.unreported {
			select {
			case <-time.After(time.Duration(s.intervalMs) * time.Millisecond):
			case <-life.Done():
			}
		}
	}
	g.mu.Lock()
	delete(g.owned, s.id)
	g.mu.Unlock()
	s.epoch = -1
	return g.heartbeat(s, ctx, coordinator)
}

func coordinatorOf(ctx context.Context, cl *kgo.Client, group string) (*kgo.Broker, error) {
	found := kadm.NewClient(cl).FindGroupCoordinators(ctx, group)[group]
	return cl.Broker(int(found.NodeID)), found.Err
}

// settled reports whether each member has its share of the partitions and none is left over.
func (g *heartbeatGroup) settled(members int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	total := 0
	for _, owned := range g.owned {
		if len(owned) < g.topic.partitions/members {
			return false
		}
		total += len(owned)
	}
	return len(g.owned) == members && total == g.topic.partitions
}
