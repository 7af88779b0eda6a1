// Package persister is the client of the share coordinator. It finds a share partition's
// coordinator, which may be this broker, and retries while that coordinator moves or loads.
//
// Concurrency: a Client is safe for concurrent use. Its methods block.
package persister

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"sluice/broker/backend"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/sharestate"
	"sluice/internal/clock"
	"sluice/internal/retry"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

const (
	requestTimeout = 25 * time.Second
	maxParallel    = 64 // requests of one FanOut
)

// backoff pauses for about 6 s in all.
var backoff = retry.Policy{First: 5 * time.Millisecond, Max: 500 * time.Millisecond, Attempts: 20}

// Client sends the share state RPCs.
type Client struct {
	Image       func() *metadata.Image
	Brokers     backend.Peers // reaches this broker too
	CreateTopic func(ctx context.Context, name string) error
	Clock       clock.Clock

	creating sync.Mutex // held by the one request that creates the state topic
}

// Do runs one request. If retries do not help, the error is COORDINATOR_NOT_AVAILABLE, and the
// request may still have taken effect.
func (c *Client) Do(ctx context.Context, r sharestate.Request) (sharestate.State, error) {
	for range backoff.On(c.Clock).Loop(ctx) {
		state, err := c.try(ctx, r)
		if !c.retriable(r.Key, err) {
			return state, err
		}
	}
	return sharestate.State{}, kerr.CoordinatorNotAvailable
}

func (c *Client) retriable(key sharestate.Key, err error) bool {
	if errors.Is(err, kerr.UnknownTopicOrPartition) { // the coordinator's metadata may lag
		_, _, missing := Locate(c.Image(), key.Topic, key.Partition)
		return missing == nil
	}
	return errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.NotCoordinator) ||
		errors.Is(err, kerr.CoordinatorLoadInProgress)
}

func (c *Client) try(ctx context.Context, r sharestate.Request) (sharestate.State, error) {
	if ctx.Err() != nil {
		return sharestate.State{}, kerr.CoordinatorNotAvailable
	}
	t, ok := c.Image().Topic(owntopic.ShareState)
	if !ok {
		return sharestate.State{}, cmp.Or[error](c.createTopic(ctx), kerr.CoordinatorLoadInProgress)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := c.Brokers.Request(ctx, t.Partitions[StatePartition(t, r.Key)].Leader, encode(r))
	if err != nil {
		return sharestate.State{}, kerr.CoordinatorNotAvailable
	}
	return decode(response)
}

func (c *Client) createTopic(ctx context.Context) error {
	if !c.creating.TryLock() {
		return nil // another request is creating it
	}
	defer c.creating.Unlock()
	return c.CreateTopic(ctx, owntopic.ShareState)
}

// FanOut returns a group for one operation's requests to many share partitions, and the context
// that gives them a common timeout. A failed request does not cancel the others, because each
// partition has its own result.
func FanOut(ctx context.Context) (*errgroup.Group, context.Context, context.CancelFunc) {
	requests := new(errgroup.Group)
	requests.SetLimit(maxParallel)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	return requests, ctx, cancel
}

// StatePartition returns the partition of the state topic that holds a share partition.
func StatePartition(stateTopic *metadata.Topic, key sharestate.Key) int32 {
	return machine.PartitionFor(sharestate.CoordinatorKey(key), int32(len(stateTopic.Partitions)))
}

// Locate returns a partition's topic name and metadata, or Kafka's error for its absence.
func Locate(image *metadata.Image, topic uuid.UUID, index int32) (string, *metadata.Partition, error) {
	t, ok := image.TopicByID(topic)
	switch {
	case !ok:
		return "", nil, kerr.UnknownTopicID
	case index < 0 || int(index) >= len(t.Partitions):
		return "", nil, kerr.UnknownTopicOrPartition
	}
	return t.Name, &t.Partitions[index], nil
}
