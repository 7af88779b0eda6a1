package offsets

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/internal/retry"
)

// electionBackoff is the delay between lookups while a partition has no leader.
const electionBackoff = 250 * time.Millisecond

// Ranges holds a Range by topic and partition.
type Ranges = map[string]map[int32]Range

// MissingError names a topic or a partition that does not exist.
type MissingError struct {
	Topic      string
	Partition  int32 // meaningless if the topic is missing
	Partitions int   // how many the topic has; 0 if it is missing
}

func (e *MissingError) Error() string {
	if e.Partitions == 0 {
		return fmt.Sprintf("the topic %s does not exist", e.Topic)
	}
	return fmt.Sprintf("the topic %s has no partition %d", e.Topic, e.Partition)
}

func (e *MissingError) Unwrap() error { return kerr.UnknownTopicOrPartition }

// NoLeaderError reports that the context ended before a partition had a leader.
type NoLeaderError struct{ Code *kerr.Error }

func (e *NoLeaderError) Error() string {
	if e.Code == kerr.OffsetNotAvailable {
		return fmt.Sprintf("a partition's new leader is waiting for in-sync replicas (%v)", e.Code)
	}
	return fmt.Sprintf("a partition has no leader (%v)", e.Code)
}

func (e *NoLeaderError) Unwrap() error { return e.Code }

// Select returns the range of every selected partition, or an error. It waits for elections until
// ctx ends. Partitions that are not selected may be offline.
func Select(ctx context.Context, cl *kgo.Client, selection Selection, isolation Isolation) (Ranges, error) {
	var code *kerr.Error
	for range retry.Every(electionBackoff).Loop(ctx) {
		ranges, err := trySelect(ctx, cl, selection, isolation)
		code = electionCode(err)
		if code == nil {
			return ranges, err
		}
	}
	return nil, &NoLeaderError{code}
}

// electionCode returns the code in err if a leader election explains it, or else nil.
func electionCode(err error) *kerr.Error {
	for _, code := range []*kerr.Error{kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.OffsetNotAvailable} {
		if errors.Is(err, code) {
			return code
		}
	}
	return nil
}

func trySelect(ctx context.Context, cl *kgo.Client, selection Selection, isolation Isolation) (Ranges, error) {
	wanted, err := selection.expand(ctx, cl)
	if err != nil {
		return nil, err
	}
	return rangesOf(ctx, cl, wanted, isolation)
}

// rangesOf returns the range of every listed partition, or the first failure.
func rangesOf(ctx context.Context, cl Sender, wanted Selection, isolation Isolation) (Ranges, error) {
	logs := logsOf(ctx, cl, wanted, isolation)
	ranges := Ranges{}
	for _, topic := range slices.Sorted(maps.Keys(logs)) {
		ranges[topic] = map[int32]Range{}
		for _, partition := range slices.Sorted(maps.Keys(logs[topic])) {
			log := logs[topic][partition]
			if log.Err != nil {
				return nil, client.Failed(fmt.Sprintf("find the offsets of %s, partition %d", topic, partition), log.Err, "")
			}
			ranges[topic][partition] = log.Range
		}
	}
	return ranges, nil
}

// expand lists the partitions of whole topics, and checks that the named ones exist.
func (s Selection) expand(ctx context.Context, cl *kgo.Client) (Selection, error) {
	topics := slices.Sorted(maps.Keys(s))
	layouts, err := layoutsOf(ctx, cl, topics)
	if err != nil {
		return nil, err
	}
	expanded := maps.Clone(s)
	for _, topic := range topics {
		l := layouts[topic]
		switch {
		case errors.Is(l.err, kerr.UnknownTopicOrPartition), errors.Is(l.err, kerr.InvalidTopicException):
			return nil, &MissingError{Topic: topic}
		case l.err != nil:
			return nil, l.err
		case len(s[topic]) == 0:
			expanded[topic] = l.partitions
		}
		for _, partition := range s[topic] {
			if !slices.Contains(l.partitions, partition) {
				return nil, &MissingError{Topic: topic, Partition: partition, Partitions: len(l.partitions)}
			}
		}
	}
	return expanded, nil
}
