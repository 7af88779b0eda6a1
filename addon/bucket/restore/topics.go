package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/logcopy"
	"sluice/replication/metadata"
)

// epochMargin is added to a topic's last known leader epoch. The old cluster may have had further
// elections, and a client that saw them would ignore the metadata of a lower epoch.
const epochMargin = 1000

// parallelPartitions exceeds backup.Parallel, because a partition mostly waits for the controller and the
// catalog, which commit concurrent changes together.
const parallelPartitions = 64

// topicSlots is what the topics share that are restored at the same time.
type topicSlots struct {
	// tiered and copied limit the partitions in progress. Each load of a copy holds a part in memory.
	tiered, copied *semaphore.Weighted
	lose           func(backup.Loss) // reports a damaged part
}

// topics reports a topic that fails, and goes on with the others. Only the complete ones stay in the survey.
func (r *run) topics(ctx context.Context) error {
	var mu sync.Mutex // guards the report
	slots := topicSlots{tiered: semaphore.NewWeighted(parallelPartitions), copied: semaphore.NewWeighted(logcopy.Parallel)}
	slots.lose = func(loss backup.Loss) {
		mu.Lock()
		defer mu.Unlock()
		r.Report.Add(loss)
	}
	queues := r.shareOffsets()
	failures := make([]error, len(r.Store.Topics))
	var all errgroup.Group
	all.SetLimit(backup.Parallel)
	for i, t := range r.Store.Topics {
		if ctx.Err() != nil {
			break
		}
		r.progress(fmt.Sprintf("restoring topic %s (%d of %d)", t.Name, i+1, len(r.Store.Topics)))
		all.Go(func() error {
			failures[i] = r.topic(ctx, t, queues[t.Name], slots)
			return nil
		})
	}
	if err := cmp.Or(all.Wait(), ctx.Err()); err != nil {
		return err
	}
	var complete []*backup.Recoverable
	for i, t := range r.Store.Topics {
		if failures[i] != nil {
			r.Report.Fail("topic %s: %v", t.Name, r.withRemedy(ctx, t.Name, failures[i]))
		} else {
			complete = append(complete, t)
		}
	}
	r.Store.Topics = complete
	return nil
}

func (r *run) topic(ctx context.Context, t *backup.Recoverable, queues map[string][]backup.Offset, slots topicSlots) error {
	if _, exists := r.Image().TopicByID(t.ID); exists {
		if err := r.checkNotOverwritten(ctx, t); err != nil {
			return err
		}
	}
	if err := r.createTopic(ctx, t); err != nil {
		return err
	}
	for name, offsets := range queues {
		r.startQueue(ctx, name, t, offsets)
	}
	free := slots.tiered
	if len(t.Copies) > 0 {
		free = slots.copied
	}
	var all errgroup.Group
	for _, index := range slices.Sorted(maps.Keys(t.Heads)) {
		h := t.Heads[index]
		if r.Intact[h] {
			continue
		}
		if err := free.Acquire(ctx, 1); err != nil {
			return cmp.Or(all.Wait(), err)
		}
		all.Go(func() error {
			defer free.Release(1)
			if err := r.partition(ctx, h, slots.lose); err != nil {
				return fmt.Errorf("partition %d: %w", h.Index, err)
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	return r.undelete(ctx, t)
}

// createTopic returns once this broker's metadata has the topic. A large one takes several calls.
func (r *run) createTopic(ctx context.Context, t *backup.Recoverable) error {
	create := topicCall{Topic: t.Topic, Offline: slices.Sorted(maps.Keys(t.Heads))}
	create.LeaderEpoch += epochMargin
	create.StartOffsets, create.UploadedEnds, create.Copies = nil, nil, nil
	create.Configs = maps.Clone(t.Configs)
	maps.DeleteFunc(create.Configs, func(key, _ string) bool { return slices.Contains(deferredKeys, key) })
	present := func() int32 {
		if existing, exists := r.Image().TopicByID(t.ID); exists {
			return int32(len(existing.Partitions))
		}
		return 0
	}
	needed := int32(1) // as in metadata.RestoreTopic, a smaller topic that exists stays as it is
	if t.Partitions > metadata.PartitionsPerStep {
		needed = t.Partitions
	}
	for before := present(); before < needed; before = present() {
		err := retryStep(ctx, func(ctx context.Context) error {
			if present() > before {
				return nil
			}
			return cmp.Or(r.toController(ctx, call{Topic: &create}), errors.New("this broker's metadata does not have the topic yet"))
		})
		if err != nil {
			return err
		}
	}
	return nil
}
