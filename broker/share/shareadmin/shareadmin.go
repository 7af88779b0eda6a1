// Package shareadmin carries out the operations that span the group coordinator and the share
// coordinator: initializing, describing, altering and deleting a share group's offsets. It also
// runs the queue operations that span brokers: inspection, purging and listing a topic's readers.
//
// Invariant: the group coordinator commits its intent before the share coordinator is asked, so a
// crash leaves no state that the group does not know of.
//
// Concurrency: Offsets and Queues are safe for concurrent use. Their methods block.
package shareadmin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/share/persister"
	"sluice/internal/retry"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/logread"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// A change waits this long for the group's previous change.
const (
	busyAttempts = 200
	busyBackoff  = 25 * time.Millisecond
)

// Offsets manages the offsets of the share groups that this broker coordinates.
type Offsets struct {
	Lifetime context.Context // ends at shutdown; a change outlives its client's connection
	Groups   backend.Groups
	State    *persister.Client
	Queues   *Queues
	Log      *zap.Logger
}

// Begin is a group operation that begins a change.
type Begin func(m *group.Machine, nowMs int64) (*group.ShareChange, machine.Effects, error)

// submit runs an operation on a group's machine and waits for its commit.
func (o *Offsets) submit(id string, op func(*group.Machine, int64) (machine.Effects, error)) error {
	t, ok := o.State.Image().Topic(group.Topic)
	if !ok {
		return kerr.NotCoordinator
	}
	done := make(chan error, 1)
	o.Groups.Submit(group.Partition(id, int32(len(t.Partitions))), op, func(err error) { done <- err })
	err := <-done
	if kafkaerr.Message(err) != nil {
		return err
	}
	return machine.OperationError(err)
}

// Change begins and completes a change. It returns the outcome for each of its topics.
func (o *Offsets) Change(id string, begin Begin) (map[uuid.UUID]error, error) {
	outcomes, err := o.changeOnce(id, begin)
	for _, failure := range outcomes {
		if err == nil && errors.Is(failure, kerr.FencedStateEpoch) { // the group has now caught up with that epoch
			return o.changeOnce(id, begin)
		}
	}
	return outcomes, err
}

func (o *Offsets) changeOnce(id string, begin Begin) (map[uuid.UUID]error, error) {
	var err error
	for range (retry.Policy{First: busyBackoff, Attempts: busyAttempts, Clock: o.State.Clock}).Loop(o.Lifetime) {
		var change *group.ShareChange
		err = o.submit(id, func(m *group.Machine, nowMs int64) (effects machine.Effects, err error) {
			change, effects, err = begin(m, nowMs)
			return effects, err
		})
		if change != nil {
			return o.Complete(change, err)
		}
		if !errors.Is(err, kerr.CoordinatorLoadInProgress) {
			break
		}
	}
	return nil, err
}

// Complete carries out a change, unless its intent failed to commit, and reports to the group.
func (o *Offsets) Complete(c *group.ShareChange, commitErr error) (map[uuid.UUID]error, error) {
	requests := requestsOf(c)
	errs := slices.Repeat([]error{commitErr}, len(requests))
	firstErr := commitErr
	if commitErr == nil {
		calls, ctx, cancel := persister.FanOut(o.Lifetime)
		defer cancel()
		for i, r := range requests {
			calls.Go(func() error {
				errs[i] = o.changeState(ctx, r)
				return errs[i]
			})
		}
		firstErr = calls.Wait()
	}
	outcomes, failed := map[uuid.UUID]error{}, map[uuid.UUID]error{}
	for i, r := range requests {
		if errs[i] != nil {
			failed[r.Key.Topic] = errs[i]
		}
		outcomes[r.Key.Topic] = failed[r.Key.Topic]
	}
	if len(failed) > 0 && o.Lifetime.Err() == nil {
		o.Log.Warn("failed to change share group state", zap.String("group", c.Group), zap.Bool("delete", c.Delete), zap.Error(firstErr))
	}
	// The group hears of a failure too, because it allows no other change until then.
	err := o.submit(c.Group, func(m *group.Machine, nowMs int64) (machine.Effects, error) {
		return m.FinishShareChange(nowMs, c, failed)
	})
	return outcomes, cmp.Or(commitErr, err)
}

// changeState runs one request of a change. If that is fenced, the error has the stored state epoch.
func (o *Offsets) changeState(ctx context.Context, r sharestate.Request) error {
	_, err := o.State.Do(ctx, r)
	if !errors.Is(err, kerr.FencedStateEpoch) {
		return err
	}
	stored, err := o.State.Do(ctx, sharestate.Request{Op: sharestate.Summarize, Key: r.Key})
	return cmp.Or[error](err, &losswire.StateEpochAhead{Epoch: stored.StateEpoch})
}

func requestsOf(c *group.ShareChange) (requests []sharestate.Request) {
	op := sharestate.Initialize
	if c.Delete {
		op = sharestate.Delete
	}
	for _, t := range c.Topics {
		for _, index := range t.Partitions {
			key := sharestate.Key{Group: c.Group, Topic: t.ID, Partition: index}
			offset, ok := c.StartOffsets[key]
			if !ok {
				offset = sharestate.Unset
			}
			requests = append(requests, sharestate.Request{Op: op, Key: key, StateEpoch: c.StateEpoch, StartOffset: offset})
		}
	}
	return requests
}

// DeleteGroup deletes an empty share group's state, and then the group.
func (o *Offsets) DeleteGroup(id string) error {
	outcomes, err := o.Change(id, func(m *group.Machine, nowMs int64) (*group.ShareChange, machine.Effects, error) {
		return m.DeleteShareOffsets(nowMs, id, func(string) bool { return true })
	})
	for _, failure := range outcomes {
		err = cmp.Or(err, failure)
	}
	if err != nil {
		return err
	}
	return o.submit(id, func(m *group.Machine, nowMs int64) (machine.Effects, error) {
		results, effects := m.DeleteGroups(nowMs, []string{id})
		return effects, kerr.ErrorForCode(results[0].ErrorCode)
	})
}

// grow initializes the partitions that were added to a queue's topics.
func (o *Offsets) grow(id string) error {
	outcomes, err := o.Change(id, func(m *group.Machine, nowMs int64) (*group.ShareChange, machine.Effects, error) {
		return m.GrowQueue(nowMs, id)
	})
	for _, failure := range outcomes {
		err = cmp.Or(err, failure)
	}
	return err
}

// Partitions returns a group's initialized partitions. For a queue these are all partitions of its
// topics, because a count or a purge that left one out would look complete.
func (o *Offsets) Partitions(id string) (topics []logrecord.ShareTopic, err error) {
	if o.Queues.Leader.QueueSettings(id) != nil {
		if err := o.grow(id); err != nil {
			return nil, err
		}
	}
	err = o.submit(id, func(m *group.Machine, _ int64) (machine.Effects, error) {
		topics = m.SharePartitions(id)
		return machine.Effects{}, nil
	})
	return topics, err
}

// Found is what a coordinator knows of a share group.
type Found struct {
	Exists   bool
	Taken    bool                   // a group of another type has the name
	Topics   []logrecord.ShareTopic // those that are initialized
	HasState bool                   // of those, or of a change that has not finished
}

// Find returns a share group as it is now.
func Find(o *Offsets, id string) (found Found, err error) {
	err = o.submit(id, func(m *group.Machine, _ int64) (machine.Effects, error) {
		found = Found{Exists: m.IsShareGroup(id), Topics: m.SharePartitions(id), HasState: m.HasShareState(id)}
		found.Taken = !found.Exists && CountOtherGroups(m, func(other string) bool { return other == id }) > 0
		return machine.Effects{}, nil
	})
	return found, err
}

// Describe returns a share partition's saved state and its lag, which is -1 if unknown.
func (o *Offsets) Describe(ctx context.Context, key sharestate.Key) (s sharestate.State, lag int64, err error) {
	name, p, missing := persister.Locate(o.State.Image(), key.Topic, key.Partition)
	if missing != nil {
		return sharestate.State{StartOffset: sharestate.Unset}, -1, nil //nolint:nilerr // Kafka reports no offset and no error
	}
	s, err = o.State.Do(ctx, sharestate.Request{Op: sharestate.Summarize, Key: key})
	if err != nil || s.StartOffset == sharestate.Unset || s.Completed == -1 {
		return s, -1, err
	}
	// A group without members saves its position past the cleared records only with its next fetch.
	if cleared := o.Queues.Leader.Cleared.Offset(key.Topic, key.Partition); s.StartOffset < cleared {
		s.StartOffset = cleared
		s.Completed = 0
	}
	lookup := logread.Lookup{Topic: name, Partition: key.Partition, Timestamp: logread.Latest}
	end, err := lookup.Send(ctx, logread.Broker(o.State.Brokers.Request, p.Leader))
	if err != nil {
		return s, -1, kerr.LeaderNotAvailable
	}
	if end.Err != nil {
		return s, -1, end.Err
	}
	return s, end.Offset - s.StartOffset - int64(s.Completed), nil
}

// CountOtherGroups counts the groups with a wanted ID that are not share groups. A queue with such a name cannot
// start. The coordinator does not refuse that name, because a mirror may have to copy a consumer group with it.
func CountOtherGroups(m *group.Machine, wanted func(id string) bool) int {
	return len(m.ListSomeGroups(group.NewFilter(nil, nil), func(id string) bool { return !m.IsShareGroup(id) && wanted(id) }))
}
