package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"sluice/broker/internal/wire/codec"
	"sluice/internal/bucket/backup"
	"sluice/internal/queue/queuewire"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

// epochMargin is added to a topic's last known leader epoch. The old cluster may have had further
// elections, and a client that saw them would ignore the metadata of a lower epoch.
const epochMargin = 1000

// The timestamps of ListOffsets.
const latest, earliest, earliestLocal = -1, -2, -4

// deferredKeys are the topic configs that wait for the groups.
var deferredKeys = []string{queuewire.DeleteOnAck, queuewire.KeepFinishedMs}

var errWritten = refusal{errors.New("it has been written to since its records were lost, so its offsets mean other records now")}

// topics reports a topic that fails, and goes on with the others. Only the complete ones stay in the survey.
func (r *run) topics(ctx context.Context) error {
	var complete []*backup.Recoverable
	for i, t := range r.survey.Topics {
		r.progress(fmt.Sprintf("restoring topic %s (%d of %d)", t.Name, i+1, len(r.survey.Topics)))
		switch err := r.topic(ctx, t); {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			r.fail("topic %s: %v", t.Name, err)
		default:
			complete = append(complete, t)
		}
	}
	r.survey.Topics = complete
	return nil
}

func (r *run) topic(ctx context.Context, t *backup.Recoverable) error {
	partitions := slices.Sorted(maps.Keys(t.Heads))
	create := topicCall{Topic: t.Topic, Offline: partitions}
	create.LeaderEpoch += epochMargin
	create.StartOffsets, create.UploadedEnds, create.Copies = nil, nil, nil
	create.Configs = maps.Clone(t.Configs)
	maps.DeleteFunc(create.Configs, func(key, _ string) bool { return slices.Contains(deferredKeys, key) })
	err := retryStep(ctx, func(ctx context.Context) error {
		if _, exists := r.Image().TopicByID(t.ID); exists {
			return nil
		}
		return cmp.Or(r.toController(ctx, call{Topic: &create}), errors.New("this broker's metadata does not have the topic yet"))
	})
	if err != nil {
		return err
	}
	var all errgroup.Group
	all.SetLimit(backup.Parallel)
	all.Go(func() error { return r.copies(ctx, t) })
	for _, index := range partitions {
		if t.Heads[index].Copy != nil {
			continue
		}
		all.Go(func() error {
			if err := retryStep(ctx, func(ctx context.Context) error { return r.partition(ctx, t.Heads[index]) }); err != nil {
				return fmt.Errorf("partition %d: %w", index, err)
			}
			return nil
		})
	}
	return all.Wait()
}

// errPending makes retry look at a partition again after a step.
var errPending = errors.New("the partition has not come online with its records")

// partition takes the next step that the partition's state calls for. A log changes only while the
// partition has no leader, so no producer can write in between, and every replica of the ISR changes alike.
func (r *run) partition(ctx context.Context, h *backup.Head) error {
	t, exists := r.Image().TopicByID(h.Topic.ID)
	if !exists || int(h.Index) >= len(t.Partitions) {
		return refusal{errors.New("it does not exist")}
	}
	p := &t.Partitions[h.Index]
	if p.Leader == metadata.NoBroker {
		return cmp.Or(r.restoreLogs(ctx, h, p), errPending)
	}
	end, err := r.listOffset(ctx, h, p, latest)
	switch {
	case err != nil:
		return err
	case end >= h.EndOffset && len(h.Segments) == 0: // there is no history to compare
		return nil
	case end >= h.EndOffset:
		if err := r.compareEnd(ctx, h, p, end); err != nil {
			return err
		}
		return r.Tiered.Adopt(ctx, h.Segments) // the catalog may have lost them
	}
	localStart, err := r.listOffset(ctx, h, p, earliestLocal)
	switch {
	case err != nil:
		return err
	case localStart < end:
		return errWritten
	}
	return cmp.Or(r.setOnline(ctx, h, false), errPending)
}

func (r *run) setOnline(ctx context.Context, h *backup.Head, online bool) error {
	return r.toController(ctx, call{Leader: &leaderCall{h.Topic.ID, h.Index, online}})
}

// restoreLogs leaves the partition offline after a failure, unless it has records of its own.
func (r *run) restoreLogs(ctx context.Context, h *backup.Head, p *metadata.Partition) error {
	if len(p.ISR) == 0 {
		return refusal{errors.New("it is offline, and no replica is in sync: elect a leader first")}
	}
	if err := r.Tiered.Adopt(ctx, h.Segments); err != nil {
		return err
	}
	if r.Tiered.Deleting(h.Segments) {
		return refusal{errors.New("its segments are being deleted: restore again, to get those that remain")}
	}
	for _, id := range p.ISR {
		err := r.toBroker(ctx, id, call{Log: &logCall{h.Topic.ID, h.Index, p.LeaderEpoch, h.Head}})
		if errors.Is(err, errHasRecords) { // the next look at the leader says whose they are
			break
		}
		if err != nil {
			return fmt.Errorf("broker %d: %w", id, err)
		}
	}
	return r.setOnline(ctx, h, true)
}

// compareEnd checks that a log which reaches the end of the remote part has that part's history, and aborts
// the transactions that are open there.
func (r *run) compareEnd(ctx context.Context, h *backup.Head, p *metadata.Partition, end int64) error {
	last := int32(h.Epochs[len(h.Epochs)-1].Epoch)
	response, err := r.Brokers.Request(ctx, p.Leader, &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: h.Topic.Name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: h.Index, CurrentLeaderEpoch: int32(p.LeaderEpoch), LeaderEpoch: last}},
	}}})
	if err := cmp.Or(err, firstError(response)); err != nil {
		return err
	}
	for _, t := range response.(*kmsg.OffsetForLeaderEpochResponse).Topics {
		for _, epoch := range t.Partitions {
			switch {
			case epoch.EndOffset < h.EndOffset:
				return errWritten
			case epoch.EndOffset > h.EndOffset || int32(p.LeaderEpoch) == last || end > h.EndOffset: // it never lost its log, or has moved on
				return nil
			}
		}
	}
	return r.abortOpen(ctx, h, p)
}

func (r *run) abortOpen(ctx context.Context, h *backup.Head, p *metadata.Partition) error {
	if len(h.Open) == 0 {
		return nil
	}
	request := kmsg.NewPtrWriteTxnMarkersRequest()
	request.Version = 1
	for _, open := range h.Open {
		request.Markers = append(request.Markers, kmsg.WriteTxnMarkersRequestMarker{
			ProducerID: int64(open.ProducerID), ProducerEpoch: int16(open.ProducerEpoch), CoordinatorEpoch: max(open.CoordinatorEpoch, 0),
			Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: h.Topic.Name, Partitions: []int32{h.Index}}},
		})
	}
	response, err := r.Brokers.Request(ctx, p.Leader, request)
	return cmp.Or(err, firstError(response))
}

func (r *run) listOffset(ctx context.Context, h *backup.Head, p *metadata.Partition, timestamp int64) (int64, error) {
	response, err := r.Brokers.Request(ctx, p.Leader, &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: h.Topic.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: h.Index, CurrentLeaderEpoch: int32(p.LeaderEpoch), Timestamp: timestamp}},
	}}})
	if err := cmp.Or(err, firstError(response)); err != nil {
		return 0, err
	}
	for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
		for _, listed := range t.Partitions {
			return listed.Offset, nil
		}
	}
	return 0, errors.New("the ListOffsets response lacks the partition")
}

// firstError returns the first error code in a response, which may be nil.
func firstError(response kmsg.Response) (err error) {
	if response != nil {
		codec.EachCode(response, func(code int16) { err = cmp.Or(err, kerr.ErrorForCode(code)) })
	}
	return err
}

func (r *run) deferredConfigs(ctx context.Context) error {
	var records []logrecord.ClusterRecord
	for _, t := range r.survey.Topics {
		for _, key := range deferredKeys {
			if value, set := t.Configs[key]; set && len(r.report.Failures) == 0 {
				records = append(records, &logrecord.ConfigRecord{ResourceType: int8(metadata.TopicResource), ResourceName: t.Name, Name: key, Value: &value})
			}
		}
	}
	return r.addRecords(ctx, records)
}
