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

	"sluice/broker/coordinator/machine"
	"sluice/broker/internal/backend"
	"sluice/broker/internal/sharestate"
	"sluice/internal/clock"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

const (
	requestTimeout = 25 * time.Second
	minBackoff     = 5 * time.Millisecond
	maxBackoff     = 500 * time.Millisecond
	maxAttempts    = 20 // about 7 s of backoff
	maxParallel    = 64 // requests of one Each
)

// Client sends the share state RPCs.
type Client struct {
	Image       func() *metadata.Image
	Brokers     backend.Peers // reaches this broker too
	CreateTopic func(ctx context.Context, name string) error
	Clock       clock.Clock

	creating sync.Mutex
}

// Do runs one request. If retries do not help, the error is COORDINATOR_NOT_AVAILABLE, and the
// request may still have taken effect.
func (c *Client) Do(ctx context.Context, r sharestate.Request) (sharestate.State, error) {
	for attempt := range maxAttempts {
		state, err := c.try(ctx, r)
		if !c.retriable(r.Key, err) {
			return state, err
		}
		if clock.Sleep(ctx, c.Clock, min(minBackoff<<attempt, maxBackoff)) != nil {
			break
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
	t, ok := c.Image().Topic(backend.ShareStateTopic)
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
	return c.CreateTopic(ctx, backend.ShareStateTopic)
}

// Each calls f for 0 to n-1 with bounded concurrency and a common timeout, and waits for all.
func Each(ctx context.Context, n int, f func(ctx context.Context, i int)) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var workers sync.WaitGroup
	for first := range min(n, maxParallel) {
		workers.Go(func() {
			for i := first; i < n; i += maxParallel {
				f(ctx, i)
			}
		})
	}
	workers.Wait()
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
