package mirroring

// noderpc.Mirror: the steps of a supervisor that Kafka's protocol cannot express.

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/status"
	"sluice/broker/backend"
	"sluice/broker/peer/noderpc"
	"sluice/internal/retry"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/replication/replica"
)

// call is the request. Exactly one field is set. Cut goes to a broker, the others to the active controller.
type call struct {
	Create *createCall `json:"create,omitempty"`
	Grow   *growCall   `json:"grow,omitempty"`
	Swap   *swapCall   `json:"swap,omitempty"`
	Leader *leaderCall `json:"leader,omitempty"`
	Forget string      `json:"forget,omitempty"`
	Cut    *cutCall    `json:"cut,omitempty"`
}

type createCall struct {
	Name       string            `json:"name"`
	ID         uuid.UUID         `json:"id"`
	Partitions int32             `json:"partitions"`
	Configs    map[string]string `json:"configs"`
	Mark       mirror.Mark       `json:"mark"`
}

type growCall struct {
	Topic      uuid.UUID `json:"topic"`
	Partitions int32     `json:"partitions"`
}

type swapCall struct {
	Topic uuid.UUID   `json:"topic"`
	Old   mirror.Mark `json:"old"`
	New   mirror.Mark `json:"new"`
}

type leaderCall struct {
	Topic     uuid.UUID `json:"topic"`
	Partition int32     `json:"partition"`
	Online    bool      `json:"online"`
}

// cutCall has a replica discard records, or with Check only say whether it could.
type cutCall struct {
	Topic       uuid.UUID          `json:"topic"`
	Partition   int32              `json:"partition"`
	LeaderEpoch record.LeaderEpoch `json:"leaderEpoch"`
	Discard     status.Range       `json:"discard"`
	Check       bool               `json:"check"`
}

// downloadTimeout is how long a cutCall waits for tiered storage. The download goes on for the next call.
const downloadTimeout = 5 * time.Second

// cutErrors are the responses to a cutCall that stand for a replica's errors.
var cutErrors = map[error]*kerr.Error{
	replica.ErrGrown:       kerr.OffsetOutOfRange,
	replica.ErrRewritten:   kerr.PolicyViolation,
	replica.ErrNotMirrored: kerr.ReplicaNotAvailable,
}

// serve runs a call on the node that has received it. replicas is nil unless that is a running broker.
func (c call) serve(ctx context.Context, controller backend.Controller, replicas *replica.Set) error {
	var op metadata.Op
	switch {
	case c.Cut != nil:
		return c.Cut.serve(ctx, replicas)
	case c.Create != nil:
		op = c.Create.operation()
	case c.Grow != nil:
		op = metadata.GrowMarkedTopic(c.Grow.Topic, c.Grow.Partitions)
	case c.Swap != nil:
		op = metadata.SwapMark(c.Swap.Topic, c.Swap.Old, c.Swap.New)
	case c.Leader != nil:
		op = metadata.SetOnline(c.Leader.Topic, c.Leader.Partition, c.Leader.Online)
	case c.Forget != "":
		op = metadata.ForgetMirror(c.Forget)
	default:
		return kerr.InvalidRequest
	}
	_, err := controller.Do(ctx, op)
	return err
}

func (c *createCall) operation() metadata.Op {
	in := kmsg.CreateTopicsRequestTopic{Topic: c.Name, NumPartitions: c.Partitions, ReplicationFactor: -1}
	for _, name := range slices.Sorted(maps.Keys(c.Configs)) {
		in.Configs = append(in.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: new(c.Configs[name])})
	}
	return metadata.CreateMarkedTopic(in, c.ID, c.Mark)
}

func (c *cutCall) serve(ctx context.Context, replicas *replica.Set) error {
	if replicas == nil {
		return kerr.BrokerNotAvailable
	}
	r, err := replicas.GetByID(c.Topic, c.Partition)
	if err != nil {
		return err
	}
	loading := func(err error) bool { return errors.As(err, new(*partition.Loading)) }
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	err = retry.Every(20*time.Millisecond).Do(ctx, loading, func() error {
		if c.Check {
			return r.CheckRewind(c.Discard.From, c.Discard.To)
		}
		return r.Rewind(c.LeaderEpoch, c.Discard.From, c.Discard.To)
	})
	for cause, code := range cutErrors {
		if errors.Is(err, cause) {
			return code
		}
	}
	return err
}

func send(ctx context.Context, to noderpc.Sender, c call) error {
	payload, err := json.Marshal(c)
	if err != nil {
		return err
	}
	_, err = to.Call(ctx, noderpc.Mirror, payload)
	if errors.Is(err, kerr.UnsupportedVersion) {
		return kafkaerr.New(kerr.UnsupportedVersion, "a controller or broker does not support mirrors, so finish the upgrade or the migration")
	}
	return err
}

func (o *Options) toController(ctx context.Context, c call) error { return send(ctx, o.Controller, c) }

func (o *Options) swapMark(ctx context.Context, t markedTopic, next mirror.Mark) error {
	return o.toController(ctx, call{Swap: &swapCall{t.ID, t.mark, next}})
}

// cut returns the replica's own error, if it is one of cutErrors.
func (o *Options) cut(ctx context.Context, broker metadata.BrokerID, c cutCall) error {
	err := send(ctx, func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		return o.Brokers.Request(ctx, broker, request)
	}, call{Cut: &c})
	for cause, code := range cutErrors {
		if errors.Is(err, code) {
			return cause
		}
	}
	return err
}
