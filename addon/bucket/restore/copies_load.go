package restore

// The restore of a partition from its copy (package logcopy).
//
// The partition has no leader meanwhile, and each replica that needs the copy takes the batches as if it
// fetched them. Every call names the leader epoch, so an election stops the load. A load always begins with an
// empty log: what a replica has may come from another copy, and have keys that this one has dropped.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/logcopy"
	"sluice/addon/bucket/restore/logplan"
	"sluice/internal/clock"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/replication/replica"
)

// fullDiskBackoff spaces the attempts to append a part, each of which sends all of it.
const fullDiskBackoff = 5 * time.Second

// The steps of a load on one replica.
const (
	checkStep  = "check"  // returns errHasCopy, errHasRecords, or nil if the log needs the copy
	emptyStep  = "empty"  // empties a log that needs the copy
	appendStep = "append" // appends the call's batches
)

// errHasCopy is the response of a replica whose log has the copy's history up to its end.
var errHasCopy = kerr.DuplicateSequenceNumber

var errElected = refusal{errors.New("a leader was elected before all its records were back")}

// copyCall is a step of a load.
type copyCall struct {
	Step        string             `json:"step"`
	Topic       uuid.UUID          `json:"topic"`
	Partition   int32              `json:"partition"`
	LeaderEpoch record.LeaderEpoch `json:"leaderEpoch"`
	// These describe the whole copy.
	StartOffset int64              `json:"startOffset"`
	EndOffset   int64              `json:"endOffset"`
	LastEpoch   record.LeaderEpoch `json:"lastEpoch"`
	// From is where the log ends before the batches, and To where it ends after them.
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

func (c *copyCall) serve(replicas *replica.Set, batches []byte, nowMs int64) error {
	if replicas == nil {
		return kerr.BrokerNotAvailable
	}
	r, err := replicas.GetByID(c.Topic, c.Partition)
	if err != nil {
		return err
	}
	_, leaderEpoch := r.Leader()
	if err := partition.CheckEpoch(c.LeaderEpoch, leaderEpoch); err != nil {
		return err
	}
	switch c.Step {
	case checkStep:
		return c.check(r)
	case emptyStep:
		return c.empty(r, nowMs)
	case appendStep:
		return c.append(r, batches, nowMs)
	}
	return kerr.InvalidRequest
}

func (c *copyCall) check(r *replica.Replica) error {
	at, copied := r.Position(), r.LocalEpochEnd(c.LastEpoch)
	switch {
	case copied.LeaderEpoch == c.LastEpoch && copied.EndOffset >= c.EndOffset:
		return errHasCopy
	case at.LogEndOffset >= c.EndOffset, copied.EndOffset >= 0 && max(copied.EndOffset, at.LogStartOffset) < at.LogEndOffset:
		return errHasRecords // of another history, or of a later epoch
	}
	return nil
}

// empty reopens a log that a full disk has stopped. It then truncates, because that keeps committed records aside.
func (c *copyCall) empty(r *replica.Replica, nowMs int64) error {
	if err := r.Ready(nowMs); err != nil {
		return err
	}
	err := c.check(r)
	if at := r.Position(); err == nil && at.LogStartOffset < at.LogEndOffset {
		_, err = r.Truncate(c.LeaderEpoch, at.LogStartOffset)
	}
	if err == nil {
		_, err = r.StartAt(c.LeaderEpoch, c.StartOffset)
	}
	return err
}

// append skips the batches that the log has, as after a full disk, and those below its start. Nothing is
// committed before the last part, so neither retention nor compaction runs during the load.
func (c *copyCall) append(r *replica.Replica, batches []byte, nowMs int64) error {
	end := r.Position().LogEndOffset
	if end < c.From && c.From > c.StartOffset { // the first batch may begin below the log's start
		return kerr.InvalidRequest
	}
	for len(batches) > 0 {
		b, rest, err := record.Split(batches)
		if err != nil {
			return kerr.InvalidRequest
		}
		if b.NextOffset() > end {
			break
		}
		batches = rest
	}
	f := partition.Fetched{LeaderEpoch: c.LeaderEpoch, FetchOffset: end, Batches: batches}
	if c.To == c.EndOffset {
		f.HighWatermark, f.LogStartOffset = c.EndOffset, c.StartOffset
		// A copy lacks markers, and perhaps tombstones. A replica that returns later must not continue from it.
		f.EndsBackup = true
	}
	at, err := r.AppendFetched(f, nowMs)
	if err == nil && at.LogEndOffset != c.To {
		return kerr.InvalidRequest
	}
	return err
}

// A load gives a partition's copy to the replicas that need it.
type load struct {
	*run
	head        *backup.Head
	leaderEpoch record.LeaderEpoch // in which the partition has no leader
	targets     []metadata.BrokerID
}

// prepareLoad asks every target before any is emptied. It returns errPending if none needs the copy.
func (r *run) prepareLoad(ctx context.Context, v *view, step logplan.Step) (*load, error) {
	l := &load{run: r, head: v.head, leaderEpoch: v.LeaderEpoch}
	for _, target := range step.Targets {
		switch err := l.send(ctx, target.ID, copyCall{Step: checkStep}, nil); {
		case err == nil:
			l.targets = append(l.targets, target.ID)
		case errors.Is(err, errHasRecords):
			return nil, cmp.Or(r.bringOnline(ctx, l.head), error(errWritten))
		case !errors.Is(err, errHasCopy):
			return nil, err
		}
	}
	if len(l.targets) == 0 {
		return nil, cmp.Or(r.bringOnline(ctx, l.head), errPending)
	}
	return l, nil
}

func (l *load) registration() (*metadata.Partition, error) {
	t, exists := l.Image().TopicByID(l.head.Topic.ID)
	if !exists || int(l.head.Index) >= len(t.Partitions) {
		return nil, refusal{errors.New("it does not exist")}
	}
	return &t.Partitions[l.head.Index], nil
}

// transfer gives the copy to the targets. An empty batch takes the place of a damaged part.
func (l *load) transfer(ctx context.Context, lose func(backup.Loss)) error {
	if err := l.toTargets(ctx, copyCall{Step: emptyStep}, nil); err != nil {
		return err
	}
	store, from := l.Tiered.Store(), l.head.StartOffset
	for _, part := range l.head.Copy.Parts {
		var batches []byte
		err := retryStep(ctx, func(ctx context.Context) (err error) {
			batches, err = part.Read(ctx, store)
			if errors.Is(err, logcopy.ErrDamaged) {
				lose(l.head.PartLoss(store, from, part))
				batches = part.Placeholder(from)
				return nil
			}
			return err
		})
		if err == nil {
			err = l.toTargets(ctx, copyCall{Step: appendStep, From: from, To: part.EndOffset}, batches)
		}
		if err != nil {
			return err
		}
		from = part.EndOffset
	}
	return nil
}

func (l *load) toTargets(ctx context.Context, c copyCall, batches []byte) error {
	var all errgroup.Group
	for _, id := range l.targets {
		all.Go(func() error {
			return retryStep(ctx, func(ctx context.Context) error {
				p, err := l.registration()
				if err == nil && p.LeaderEpoch != l.leaderEpoch {
					return errElected
				}
				if err != nil {
					return err
				}
				err = l.send(ctx, id, c, batches)
				if errors.Is(err, kerr.KafkaStorageError) {
					_ = clock.Sleep(ctx, clock.System(), fullDiskBackoff) // retryStep sees the cancellation
				}
				return err
			})
		})
	}
	return all.Wait()
}

func (l *load) send(ctx context.Context, id metadata.BrokerID, c copyCall, batches []byte) error {
	h := l.head
	c.Topic, c.Partition, c.LeaderEpoch = h.Topic.ID, h.Index, l.leaderEpoch
	c.StartOffset, c.EndOffset, c.LastEpoch = h.StartOffset, h.EndOffset, h.Copy.LeaderEpoch()
	if err := l.toBroker(ctx, id, call{Copy: &c, batches: batches}); err != nil {
		return fmt.Errorf("broker %d: %w", id, err)
	}
	return nil
}
