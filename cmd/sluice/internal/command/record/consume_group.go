package record

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/topicpartition"
)

// A member has the callbacks of `consume --group`.
type member struct {
	remaining *remaining
	fromEnd   bool
	warnings  io.Writer
	client    atomic.Pointer[kgo.Client] // set by assigned, which precedes starting
}

// options let kgo go to the start of a log wherever an offset is missing or out of range. It would look up
// the end at each join, and so skip what was written in between.
func (m *member) options(group string, topics []string) []kgo.Opt {
	return []kgo.Opt{
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...), kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll(),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.OnPartitionsAssigned(m.assigned), kgo.AdjustFetchOffsetsFn(m.starting),
		kgo.OnPartitionsLost(m.remaining.revoked), kgo.OnPartitionsRevoked(m.revoked),
	}
}

func (m *member) assigned(ctx context.Context, cl *kgo.Client, partitions map[string][]int32) {
	m.client.Store(cl)
	m.remaining.assigned(ctx, cl, partitions)
}

// starting gives the partitions without a committed offset the ends that they had at startup. All records
// of a partition that has been added since are new.
func (m *member) starting(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	starts := map[string]map[int32]kgo.EpochOffset{}
	for topic, partitions := range offsets {
		for partition, offset := range partitions {
			if m.fromEnd && offset.EpochOffset().Offset < 0 {
				at := m.remaining.startOf(topicpartition.Of(topic, partition))
				partitions[partition] = kgo.NewOffset().At(at)
				if starts[topic] == nil {
					starts[topic] = map[int32]kgo.EpochOffset{}
				}
				starts[topic][partition] = kgo.EpochOffset{Epoch: -1, Offset: at}
			}
		}
	}
	if len(starts) > 0 {
		m.commitStarts(ctx, starts)
	}
	return m.remaining.starting(ctx, offsets)
}

// commitStarts keeps another member, or the next run, from starting at a later end.
func (m *member) commitStarts(ctx context.Context, starts map[string]map[int32]kgo.EpochOffset) {
	m.client.Load().CommitOffsetsSync(ctx, starts, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
		for i := 0; err == nil && i < len(response.Topics); i++ {
			for _, p := range response.Topics[i].Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
		if err != nil && ctx.Err() == nil { // the next join tries again
			warn(m.warnings, fmt.Sprint("cannot commit the offsets at which the group starts: ", err))
		}
	})
}

func (m *member) revoked(ctx context.Context, cl *kgo.Client, partitions map[string][]int32) {
	err := cl.CommitMarkedOffsets(ctx)
	if err != nil && !errors.Is(err, kerr.UnknownTopicID) && !errors.Is(err, kerr.UnknownTopicOrPartition) { // the group reads those records again
		warn(m.warnings, fmt.Sprint("cannot commit offsets of revoked partitions: ", err))
	}
	m.remaining.revoked(ctx, cl, partitions)
}
