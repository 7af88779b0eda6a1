// Package stopcheck decides whether nodes can be stopped now: no partition may fall below its
// minimum ISR, the metadata quorum must keep its majority, and the nodes must be able to return.
//
// A node that has just died stays in its ISRs until its session expires. The check therefore counts
// only nodes that have caught up with the metadata log since it began, which every healthy broker
// and controller does twice a second. A broker must also respond to a request, because one that has
// crashed and restarted follows the metadata log long before it serves again.
//
// The check reserves nothing: two callers that ask about different nodes at once can both get a yes.
package stopcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"sluice/addon/doctor/health"
	"sluice/client/quorum"
)

// pingTimeout is how long a broker may take to respond.
const pingTimeout = 4 * time.Second

// ErrUnknownNode means that the cluster knows nothing of a node.
var ErrUnknownNode = errors.New("it is no voter, holds no replica and does not follow the metadata log")

// Query names the nodes that would stop together.
type Query struct {
	Nodes []int32
	// AllowUnavoidable accepts an outage that waiting cannot prevent, because a partition has too few
	// replicas or the quorum too few voters. All their other members must still be in sync.
	AllowUnavoidable bool
	// SkipRestartCheck is for nodes that leave for good, or that return with other settings.
	SkipRestartCheck bool
}

// Partition is a partition with a replica on one of the nodes.
type Partition struct {
	Topic         string
	Partition     int32
	Replicas, ISR []int32
	MinISR        int // the topic's min.insync.replicas
}

// Cluster is the source of the facts: a client, or a node's own metadata.
type Cluster interface {
	// Partitions returns every partition that has a replica on one of the nodes.
	Partitions(ctx context.Context, nodes []int32) ([]Partition, error)
	// Describe reads the metadata quorum.
	Describe(ctx context.Context) (quorum.Quorum, error)
	// Ping sends any request to a broker. It is called concurrently.
	Ping(ctx context.Context, broker int32) error
	// Reports returns the reports and contacts of those of the nodes that are live brokers. For any
	// other node, it adds those of some broker.
	Reports(ctx context.Context, nodes []int32) ([]health.Broker, error)
}

// Check returns the verdict on a query. A yes takes about half a second, and a no a few seconds. An
// error means that the answer is unknown, as it is without an active controller.
func Check(ctx context.Context, cluster Cluster, query Query) (Verdict, error) {
	partitions, err := cluster.Partitions(ctx, query.Nodes)
	if err != nil {
		return Verdict{}, err
	}
	q, _, err := quorum.Watch(ctx, cluster.Describe, func(q quorum.Quorum, _ quorum.Lagging) bool {
		// Waiting cannot change the verdict once every other node has shown that it is alive.
		alive := aliveNodes(q)
		return alive.includeAll(q, query.Nodes) || decide(query, partitions, alive).Safe
	})
	if err != nil {
		return Verdict{}, err
	}
	// An ISR may have changed during the watch.
	partitions, err = cluster.Partitions(ctx, query.Nodes)
	if err != nil {
		return Verdict{}, err
	}
	for _, id := range query.Nodes {
		follows := slices.ContainsFunc(q.Replicas(), func(r quorum.Replica) bool { return r.ReplicaID == id })
		holds := slices.ContainsFunc(partitions, func(p Partition) bool { return slices.Contains(p.Replicas, id) })
		if !follows && !holds {
			return Verdict{}, fmt.Errorf("node %d is unknown: %w", id, ErrUnknownNode)
		}
	}
	alive := aliveNodes(q)
	alive.nodes = servingPeers(ctx, cluster, query, partitions, alive.nodes)
	v := decide(query, partitions, alive)
	if query.SkipRestartCheck {
		return v, nil
	}
	reports, err := cluster.Reports(ctx, query.Nodes)
	switch {
	case health.IsDenied(err): // the other checks need fewer rights, and must still pass a stop
		v.RestartUnchecked = true
	case err != nil:
		return Verdict{}, err
	}
	v.Restarts = restartFailures(query, reports, alive.votes)
	v.Safe = v.Safe && len(v.Restarts) == 0
	return v, nil
}

// servingPeers returns those of the candidates that remain in an ISR and respond.
func servingPeers(ctx context.Context, cluster Cluster, query Query, partitions []Partition, candidates []int32) (serving []int32) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	responded := make([]bool, len(candidates))
	var pings sync.WaitGroup
	for i, id := range candidates {
		if !query.stops(id) && slices.ContainsFunc(partitions, func(p Partition) bool { return slices.Contains(p.ISR, id) }) {
			pings.Go(func() { responded[i] = cluster.Ping(ctx, id) == nil })
		}
	}
	pings.Wait()
	for i, id := range candidates {
		if responded[i] {
			serving = append(serving, id)
		}
	}
	return serving
}

// liveness is what a watch of the quorum has shown.
type liveness struct {
	voters []int32 // all of them
	// votes are the voters that keep up. A node with a new disk follows the log under a voter's id,
	// but has no vote.
	votes []int32
	nodes []int32 // the voters and observers that keep up
}

func aliveNodes(q quorum.Quorum) (l liveness) {
	for _, r := range q.CurrentVoters {
		l.voters = append(l.voters, r.ReplicaID)
		if q.KeepsUp(r) {
			l.votes = append(l.votes, r.ReplicaID)
		}
	}
	for _, r := range q.Replicas() {
		if q.KeepsUp(r) {
			l.nodes = append(l.nodes, r.ReplicaID)
		}
	}
	return l
}

// includeAll reports whether every follower of the metadata log is alive or stopping.
func (l liveness) includeAll(q quorum.Quorum, stopping []int32) bool {
	return !slices.ContainsFunc(q.Replicas(), func(r quorum.Replica) bool {
		return !slices.Contains(l.nodes, r.ReplicaID) && !slices.Contains(stopping, r.ReplicaID)
	})
}

func decide(query Query, partitions []Partition, alive liveness) Verdict {
	v := Verdict{Nodes: query.Nodes, Partitions: []PartitionShortfall{}}
	if s, short := query.shortfall(alive.voters, alive.voters, alive.votes, len(alive.voters)/2+1); short {
		v.Quorum = &s
	}
	for _, p := range partitions {
		// As in Kafka, the minimum in effect is at most the number of replicas.
		if s, short := query.shortfall(p.Replicas, p.ISR, alive.nodes, min(p.MinISR, len(p.Replicas))); short {
			v.Partitions = append(v.Partitions, PartitionShortfall{Topic: p.Topic, Partition: p.Partition, Shortfall: s})
		}
	}
	slices.SortFunc(v.Partitions, func(a, b PartitionShortfall) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	v.Safe = v.Quorum == nil && len(v.Partitions) == 0
	return v
}

// shortfall applies the rule that partitions and the quorum share: needed of the members must remain
// in sync and alive. A stop cannot harm a set in which no stopping node is in sync.
func (q Query) shortfall(members, inSync, alive []int32, needed int) (s Shortfall, short bool) {
	if !slices.ContainsFunc(inSync, q.stops) {
		return Shortfall{}, false
	}
	s = Shortfall{Needed: needed, Remaining: []int32{}, Missing: []int32{}}
	for _, id := range slices.Sorted(slices.Values(members)) {
		switch {
		case q.stops(id):
		case slices.Contains(inSync, id) && slices.Contains(alive, id):
			s.Remaining = append(s.Remaining, id)
		default:
			s.Missing = append(s.Missing, id)
		}
	}
	s.Unavoidable = len(s.Remaining)+len(s.Missing) < needed
	allowed := q.AllowUnavoidable && len(s.Missing) == 0
	return s, len(s.Remaining) < needed && !allowed
}

func (q Query) stops(id int32) bool { return slices.Contains(q.Nodes, id) }
