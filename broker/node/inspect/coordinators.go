package inspect

import (
	"context"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"sluice/broker/coordinator"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/txn"
	"sluice/broker/metrics"
)

// walkTimeout bounds the wait for the partitions of one coordinator.
const walkTimeout = 5 * time.Second

// walk visits the machine of each loaded partition of a coordinator's topic.
func walk[M coordinator.Machine](n *Node, topic string, rt *coordinator.Runtime[M], visit func(M)) {
	ctx, cancel := context.WithTimeout(context.Background(), walkTimeout)
	defer cancel()
	if err := rt.Each(ctx, func(_ int32, m M) { visit(m) }); err != nil {
		n.warnIncomplete(topic, err)
	}
}

func (n *Node) warnIncomplete(topic string, err error) {
	n.Log.Warn("coordinator metrics are incomplete", zap.String("topic", topic), zap.Error(err))
}

func (n *Node) loads(yield func(string, metrics.Loads) bool) {
	if yield("group", metrics.Loads(n.Groups.Loads())) {
		yield("transaction", metrics.Loads(n.Transactions.Loads()))
	}
}

func (n *Node) transactionalIDs(yield func(state string, ids int) bool) {
	states := map[string]int{}
	walk(n, txn.Topic, n.Transactions, func(m *txn.Machine) {
		for state, ids := range m.States() {
			states[state] += ids
		}
	})
	for _, state := range slices.Sorted(maps.Keys(states)) {
		if !yield(state, states[state]) {
			return
		}
	}
}

func (n *Node) groups(yield func(metrics.Group) bool) {
	var all []metrics.Group
	walk(n, group.Topic, n.Groups, func(m *group.Machine) {
		for g := range m.Summaries() {
			all = append(all, metrics.Group{Group: g.Group, State: g.State, Members: g.Members, Type: g.Type})
		}
	})
	slices.Values(all)(yield)
}

// Coordinated counts the groups and the transactional IDs that the broker has loaded.
func (n *Node) Coordinated() (groups, transactionalIDs int) {
	walk(n, group.Topic, n.Groups, func(m *group.Machine) {
		for range m.Summaries() {
			groups++
		}
	})
	for _, ids := range n.transactionalIDs {
		transactionalIDs += ids
	}
	return groups, transactionalIDs
}
