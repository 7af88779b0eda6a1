package diff

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// clusterStory begins the name of every scenario with three nodes.
const clusterStory = "cluster/"

// clusterProperties are those of each node. Leaders stay where the scenarios put them, however busy the machine is.
var clusterProperties = []string{
	"offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2", "inter.broker.listener.name=PLAINTEXT",
	"group.initial.rebalance.delay.ms=0", "auto.leader.rebalance.enable=false", "replica.lag.time.max.ms=10000",
	"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector", keepEmptyGroups,
	"default.replication.factor=1", "min.insync.replicas=1", // Kafka's defaults; Sluice's follow the size of the cluster
	// With the default of 2 s, a busy Kafka node can start an election, and forwarded requests then fail.
	"controller.quorum.fetch.timeout.ms=6000",
}

// clusters are two clusters in step: first Apache Kafka's, then Sluice's.
type clusters struct {
	nodes [2][]sluicetest.Broker
	hosts [2][]sluicetest.Host
}

// clusterRun is a Run whose steps go to node 1, or to the one that at names.
type clusterRun struct {
	*Run
	clusters *clusters
}

// run begins a scenario. What one cluster calls its hosts stands for what the other does.
func (c *clusters) run(t testing.TB, scenario string, n int, report *report) clusterRun {
	r := newRun(t, scenario, uniquePrefix(n), [2]string{c.nodes[0][0].Bootstrap(), c.nodes[1][0].Bootstrap()}, report)
	r.settle = 40 * time.Second // for a node that starts again, on a busy machine
	r.norm.rules = maps.Clone(rules)
	maps.Copy(r.norm.rules, clusterRules)
	for i := range c.hosts[0] {
		r.norm.rename("host", c.hosts[0][i].IP, c.hosts[1][i].IP)
		for side, s := range r.sides {
			s.conns[nodeName(i+1)] = &conn{address: c.nodes[side][i].Bootstrap()}
		}
	}
	return clusterRun{r.connection(nodeName(1)), c}
}

// ordinary begins one of the scenarios that a single node is asked, too. Node 1 leads the partitions of its topics, and coordinates; the others follow.
func (c *clusters) ordinary(t testing.TB, scenario string, n int, report *report) *Run {
	r := c.run(t, scenario, n, report).Run
	maps.Copy(r.norm.rules, placementRules)
	r.replicas, r.settle = []int32{1, 2, 3}, settleLimit
	return r
}

// coordinate makes the topics of the coordinators, before anybody asks for one, so that node 1 coordinates all groups and transactions of both clusters.
func (c *clusters) coordinate(t *testing.T) {
	r := c.run(t, "who coordinates", 999, newReport())
	defer r.close()
	r.both(func(_ int, s *side) {
		for _, topic := range []string{"__consumer_offsets", "__transaction_state", "__share_group_state"} {
			configs := []string{"cleanup.policy", "compact", "segment.bytes", "104857600"}
			if topic == "__share_group_state" { // its coordinator deletes the old records itself
				configs = []string{"cleanup.policy", "delete", "retention.ms", "-1", "segment.bytes", "104857600"}
			}
			create := assignedTopic(topic, slices.Repeat([][]int32{{1, 2, 3}}, 50), configs...)
			if resp, ok := s.once("setup", create, 7).(*kmsg.CreateTopicsResponse); !ok || resp.Topics[0].ErrorCode != 0 {
				t.Errorf("%s: create %s: %+v", s.name, topic, resp)
			}
		}
	})
}

func nodeName(id int) string { return fmt.Sprintf("node %d", id) }

// at is a view whose steps go to a node (from 1).
func (r clusterRun) at(node int) *Run { return r.connection(nodeName(node)) }

// stop ends a node of both clusters in good order, and start starts it again. Neither waits until the others know.
func (r clusterRun) stop(node int) { r.each(node, sluicetest.Broker.Stop) }

func (r clusterRun) start(node int) {
	r.each(node, func(b sluicetest.Broker) { b.Launch(); b.WaitReady() })
}

// pause has a node of both clusters stand still, and resume lets it go on.
func (r clusterRun) pause(node int) { r.each(node, sluicetest.Broker.Pause) }

func (r clusterRun) resume(node int) { r.each(node, sluicetest.Broker.Resume) }

func (r clusterRun) each(node int, do func(sluicetest.Broker)) {
	r.both(func(side int, s *side) {
		s.conn(nodeName(node)).close()
		do(r.clusters.nodes[side][node-1])
	})
}

// place creates a topic whose partitions have these replicas, as many each, and waits until all are in sync.
func (r clusterRun) place(name string, configs []string, partitions ...[]int32) {
	r.t.Helper()
	ask(r.Run, "create "+name, 7, same(assignedTopic(name, partitions, configs...)), func(s *side, resp *kmsg.CreateTopicsResponse) {
		if code := resp.Topics[0].ErrorCode; code != 0 {
			r.t.Errorf("%s: %s is not created: error %d", s.name, name, code)
		}
		s.keep(name, resp.Topics[0].TopicID)
	})
	r.norm.rename("topic id", idOf(r.sides[0], name), idOf(r.sides[1], name))
	r.whole("made", name)
}

// look compares what the nodes that run say of topics, as soon as they agree with their counterparts.
func (r clusterRun) look(step string, topics ...string) {
	for node := 1; node <= 3; node++ {
		if r.clusters.nodes[0][node-1].Running() {
			askSettled[*kmsg.MetadataResponse](r.at(node), fmt.Sprintf("%s, seen by node %d", step, node), 12, same(metadata(false, topics...)))
		}
	}
}

// whole waits until all replicas of topics are in sync in both clusters, and then compares what is said of them.
func (r clusterRun) whole(step string, topics ...string) {
	r.both(func(_ int, s *side) {
		deadline := time.Now().Add(r.settle)
		for !allInSync(s.conn("setup"), topics) {
			if time.Now().After(deadline) {
				r.t.Errorf("%s: %s: not all replicas are in sync", s.name, step)
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
	})
	r.look(step, topics...)
}

func allInSync(c *conn, topics []string) bool {
	req := metadata(false, topics...)
	req.SetVersion(12)
	c.send(appendFrame(req, 0), req.ResponseKind())
	resp, ok := c.receive(setupLimit).response.(*kmsg.MetadataResponse)
	if !ok {
		return false
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				return false
			}
		}
	}
	return true
}
