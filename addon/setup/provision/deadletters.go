package provision

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"sluice/addon/setup"
	"sluice/protocol/ext/queuewire"
)

// deadLetterQueue plans that a queue admits another's dead letters. That follows the creation of all
// declared queues, so their order in the file does not matter.
func (p *planner) deadLetterQueue(declared []setup.Queue) func(context.Context, setup.Queue) error {
	return func(ctx context.Context, q setup.Queue) error {
		target := q.DeadLetterQueue
		if target == "" {
			return nil
		}
		if admits, err := p.queues.AdmitsDeadLetters(ctx, target, q.Name); admits || err != nil {
			return err
		}
		if !slices.ContainsFunc(declared, func(other setup.Queue) bool { return other.Name == target && cmp.Or(other.Topic, target) == target }) {
			return fmt.Errorf("dead-letter-queue %s must be a queue of this file, with a topic of its own", target)
		}
		p.add(q.Place, Step{Action: "update", Kind: "queue", Name: target, Detail: "dead letters of " + q.Name},
			func(ctx context.Context, c *connection) error { return c.queues.AdmitDeadLetters(ctx, target, q.Name) })
		return nil
	}
}

// declaresDeadLetters reports whether the file has a queue's dead-letter topic under topics, with the
// configs that dedicate it to that queue. An export does.
func (p *planner) declaresDeadLetters(q setup.Queue) bool {
	t := p.declaredTopics[q.DeadLetterTopic]
	return t != nil && (slices.Contains(strings.Split(t.Configs[queuewire.DeadLetterSources], ","), q.Name) || t.Configs[queuewire.Owner] == q.Name)
}
