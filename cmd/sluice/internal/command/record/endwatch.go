package record

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/protocol/logread"
	"sluice/protocol/record"
)

const (
	probeInterval = time.Second // without progress, before the leaders are probed
	probeBytes    = 1 << 20
)

var errOpenTransaction = errors.New("a transaction there is still open: see `sluice transaction list --open`, or give --read-committed to stop before it, or --read-uncommitted to read on")

// endWatch decides what silence means for --until-end. Either the offsets before the end hold no
// records (compacted, deleted or aborted), or the broker has stalled. The consumer API shows no
// difference, so endWatch sends its own Fetch: only a leader's response completes a partition.
type endWatch struct {
	client    *connect.Client
	remaining *remaining
	topics    []string
	group     string
	committed bool

	progressAt time.Time     // when --timeout last restarted
	probedAt   time.Time     // the last progress or probe, whichever is later
	transit    time.Duration // the client's TransitTime at progressAt
}

// progressed restarts the timeout.
func (w *endWatch) progressed() {
	w.progressAt = time.Now()
	w.probedAt = time.Now()
	w.transit = w.client.TransitTime()
}

// silence returns the time since the last progress, without that in which a response was arriving.
func (w *endWatch) silence() time.Duration {
	return time.Since(w.progressAt) - (w.client.TransitTime() - w.transit)
}

// idle is called after a poll without progress. It returns an error once --timeout has passed.
func (w *endWatch) idle(ctx context.Context) error {
	if time.Since(w.probedAt) < probeInterval {
		return nil
	}
	err := w.probe(ctx)
	w.probedAt = time.Now()
	if w.remaining.done() || ctx.Err() != nil || w.silence() < w.client.Timeout() {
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
	detail, ok := topic.Partitions[u.Partition]
	if !ok || detail.Leader < 0 {
		return 0, kerr.LeaderNotAvailable
	}
	chunk, err := client.ReadNext(ctx, w.client.Broker(int(detail.Leader)), logread.Fetch{
		Topic: u.Topic, TopicID: topic.ID, Partition: u.Partition, Offset: u.next, LeaderEpoch: new(record.LeaderEpoch(detail.LeaderEpoch)),
		MaxBytes: probeBytes, Committed: w.committed, Markers: true,
	})
	switch {
	case err != nil:
		return 0, err
	case chunk.Outcome == client.Deleted:
		w.remaining.deletedBefore(u.Name, chunk.Next)
	case chunk.Outcome == client.OpenTransaction:
		return 0, errOpenTransaction
	case chunk.Outcome == client.End:
		return chunk.EndOffset, nil
	case len(chunk.Records) > 0:
		return chunk.Records[0].Offset, nil
	}
	return chunk.Next, nil
}
