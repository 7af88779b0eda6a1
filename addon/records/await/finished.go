package await

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client"
	"sluice/client/groups"
	"sluice/client/offsets"
	"sluice/internal/units"
	"sluice/protocol/ext/waitwire"
)

// The states of a group that the waits distinguish.
const (
	empty       = "Empty"
	stable      = "Stable"
	reconciling = "Reconciling"
	abandoned   = waitwire.AbandonedState
)

var errMembersChanged = errors.New("the members of a group are changing")

// A reader is a group, and the sorted topics that it must have finished.
type reader struct {
	*groups.Group
	topics []string
	// mustExist means that a missing topic is awaited, rather than taken as empty.
	mustExist bool
	// drained means that it is a queue without a due job, so that its lag consists of delayed ones.
	drained bool
}

// finished returns nil only if, at one moment, the readers had finished their topics and the condition
// meanwhile held.
//
// Committed offsets and log end offsets only grow. So if offsets from before that moment have reached end
// offsets from after it, nothing was unread, even if one group's output is another's input. A share
// group's lag can also rise, so its logs must not have grown since before it was counted. Last, the readers
// must still have the same topics.
func finished(ctx context.Context, c cluster, find func() ([]reader, error), meanwhile func() error) error {
	readers, err := find()
	if err != nil {
		return err
	}
	shared := c.logs(ctx, topicsOf(readers, func(r reader) bool { return r.Type == groups.Share }))
	if len(shared) > 0 {
		readers, err = findAgain(readers, find)
		if err != nil {
			return err
		}
	}
	outstanding := []error{meanwhile()}
	logs := c.logs(ctx, topicsOf(readers, func(reader) bool { return true }))
	for _, r := range readers {
		outstanding = append(outstanding, r.caughtUp(ctx, c, logs))
	}
	if err := cmp.Or(summarize(outstanding), unchanged(shared, logs)); err != nil {
		return err
	}
	_, err = findAgain(readers, find)
	return err
}

func findAgain(before []reader, find func() ([]reader, error)) ([]reader, error) {
	after, err := find()
	same := func(a, b reader) bool { return a.ID == b.ID && slices.Equal(a.topics, b.topics) }
	if err == nil && !slices.EqualFunc(before, after, same) {
		return nil, errMembersChanged
	}
	return after, err
}

func topicsOf(readers []reader, wanted func(reader) bool) (topics []string) {
	for _, r := range readers {
		if wanted(r) {
			topics = append(topics, r.topics...)
		}
	}
	return sortedSet(topics)
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// subscribed returns the topics of a group's members. Those of a regex or a topology show only in the
// assignments.
func subscribed(g *groups.Group) (topics []string) {
	for _, m := range g.Members {
		topics = append(topics, slices.Concat(m.Subscription, m.Assignment.Topics(), m.Target.Topics())...)
	}
	return sortedSet(topics)
}

func errUnstable(g *groups.Group) error {
	return fmt.Errorf("group %s is in the state %s, with %s", g.ID, g.State, units.Count(len(g.Members), "member"))
}

// unchanged returns nil if the logs of before are the same in after.
func unchanged(before, after map[string]offsets.Topic) error {
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if !reflect.DeepEqual(before[name], after[name]) {
			return fmt.Errorf("topic %s is still receiving records", name)
		}
	}
	return nil
}

// readable returns nil if all offsets of a topic are known.
func readable(name string, t offsets.Topic) error {
	if errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
		return &offsets.MissingError{Topic: name}
	}
	err := t.Err
	for _, log := range t.Partitions {
		err = cmp.Or(err, log.Err)
	}
	return client.Failed("describe topic "+name, err, "")
}

// caughtUp returns nil if the reader has no committed record left in the logs of its topics.
func (r reader) caughtUp(ctx context.Context, c cluster, logs map[string]offsets.Topic) error {
	behind, err := r.behind(logs)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(behind, func(p groups.Partition) bool { return c.hasRecords(ctx, p) }) {
		return nil
	}
	return errLag(r.Group, behind)
}

// behind returns the partitions in which the reader has a lag.
func (r reader) behind(logs map[string]offsets.Topic) (behind []groups.Partition, _ error) {
	for _, name := range r.topics {
		if !r.mustExist && errors.Is(logs[name].Err, kerr.UnknownTopicOrPartition) {
			continue
		}
		partitions, err := positions(r.Group, name, logs[name])
		if err != nil {
			return nil, err
		}
		for _, p := range partitions {
			if p.Lag > 0 && !(r.drained && p.Stored) { // a queue counts only the partitions that it has state for
				behind = append(behind, p)
			}
		}
	}
	return behind, nil
}

// positions returns a group's position and lag in every partition of a topic, in order. Unlike
// Group.SetLag, it counts in full a partition that a share group has not begun to read.
func positions(g *groups.Group, topic string, logs offsets.Topic) (all []groups.Partition, _ error) {
	if err := readable(topic, logs); err != nil {
		return nil, err
	}
	for _, index := range slices.Sorted(maps.Keys(logs.Partitions)) {
		p := g.Position(topic, index)
		if p.Err != nil {
			return nil, client.Failed(fmt.Sprintf("find the lag in %s-%d", topic, index), p.Err, "")
		}
		p.Start = logs.Partitions[index].Start
		p.End = logs.Partitions[index].End
		if p.Lag == groups.Unknown {
			p.Lag = p.Unread()
		}
		all = append(all, p)
	}
	return all, nil
}

func errLag(g *groups.Group, behind []groups.Partition) error {
	var lag int64
	for _, p := range behind {
		lag += p.Lag
	}
	worst := slices.MaxFunc(behind, func(p, q groups.Partition) int { return cmp.Compare(p.Lag, q.Lag) })
	position := fmt.Sprintf("it is at offset %d of %d", worst.Next(), worst.End)
	if worst.Committed == groups.Unknown {
		position = "it has committed nothing"
	}
	return fmt.Errorf("group %s has a lag of %d and %s; in %s-%d %s", g.ID, lag, units.Count(len(g.Members), "member"), worst.Topic, worst.Partition, position)
}
