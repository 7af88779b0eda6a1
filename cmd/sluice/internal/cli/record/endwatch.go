package record

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/client/logread"
	"sluice/protocol/record"
)

const (
	probeInterval = time.Second // without progress, before the leaders are probed
	probeBytes    = 1 << 20
)

var errOpenTransaction = errors.New("a transaction there is still open: see `sluice transaction list --open`, or give --read-committed to stop before it")

// endWatch decides what silence means for --until-end. Either the offsets before the end hold no
// records (compacted, deleted or aborted), or the broker has stalled. The consumer API shows no
// difference, so endWatch sends its own Fetch: only a leader's response completes a partition.
type endWatch struct {
	client    *connect.Client
	remaining *remaining
	topics    []string
	group     string
	committed bool

	progressAt time.Time // when --timeout last restarted
	probedAt   time.Time // the last progress or probe, whichever is later
}

// progressed restarts the timeout.
func (w *endWatch) progressed() {
	w.progressAt = time.Now()
	w.probedAt = time.Now()
}

// idle is called after a poll without progress. It returns an error once --timeout has passed.
func (w *endWatch) idle(ctx context.Context) error {
	if time.Since(w.probedAt) < probeInterval {
		return nil
	}
	err := w.probe(ctx)
	w.probedAt = time.Now()
	if w.remaining.done() || ctx.Err() != nil || time.Since(w.progressAt) < w.client.Timeout() {
		return nil //nolint:nilerr // a failed probe is retried, and the caller reports cancellation
	}
	reason := fmt.Errorf("no progress for %v (--timeout)", w.client.Timeout())
	if err != nil {
		reason = fmt.Errorf("%w: %w", reason, adviseOnDamage(w.client.Explain(err)))
	}
	return exit.With(exit.Unreachable, w.remaining.incomplete(reason))
}

// probe skips empty offset ranges, and stops at the first partition that still has records.
func (w *endWatch) probe(ctx context.Context) error {
	ctx, cancel := w.client.Bound(ctx)
	defer cancel()
	topics, err := w.client.Admin.ListTopics(ctx, w.topics...)
	if err != nil {
		return err
	}
	if w.remaining.joining() {
		return w.probeGroup(ctx)
	}
	for _, u := range w.remaining.unread() {
		for u.next < u.end {
			next, err := w.nextRecord(ctx, topics[u.Topic], u)
			if err != nil || next <= u.next {
				return err
			}
			u.next = min(next, u.end)
			w.remaining.skip(u.Name, u.next)
			w.progressed()
		}
	}
	return nil
}

// probeGroup counts a rebalance as progress: it may wait for crashed members, and the coordinator
// limits that wait. Nothing limits the other reasons for which a member cannot start.
func (w *endWatch) probeGroup(ctx context.Context) error {
	if w.remaining.awaitsOffsets() {
		return errors.New("the group's committed offsets are unavailable, or pending in a transaction: see `sluice transaction list --open`")
	}
	if err := w.client.Admin.FindGroupCoordinators(ctx, w.group).Error(); err != nil {
		return err
	}
	described, err := w.client.Admin.DescribeGroups(ctx, w.group)
	if described[w.group].State == "PreparingRebalance" {
		w.progressed()
	}
	return err
}

// nextRecord returns an offset such that the partition has no record from u.next up to it.
func (w *endWatch) nextRecord(ctx context.Context, topic kadm.TopicDetail, u unreadRange) (int64, error) {
	f := logread.Fetch{Topic: u.Topic, TopicID: topic.ID, Partition: u.Partition, Offset: u.next, MaxBytes: probeBytes, Committed: w.committed, Markers: true}
	p, err := w.fetch(ctx, topic, f)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		ranges, err := w.client.Ranges(ctx, w.committed, u.Topic)
		start := ranges[u.Topic][u.Partition].Start // 0 after an error
		w.remaining.deletedBefore(u.Name, start)
		return start, err
	}
	if err != nil {
		return 0, err
	}
	readable := p.HighWatermark
	if w.committed {
		readable = p.LastStableOffset
	}
	if readable <= u.next && u.next < p.HighWatermark {
		return 0, errOpenTransaction
	}
	if len(p.RecordBatches) == 0 { // a leader returns the first batch, however large, if it has one at hand
		return readable, f.CheckEmpty(ctx, w.client.Broker(int(topic.Partitions[u.Partition].Leader)))
	}
	fetched, next := kgo.ProcessFetchPartition(f.Options(), p, kgo.DefaultDecompressor(), nil)
	if len(fetched.Records) > 0 {
		return fetched.Records[0].Offset, nil
	}
	return next, fetched.Err
}

func (w *endWatch) fetch(ctx context.Context, topic kadm.TopicDetail, f logread.Fetch) (*kmsg.FetchResponseTopicPartition, error) {
	detail, ok := topic.Partitions[f.Partition]
	if !ok || detail.Leader < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	f.LeaderEpoch = new(record.LeaderEpoch(detail.LeaderEpoch))
	return f.Read(ctx, w.client.Broker(int(detail.Leader)))
}
