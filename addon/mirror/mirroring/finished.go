package mirroring

// The records that a share group has finished after its start offset, as behind a delayed job. Only the share
// coordinator's requests have them, which need CLUSTER_ACTION. Without that, those records are delivered again.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/share/persister"
)

// The states of a finished record, as on the wire.
const acknowledged, archived = 2, 4

// sendShareState sends a request to the coordinator of a share partition in either cluster.
func sendShareState(ctx context.Context, cluster *kgo.Client, r sharestate.Request) (sharestate.State, error) {
	key := sharestate.CoordinatorKey(r.Key)
	found, answered := kadm.NewClient(cluster).FindShareCoordinators(ctx, key)[key]
	if found.Err != nil || !answered {
		return sharestate.State{}, cmp.Or(found.Err, errUnanswered)
	}
	return persister.Send(ctx, cluster.Broker(int(found.NodeID)), r)
}

// withFinished returns a share group's positions on the source with the finished records, as far as it can read
// them, and the first error.
func (p *pass) withFinished(ctx context.Context, g plan.Group, positions plan.Positions) (plan.Positions, error) {
	const parallel = 16
	result := maps.Clone(positions)
	var mu sync.Mutex
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(parallel)
	for at, position := range positions {
		key := sharestate.Key{Group: g.Name, Topic: p.view.topics[at.Topic].TopicID, Partition: at.Partition}
		reads.Go(func() error {
			summary, err := sendShareState(ctx, p.source, sharestate.Request{Op: sharestate.Summarize, Key: key})
			if err != nil || summary.Completed <= 0 {
				return err
			}
			// With any other epoch than the stored one, the read would fence the source's leader.
			state, err := sendShareState(ctx, p.source, sharestate.Request{Op: sharestate.Read, Key: key, LeaderEpoch: summary.LeaderEpoch})
			if err != nil {
				return err
			}
			var finished []status.Range
			for _, b := range state.Batches {
				if b.State == acknowledged || b.State == archived {
					finished = append(finished, status.Range{From: b.First, To: b.Last + 1})
				}
			}
			mu.Lock()
			defer mu.Unlock()
			result[at] = plan.Position{Offset: max(position.Offset, state.StartOffset), Finished: plan.NewRanges(finished)}
			return nil
		})
	}
	err := reads.Wait()
	return result, err
}

// addFinished completes the positions of the share groups. A failure costs only repeated deliveries, which the
// audit reports. After a denial it waits for the slow steps, to spare the source's audit log.
func (p *pass) addFinished(ctx context.Context, positions map[plan.Group]plan.Positions) {
	for g, found := range positions {
		if !g.Share || p.memory.stateDenied {
			continue
		}
		var err error
		positions[g], err = p.withFinished(ctx, g, found)
		p.memory.stateDenied = isDenial(err)
	}
}

// writeFinished follows a write of the start offsets, which has emptied the state.
func (p *pass) writeFinished(ctx context.Context, g plan.Group, written plan.Positions) error {
	for at, position := range written {
		t, exists := p.o.Image().Topic(at.Topic)
		if position.Finished == "" || !exists || int(at.Partition) >= len(t.Partitions) {
			continue
		}
		key := sharestate.Key{Group: g.Name, Topic: t.ID, Partition: at.Partition}
		summary, err := sendShareState(ctx, p.local, sharestate.Request{Op: sharestate.Summarize, Key: key})
		if err != nil {
			return err
		}
		state := sharestate.State{StateEpoch: summary.StateEpoch, LeaderEpoch: int32(t.Partitions[at.Partition].LeaderEpoch), StartOffset: position.Offset}
		for _, r := range position.Finished.List() {
			state.Batches = append(state.Batches, sharestate.Batch{First: r.From, Last: r.To - 1, State: acknowledged, Deliveries: 1})
			state.Completed += int32(r.To - r.From)
		}
		if _, err := sendShareState(ctx, p.local, sharestate.Request{Op: sharestate.Write, Key: key, State: state}); err != nil {
			return fmt.Errorf("its finished records of %s: %w", at, err)
		}
	}
	return nil
}
