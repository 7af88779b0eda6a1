package restore

// The restore of one partition: this file carries out the steps of package logplan.

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/restore/logplan"
	"sluice/addon/bucket/restore/plan"
	"sluice/protocol/codec"
)

// maxLoads is how often a restore begins to load a copy that elections keep interrupting.
const maxLoads = 3

var (
	// errPending makes retryStep look again after a step.
	errPending = errors.New("the partition has not come online with its records")
	errWritten = refusal{errors.New("it has been written to since its records were lost, so its offsets mean other records now")}
)

// partition takes steps until the partition leads with the store's records. lose reports a damaged part.
func (r *run) partition(ctx context.Context, h *backup.Head, lose func(backup.Loss)) error {
	for loads := 0; ; loads++ {
		var next *load // a load runs outside retryStep, because it may take longer than that allows
		err := retryStep(ctx, func(ctx context.Context) (err error) {
			next, err = r.step(ctx, h)
			return err
		})
		switch {
		case err != nil || next == nil:
			return err
		case loads == maxLoads:
			return errElected
		}
		if err := next.transfer(ctx, lose); err != nil && !errors.Is(err, errElected) {
			return err
		}
	}
}

// step takes the step that the partition's state calls for. It returns errPending if another must follow,
// and a load if that is the step.
func (r *run) step(ctx context.Context, h *backup.Head) (*load, error) {
	views := r.look(ctx, h)
	if len(views) == 0 {
		return nil, refusal{errors.New("it does not exist")}
	}
	v := views[0]
	if err := r.compareContent(ctx, v); err != nil {
		return nil, err
	}
	step, change := v.Next(), leaderCall{Topic: h.Topic.ID, Partition: h.Index}
	switch step.Action {
	case logplan.Wait:
		return nil, errPending
	case logplan.RefuseDiverged:
		return nil, errWritten
	case logplan.RefuseOffline:
		return nil, refusal{errors.New("it is offline, and no replica is in sync: start its brokers, or elect a leader first")}
	case logplan.RefuseAbsent:
		return nil, refusal{fmt.Errorf("the live replicas have the store's records, and it stays offline because %s may have later ones: "+
			"start what is down, or give those records up with --accept-loss", step.Absentees())}
	case logplan.RefuseLost:
		return nil, refusal{errors.New("its log directory is missing, and may have later records than the store: " +
			"mount that volume, or give those records up with --accept-loss")}
	case logplan.Recreate:
		return nil, cmp.Or(r.recreate(ctx, h, step.Targets), errPending)
	case logplan.Finish:
		return nil, r.finish(ctx, v, step)
	case logplan.Fill:
		if h.Copy != nil {
			return r.prepareLoad(ctx, v, step)
		}
		return nil, cmp.Or(r.fill(ctx, v, step), errPending)
	case logplan.TakeOffline:
	case logplan.RaiseEpoch:
		change.MinLeaderEpoch = v.Stored.LastEpoch + epochMargin
	case logplan.BringOnline:
		change.Online = true
	case logplan.Elect:
		change.Online = true
		change.Only = &step.Best.ID
	}
	return nil, cmp.Or(r.toController(ctx, call{Leader: &change}), errPending)
}

// fill lets the targets continue after the store's segments. The partition stays offline after a failure.
func (r *run) fill(ctx context.Context, v *view, step logplan.Step) error {
	h := v.head
	if err := r.Tiered.Adopt(ctx, h.Segments); err != nil {
		return err
	}
	if r.Tiered.Deleting(h.Segments) {
		return refusal{errors.New("its segments are being deleted: restore again, to get those that remain")}
	}
	head := h.Head
	head.StartOffset = step.StartOffset
	for _, target := range step.Targets {
		c := logCall{Topic: h.Topic.ID, Partition: h.Index, LeaderEpoch: v.LeaderEpoch, Head: head}
		c.Replaces = &replacedLog{EndOffset: target.Log.EndOffset, KeepAside: !v.Stored.Covers(target.Log)}
		if err := r.toBroker(ctx, target.ID, call{Log: &c}); err != nil {
			return fmt.Errorf("broker %d: %w", target.ID, err)
		}
	}
	return nil
}

func (r *run) recreate(ctx context.Context, h *backup.Head, targets []logplan.Replica) error {
	c := recreateCall{Topic: h.Topic.ID, Partition: h.Index}
	for _, target := range targets {
		c.Brokers = append(c.Brokers, target.ID)
	}
	return r.toController(ctx, call{Recreate: &c})
}

func (r *run) bringOnline(ctx context.Context, h *backup.Head) error {
	return r.toController(ctx, call{Leader: &leaderCall{Topic: h.Topic.ID, Partition: h.Index, Online: true}})
}

// finish completes a partition whose leader has the store's records.
func (r *run) finish(ctx context.Context, v *view, step logplan.Step) error {
	h := v.head
	// The leader may have appeared during the restore, which would succeed with its later records in place.
	if r.HasLaterRecords(h, step.Best.Log.EndOffset) {
		return refusal{fmt.Errorf("it %w", plan.LaterRecordsError(h.Topic.Name))}
	}
	if step.Abort {
		request := kmsg.NewPtrWriteTxnMarkersRequest()
		request.Version = 1
		for _, open := range h.Open {
			request.Markers = append(request.Markers, kmsg.WriteTxnMarkersRequestMarker{
				ProducerID: int64(open.ProducerID), ProducerEpoch: int16(open.ProducerEpoch), CoordinatorEpoch: max(open.CoordinatorEpoch, 0),
				Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: h.Topic.Name, Partitions: []int32{h.Index}}},
			})
		}
		response, err := r.Brokers.Request(ctx, v.Leader, request)
		if err := cmp.Or(err, firstError(response)); err != nil {
			return err
		}
	}
	return r.Tiered.Adopt(ctx, h.AllSegments()) // the catalog may have lost them
}

// firstError returns the first error code in a response, which may be nil.
func firstError(response kmsg.Response) (err error) {
	if response != nil {
		codec.EachCode(response, func(code int16) { err = cmp.Or(err, kerr.ErrorForCode(code)) })
	}
	return err
}
