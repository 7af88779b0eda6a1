// Package cluster runs several processes of the built broker as one cluster with replicas, ends, pauses and cuts them off at random while clients
// write and read, and judges what the clients were told.
package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/compat-tests/sluicetest"
)

var (
	rounds = flag.Int("rounds", 3, "how many times something is done to the cluster")
	nodes  = flag.Int("nodes", 3, "how many nodes the cluster has")
	only   = flag.String("harms", "", "a regular expression that selects kinds of fault by name, such as \"disk\"")
	seed   = flag.Uint64("seed", 0, "chooses what is done, to whom and when; 0 takes one from the clock and prints it")
)

// TestNemesis does harm at random while writers (acks=all, idempotent) and readers are at work. No acknowledged record may be lost, none that was
// read may vanish, each writer's records are in their order and there once; after each round all writers go on; in the end all replicas agree.
func TestNemesis(t *testing.T) {
	if *seed == 0 {
		*seed = uint64(time.Now().UnixNano())
	}
	t.Logf("-nodes %d -rounds %d -seed %d", *nodes, *rounds, *seed)
	n := &nemesis{random: rand.New(rand.NewPCG(*seed, 0)), harms: slices.Clone(harms)}
	hosts := sluicetest.LoopbackHosts(t, *nodes)
	if err := n.mount(t, hosts); err != nil {
		sluicetest.Missing(t, "full disks, for which each node needs file systems of its own. Run this as root. %v", err)
	} else {
		n.harms = append(n.harms, diskHarms...)
	}
	n.chooseHarms(t)
	for _, host := range hosts {
		n.controllers = append(n.controllers, host.Controller())
	}
	n.trial = begin(t, sluicetest.Layout{Hosts: hosts, Properties: impatient})
	t.Cleanup(func() { n.keepData(t) })
	n.makeMarks(t)
	work := sluicetest.BeginWork(t, sluicetest.Reach(n.Bootstrap()...))

	start, done, operations := time.Now(), map[string]int{}, 0
	for round := range *rounds {
		changes := n.beginChanges(t, round+1)
		name := n.harm(t)
		done[name]++
		n.awaitProgress(t)
		operations += changes.end(t, n.client)
		if problems := n.found(); len(problems) > 0 {
			t.Fatalf("round %d, %s, -seed %d:\n%s", round+1, name, *seed, strings.Join(problems, "\n"))
		}
		if round%10 == 9 {
			t.Logf("round %d: %d records acknowledged, %d operations on topics, %v", round+1, n.total(), operations, time.Since(start).Round(time.Second))
		}
	}
	work.Audit()
	n.end(t)
	t.Logf("%d rounds %v, %d records acknowledged, librdkafka sent some again in another epoch %d times, %d operations on topics, %v, -seed %d",
		*rounds, done, n.total(), n.sentAnew, operations, time.Since(start).Round(time.Second), *seed)
}

// nemesis is a cluster and what chooses the harm that is done to it.
type nemesis struct {
	*trial
	random *rand.Rand
	harms  []harm
	*network
	controllers []string // their addresses
	disks       []disks  // of each node; nil when they cannot be filled
	effects     *effects // of the present fault; nil when the test does not look for them
}

// keepData copies what the nodes have on their disks, and what they have logged, after a failure: `sluice dump` shows by which producer, and under which leader, each record was written.
func (n *nemesis) keepData(t *testing.T) {
	if !t.Failed() {
		return
	}
	kept, err := os.MkdirTemp("", "sluice-nemesis-")
	for _, p := range n.Nodes {
		p.Kill() // A running node deletes files, which would end the copy.
	}
	for i, p := range n.Nodes {
		if err == nil {
			err = os.CopyFS(filepath.Join(kept, fmt.Sprintf("node-%d", i+1)), os.DirFS(p.DataDir))
		}
		if err == nil && n.disks != nil {
			err = os.CopyFS(filepath.Join(kept, fmt.Sprintf("metadata-%d", i+1)), os.DirFS(string(n.disks[i].metadata)))
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(kept, fmt.Sprintf("node-%d.txt", i+1)), []byte(p.Output()), 0o600)
		}
	}
	t.Logf("the data of the nodes is kept in %s; copying it ended with: %v", kept, err)
}

type harm struct {
	name string
	do   func(*nemesis, *testing.T)
}

// harms is what can be done, each by name; all nodes run again when it returns.
var harms = []harm{
	{"kill a node", func(n *nemesis, t *testing.T) { n.kill(t, n.some(1)) }},
	{"kill a leader", func(n *nemesis, t *testing.T) { n.kill(t, n.leader(t)) }},
	{"kill the active controller", func(n *nemesis, t *testing.T) { n.kill(t, n.controller(t)) }},
	{"kill a majority", func(n *nemesis, t *testing.T) { n.kill(t, n.some(len(n.Nodes)/2+1)) }},
	{"kill all", func(n *nemesis, t *testing.T) { n.kill(t, n.Nodes) }},
	{"kill one after another", func(n *nemesis, t *testing.T) {
		for _, p := range n.some(len(n.Nodes)) {
			n.kill(t, []*sluicetest.Process{p})
		}
	}},
	{"pause a node", func(n *nemesis, t *testing.T) { n.pause(t, n.some(1)) }},
	{"pause a leader", func(n *nemesis, t *testing.T) { n.pause(t, n.leader(t)) }},
	{"pause the active controller", func(n *nemesis, t *testing.T) { n.pause(t, n.controller(t)) }},
	{"pause a majority", func(n *nemesis, t *testing.T) { n.pause(t, n.some(len(n.Nodes)/2+1)) }},
	{"pause one, kill another", func(n *nemesis, t *testing.T) {
		two := n.some(2)
		n.suspend(t, two[0])
		n.wait(500, 4000)
		n.kill(t, two[1:])
		two[0].Resume()
	}},
	{"restart one after another", func(n *nemesis, t *testing.T) {
		for _, p := range n.some(len(n.Nodes)) {
			n.restart(t, p)
		}
	}},
	{"restart a node", func(n *nemesis, t *testing.T) { n.restart(t, n.some(1)[0]) }},
}

// partitionHarms is what can be done besides with a network of its own.
var partitionHarms = []harm{
	{"isolate a node", func(n *nemesis, t *testing.T) { n.isolateFor(t, n.some(1)) }},
	{"isolate a leader", func(n *nemesis, t *testing.T) { n.isolateFor(t, n.leader(t)) }},
	{"isolate the active controller", func(n *nemesis, t *testing.T) { n.isolateFor(t, n.controller(t)) }},
	{"isolate the active controller, kill it", func(n *nemesis, t *testing.T) {
		active := n.controller(t)
		n.isolate(t, n.index(active[0]))
		n.wait(500, 4000)
		n.kill(t, active)
		n.reconnect(t)
	}},
	{"isolate all", func(n *nemesis, t *testing.T) { n.isolateFor(t, n.Nodes) }},
	{"cut two nodes off from each other", func(n *nemesis, t *testing.T) {
		two := n.some(2)
		n.cut(t, n.index(two[0]), n.index(two[1]))
		n.wait(500, 7000)
		n.reconnect(t)
	}},
	{"deafen a node to another", func(n *nemesis, t *testing.T) {
		two := n.some(2)
		n.deafen(t, n.index(two[0]), n.index(two[1]))
		n.wait(500, 7000)
		n.reconnect(t)
	}},
	{"deafen the others to the active controller", func(n *nemesis, t *testing.T) {
		active := n.index(n.controller(t)[0])
		for node := range n.Nodes {
			if node != active {
				n.deafen(t, node, active)
			}
		}
		n.wait(500, 7000)
		n.reconnect(t)
	}},
	{"deafen a leader to the others", func(n *nemesis, t *testing.T) {
		leader := n.index(n.leader(t)[0])
		for node := range n.Nodes {
			if node != leader {
				n.deafen(t, leader, node)
			}
		}
		n.wait(500, 7000)
		n.reconnect(t)
	}},
}

// chooseHarms leaves what -harms asks for.
func (n *nemesis) chooseHarms(t *testing.T) {
	t.Helper()
	wanted, err := regexp.Compile(*only)
	if err != nil {
		t.Fatalf("-harms: %v", err)
	}
	n.harms = slices.DeleteFunc(n.harms, func(h harm) bool { return !wanted.MatchString(h.name) })
	if len(n.harms) == 0 {
		t.Fatalf("nothing that can be done has %q in its name", *only)
	}
}

func (n *nemesis) index(p *sluicetest.Process) int { return slices.Index(n.Nodes, p) }

func (n *nemesis) isolateFor(t *testing.T, victims []*sluicetest.Process) {
	t.Helper()
	for _, p := range victims {
		n.isolate(t, n.index(p))
	}
	n.wait(500, 7000)
	n.reconnect(t)
}

func (n *nemesis) harm(t *testing.T) string {
	chosen := n.harms[n.random.IntN(len(n.harms))]
	n.apply(t, chosen)
	return chosen.name
}

func (n *nemesis) apply(t *testing.T, chosen harm) {
	chosen.do(n, t)
	n.wait(0, 1500)
	for _, p := range n.Nodes {
		if !p.Running() {
			t.Fatalf("%s: the node at %s ended by itself, -seed %d\n%s", chosen.name, p.Address, *seed, p.Output())
		}
	}
}

// some is so many of the nodes, in random order.
func (n *nemesis) some(count int) []*sluicetest.Process {
	nodes := slices.Clone(n.Nodes)
	n.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:count]
}

// wait lets a time pass, in milliseconds: what a fault lasts is its content.
func (n *nemesis) wait(least, most int64) {
	<-time.After(time.Duration(least+n.random.Int64N(most-least+1)) * time.Millisecond)
}

func (n *nemesis) kill(t *testing.T, victims []*sluicetest.Process) {
	t.Helper()
	for _, p := range victims {
		n.crash(t, p)
	}
	if n.random.IntN(2) == 0 {
		n.wait(0, 5000)
	}
	for _, p := range victims {
		p.Launch()
	}
}

func (n *nemesis) pause(t *testing.T, victims []*sluicetest.Process) {
	t.Helper()
	for _, p := range victims {
		n.suspend(t, p)
	}
	n.wait(200, 7000)
	n.awaitElection(t)
	for _, p := range victims {
		p.Resume()
	}
}

// leader is the node that leads a partition of the topic.
func (n *nemesis) leader(t *testing.T) []*sluicetest.Process {
	t.Helper()
	partition := n.random.IntN(partitions)
	if n.effects != nil {
		return n.target(t, partitionLeader(int32(partition)))
	}
	return n.ask(t, func(ctx context.Context) (int32, error) {
		metadata, err := kadm.NewClient(n.client).Metadata(ctx, topic)
		if err != nil {
			return 0, err
		}
		return metadata.Topics[topic].Partitions[int32(partition)].Leader, metadata.Topics[topic].Err
	})
}

// controller is the node whose controller is the active one.
func (n *nemesis) controller(t *testing.T) []*sluicetest.Process {
	t.Helper()
	if n.effects != nil {
		return n.target(t, quorumLeader)
	}
	return n.ask(t, func(ctx context.Context) (int32, error) { return activeController(ctx, n.client) })
}

// ask waits for a node id that is there.
func (n *nemesis) ask(t *testing.T, id func(context.Context) (int32, error)) []*sluicetest.Process {
	t.Helper()
	var node int32
	sluicetest.Eventually(t, progressLimit, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		var err error
		if node, err = id(ctx); err == nil && node < 1 {
			err = errors.New("nobody leads")
		}
		return err
	})
	return []*sluicetest.Process{n.Nodes[node-1]}
}
