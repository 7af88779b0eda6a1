package client

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/retry"
	"sluice/protocol/logread"
)

// ErrRecreated means that a topic is not the one that was opened first.
var ErrRecreated = errors.New("it was deleted since the copy began, or is in another cluster")

// Leaders sends requests to the leaders of a topic's partitions. After Open it is safe for concurrent
// use.
type Leaders struct {
	Kafka    *kgo.Client
	Name     string        // of the topic
	Patience time.Duration // limits each wait for a leader

	id      [16]byte                // set by Open; zero before Kafka 2.8
	current atomic.Pointer[[]int32] // by partition, with -1 for none; replaced after each failure
}

// Open finds the topic. It sets an empty id, and otherwise checks it.
func (l *Leaders) Open(ctx context.Context, id *string) error {
	err := l.refresh(ctx)
	found := base64.RawURLEncoding.EncodeToString(l.id[:])
	if err == nil && cmp.Or(*id, found) != found || *id != "" && errors.Is(err, kerr.UnknownTopicOrPartition) {
		err = ErrRecreated
	}
	if err == nil {
		*id = found
	}
	return Failed("use the topic "+l.Name, err, "")
}

func (l *Leaders) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.Patience)
	defer cancel()
	topics, err := DescribeTopics(ctx, l.Kafka, l.Name)
	if err != nil {
		return err
	}
	if len(topics) != 1 {
		return errors.New("the Metadata response lacks the topic")
	}
	t := topics[0]
	switch {
	case t.ErrorCode != 0:
		return kerr.ErrorForCode(t.ErrorCode)
	case len(t.Partitions) == 0:
		return kerr.LeaderNotAvailable
	case l.current.Load() == nil:
		l.id = t.TopicID
	case l.id != t.TopicID:
		return ErrRecreated
	}
	current := make([]int32, len(t.Partitions))
	for _, p := range t.Partitions {
		if p.Partition < 0 || int(p.Partition) >= len(current) {
			return fmt.Errorf("the Metadata response has partition %d of %d", p.Partition, len(current))
		}
		current[p.Partition] = p.Leader
	}
	l.current.Store(&current)
	return nil
}

// ID returns the topic's ID.
func (l *Leaders) ID() [16]byte { return l.id }

// Partitions returns the number of partitions.
func (l *Leaders) Partitions() int { return len(*l.current.Load()) }

// Ask repeats a request to a partition's leader while that may help. The client's own timeout ends an
// attempt, because only its connection can tell a slow transfer from silence.
func (l *Leaders) Ask(ctx context.Context, partition int32, request func(context.Context, *kgo.Broker) error) error {
	return l.Retry(ctx, func(context.Context) error {
		var err error = kerr.LeaderNotAvailable
		if current := *l.current.Load(); partition >= 0 && int(partition) < len(current) && current[partition] >= 0 {
			err = request(ctx, l.Kafka.Broker(int(current[partition])))
		}
		if err != nil && retriable(err) && errors.Is(l.refresh(ctx), ErrRecreated) {
			return ErrRecreated
		}
		return err
	})
}

// ReadNext is the function of that name for a partition of this topic. It outlasts elections.
func (l *Leaders) ReadNext(ctx context.Context, f logread.Fetch) (c Chunk, err error) {
	f.Topic = l.Name
	f.TopicID = l.id
	err = l.Ask(ctx, f.Partition, func(ctx context.Context, leader *kgo.Broker) (err error) {
		c, err = ReadNext(ctx, leader, f)
		return err
	})
	return c, err
}

// AwaitNext is ReadNext, but also outlasts a download from tiered storage of up to Patience.
func (l *Leaders) AwaitNext(ctx context.Context, f logread.Fetch) (Chunk, error) {
	return AwaitDownload(ctx, l.Patience, func() (Chunk, error) { return l.ReadNext(ctx, f) })
}

// Retry repeats an attempt while that may help, for at most Patience.
func (l *Leaders) Retry(ctx context.Context, attempt func(context.Context) error) error {
	policy := retry.Policy{First: 50 * time.Millisecond, Max: time.Second, Patience: l.Patience}
	return policy.Do(ctx, retriable, func() error {
		ctx, cancel := context.WithTimeout(ctx, l.Patience)
		defer cancel()
		return attempt(ctx)
	})
}

// retriable takes any other error without a Kafka code for a failed connection.
func retriable(err error) bool {
	// A download is left to the caller, which may have other partitions to read meanwhile.
	if errors.Is(err, logread.ErrOffloaded) || errors.As(err, new(undecodable)) {
		return false
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Retriable
	}
	return !errors.Is(err, ErrRecreated) && !errors.Is(err, kgo.ErrClientClosed) && !errors.Is(err, context.Canceled)
}
