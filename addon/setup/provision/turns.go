package provision

// Which steps of a large file must not overlap.

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/internal/auth/acl"
)

// inRegistry lets steps overlap only in Sluice's registry. Others commit each change alone, and may limit the rate.
func inRegistry[E any](p *planner, plan func(context.Context, E) error, of func(E) turn) func(context.Context, E) error {
	if p.known.settings == nil {
		return plan
	}
	return overlapping(p, plan, of)
}

func schemaTurn(s setup.Schema) turn {
	t := turn{changes: s.Subject}
	for _, r := range s.References {
		t.needs = append(t.needs, schemas.Imported(s.Subject, r.Subject))
	}
	return t
}

func newIDTurn(s setup.Schema) turn {
	t := schemaTurn(s)
	t.inOrder = true
	return t
}

// A scope inherits its mode, which can forbid a change.
func scopeTurn(s setup.Scope) turn {
	return turn{changes: s.Subject, needs: []string{schemas.ContextOf(s.Subject), "", schemas.GlobalScope}}
}

func resourceTurn(r setup.Resource) turn { return turn{changes: r.Name} }

func topicTurn(t setup.Topic) turn { return turn{changes: t.Name} }

// The first of the queues on a missing topic creates it.
func queueTurn(q setup.Queue) turn {
	t := turn{changes: cmp.Or(q.Topic, q.Name)}
	if target := cmp.Or(q.DeadLetterQueue, q.DeadLetterTopic); target != "" {
		t.needs = []string{target}
	}
	return t
}

func deadLetterTurn(q setup.Queue) turn { return turn{changes: q.DeadLetterQueue} }

func userTurn(u setup.User) turn { return turn{changes: u.Name} }

func quotaTurn(q setup.Quota) turn { return turn{changes: q.Entry().Entity.String()} }

func principalTurn(n namedPrincipal) turn { return turn{changes: n.principal} }

// An entry for the cluster can give or take the right to create the next ones, so it overlaps none.
func aclTurn() func(setup.ACL) turn {
	const cluster = "cluster"
	entries := 0
	return func(a setup.ACL) turn {
		if slices.ContainsFunc(a.Bindings, func(b acl.Binding) bool { return b.Type == acl.Cluster }) {
			return turn{changes: cluster}
		}
		entries++
		return turn{changes: strconv.Itoa(entries), needs: []string{cluster}}
	}
}
