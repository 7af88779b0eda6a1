package shareadmin

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/peer/noderpc"
	"sluice/broker/share"
	"sluice/broker/share/persister"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// Queues carries out the queue operations that involve other brokers.
type Queues struct {
	Leader  *share.Leader
	Groups  backend.Groups
	Brokers backend.Peers // reaches this broker too
}

// Call is the request of noderpc.Queue. Brokers of different releases exchange it and its Result as
// JSON, so their fields may be added to but not changed.
type Call struct {
	// For a partition's leader: inspect a queue, or purge it below an offset.
	Group     []byte // JSON strings cannot hold every group ID
	Partition calledPartition
	Peek      int
	Purge     *int64

	// For a group coordinator: list the readers of Topics, and all queues.
	Coordinators []int32 // partitions of __consumer_offsets
	Topics       []string
}

// calledPartition is a topicpartition.Key with the names that it has on the wire.
type calledPartition struct {
	TopicID uuid.UUID `json:"Topic"`
	Index   int32
}

// Result is the response to a Call.
type Result struct {
	ErrorCode    int16
	ErrorMessage *string
	Status       queuewire.Status
	Readers      []group.Reader
}

// Inspect returns a queue's status from the partition's leader.
func (q *Queues) Inspect(ctx context.Context, key sharestate.Key, peek int) (queuewire.Status, error) {
	r, err := q.callLeader(ctx, key, Call{Peek: peek})
	return r.Status, err
}

// Purge makes the partition's leader finish a queue's records below an offset.
func (q *Queues) Purge(ctx context.Context, key sharestate.Key, offset int64) error {
	_, err := q.callLeader(ctx, key, Call{Purge: &offset})
	return err
}

func (q *Queues) callLeader(ctx context.Context, key sharestate.Key, c Call) (Result, error) {
	_, at, err := persister.Locate(q.Leader.Image(), key.Topic, key.Partition)
	if err != nil {
		return Result{}, err
	}
	c.Group, c.Partition = []byte(key.Group), calledPartition{TopicID: key.Topic, Index: key.Partition}
	return q.call(ctx, at.Leader, c)
}

func (q *Queues) call(ctx context.Context, to metadata.BrokerID, c Call) (Result, error) {
	send := noderpc.Sender(func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		response, err := q.Brokers.Request(ctx, to, request)
		if err != nil {
			return nil, kerr.LeaderNotAvailable
		}
		return response, nil
	})
	var r Result
	if err := send.CallJSON(ctx, noderpc.Queue, c, &r); err != nil {
		return Result{}, err
	}
	return r, kafkaerr.FromResponse(r.ErrorCode, r.ErrorMessage)
}

// Serve runs a Call on this broker. The caller adds the error to the result.
func (q *Queues) Serve(ctx context.Context, c *Call) (r Result, err error) {
	switch {
	case c.Coordinators != nil:
		r.Readers, err = q.localReaders(c)
	case c.Purge != nil:
		err = q.Leader.Purge(ctx, string(c.Group), topicpartition.Key(c.Partition), *c.Purge)
	default:
		r.Status, err = q.Leader.Inspect(ctx, string(c.Group), topicpartition.Key(c.Partition), c.Peek)
	}
	return r, err
}

// ServeQueues is Queues.Serve, but also initializes the added partitions of the queues that it lists.
// That happens in the background, and the caller's next sweep loads them.
func (o *Offsets) ServeQueues(ctx context.Context, c *Call) (Result, error) {
	result, err := o.Queues.Serve(ctx, c)
	image := o.State.Image()
	for _, r := range result.Readers {
		if t, ok := image.Topic(r.Topic); ok && r.QueuePartitions > 0 && int(r.QueuePartitions) < len(t.Partitions) {
			go func() { _ = o.grow(string(r.Group)) }() // it ends with Lifetime; the next sweep retries
		}
	}
	return result, err
}

// localReaders fails unless this broker coordinates all the partitions. ListGroups would silently
// leave out those that have moved.
func (q *Queues) localReaders(c *Call) (all []group.Reader, err error) {
	for _, index := range slices.Compact(slices.Sorted(slices.Values(c.Coordinators))) {
		var found []group.Reader
		done := make(chan error, 1)
		q.Groups.Submit(index, func(m *group.Machine, _ int64) (machine.Effects, error) {
			found = m.Readers(c.Topics)
			return machine.Effects{}, nil
		}, func(err error) { done <- err })
		if err := <-done; err != nil {
			return all, machine.OperationError(err)
		}
		all = append(all, found...)
	}
	return all, nil
}

// Readers implements sweep.ListReaders. It asks every group coordinator. After an error the list is incomplete.
func (q *Queues) Readers(ctx context.Context, topics []string) (all []group.Reader, err error) {
	led := map[metadata.BrokerID][]int32{}
	if t, ok := q.Leader.Image().Topic(group.Topic); ok {
		for index, p := range t.Partitions {
			led[p.Leader] = append(led[p.Leader], int32(index))
		}
	}
	for broker, partitions := range led {
		r, failure := q.call(ctx, broker, Call{Coordinators: partitions, Topics: topics})
		all = append(all, r.Readers...)
		err = errors.Join(err, failure)
	}
	return all, err
}
