package mirroring

// How a mirror takes over a topic that exists here: an empty one, the former source of its original, or
// its own stopped copy. A diverged copy takes the same steps (diverged.go).
//
//  1. adopt plans what to discard, gets the operator's consent, stores the plan and marks the topic as
//     rewinding. That makes it read-only.
//  2. confirm asks every replica whether the plan still holds. If a log has grown, it removes the mark,
//     and step 1 repeats.
//  3. rewindPartition takes each partition offline and has every replica discard. Without a leader, none
//     can fetch the records again from another.
//  4. endRewind retires the remote segments of those records, lowers the groups that had read them, and
//     marks the topic as copying, with the cuts for a restore. The leaders then compare their last batch with
//     the source's, like any others.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"sluice/addon/mirror/cursor"
	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/client/offsets"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

const finishedHere = "workers here have finished jobs, which the queue has deleted (--delete-on-ack)"

// origin is what the source knows about having copied a topic of this cluster.
type origin struct {
	atMs       int64
	partitions map[int32]status.Partition
}

func (p *pass) adopt(ctx context.Context, t *metadata.Topic, original *kmsg.MetadataResponseTopic) error {
	switch other := markOf(p.image, t).Mirror; {
	case other != "":
		return status.Claimed.Because("mirror %s copies the topic", other)
	case t.ID == original.TopicID:
		return status.Claimed.Because("the topic has the same ID on the source, which is this cluster or was restored from it")
	case len(t.Partitions) > len(original.Partitions):
		return status.Occupied.Because("the topic exists here with %d partitions, and the source's has %d", len(t.Partitions), len(original.Partitions))
	}
	from, err := p.originOf(ctx, t, original)
	if err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ranges, err := offsets.Select(bounded, p.local, offsets.Selection{t.Name: nil}, offsets.HighWatermark)
	if err != nil {
		return err
	}
	adoption, err := p.planAdoption(bounded, t, original, from, ranges[t.Name])
	if err != nil {
		return err
	}
	rewind, continues := &adoption.Rewind, adoption.Continues
	if continues {
		if err := p.checkJobs(bounded, t, ranges[t.Name]); err != nil {
			return err
		}
	}
	if err := p.checkCuts(bounded, t, rewind, replica.ErrNotMirrored); err != nil {
		return err
	}
	if err := adoption.CheckConsent(t.ID, p.definition.Accepted); err != nil {
		return err
	}
	before := p.entry(t).Configs
	if from.partitions != nil && !continues {
		before, err = p.inheritSettings(bounded, t.Name)
		if err != nil {
			return err
		}
	}
	err = p.store.updateTopic(ctx, t.ID, func(entry *storedTopic) error {
		if entry.Rewind != nil && entry.Rewind.Checked && !entry.Partitions[0].Sealed {
			return errors.New("this broker's metadata lacks the topic's mark")
		}
		if continues { // the stop points go only with the records, because the plan may be given up
			entry.Rewind = rewind
			return nil
		}
		*entry = storedTopic{Rewind: rewind, Configs: before, Partitions: map[int32]storedPartition{}}
		for index := range from.partitions {
			entry.Partitions[index] = storedPartition{Begun: true, CaughtUpMs: from.atMs}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return p.o.swapMark(ctx, markedTopic{Topic: t}, p.markFor(original, mirror.Rewinding))
}

// checkJobs refuses to continue a queue's copy from which a drill has deleted jobs that the source still has.
// Only the records after the copy's end would follow.
func (p *pass) checkJobs(ctx context.Context, t *metadata.Topic, logs map[int32]offsets.Range) error {
	if !p.deletesOnAck(t.Name) {
		return nil
	}
	originals, err := offsets.Select(ctx, p.source, offsets.Selection{t.Name: nil}, offsets.HighWatermark)
	if err != nil {
		return atSource(err)
	}
	for _, index := range slices.Sorted(maps.Keys(logs)) {
		deleted := status.Range{From: max(originals[t.Name][index].Start, p.entry(t).Partitions[index].Start), To: logs[index].Start}
		if deleted.From < deleted.To {
			return status.Occupied.Because("partition %d lacks offsets %s: %s", index, deleted, finishedHere)
		}
	}
	return nil
}

// originOf returns the source's last stopped copy of a topic, or none.
func (p *pass) originOf(ctx context.Context, t *metadata.Topic, original *kmsg.MetadataResponseTopic) (last origin, _ error) {
	if p.origins == nil {
		listed, err := mirrors.List(ctx, p.source)
		if err != nil && !isDenial(err) && !errors.Is(err, mirrors.ErrUnsupported) {
			return last, atSource(err)
		}
		p.origins = append([]mirrors.Mirror{}, listed...)
	}
	for _, m := range p.origins {
		i := slices.IndexFunc(m.Topics, func(c status.Topic) bool { return c.ID == original.TopicID && c.SourceID == t.ID })
		if i < 0 {
			continue
		}
		if !m.HasStopped(t.Name) {
			return last, status.Claimed.Because("the source's mirror %s copies this topic: stop that one first", m.Name)
		}
		if m.Registry != "" && p.definition.Source.Registry == nil {
			p.memory.originSchemas = m.Name
		}
		if atMs := cmp.Or(m.Topics[i].Switch, m.Switch).AtMs; atMs > last.atMs {
			last = origin{atMs, map[int32]status.Partition{}}
			for _, c := range m.Partitions {
				if c.Topic == t.Name {
					last.partitions[c.Index] = c
				}
			}
		}
	}
	return last, nil
}

func (p *pass) planAdoption(ctx context.Context, t *metadata.Topic, original *kmsg.MetadataResponseTopic, from origin, logs map[int32]offsets.Range) (plan.Adoption, error) {
	entry := p.entry(t)
	v := plan.AdoptionView{
		WasCopy: entry.Partitions[0].Sealed && entry.SourceID == original.TopicID, WasSource: from.partitions != nil,
		Logs: map[int32]plan.AdoptedLog{},
	}
	ends, err := p.commonEnds(ctx, t, original, from, logs)
	if err != nil {
		return plan.Adoption{}, err
	}
	for index, log := range logs {
		common := ends[index]
		stop := cmp.Or(entry.Partitions[index].Stop, &stopPoint{}) // a partition that was added here has none
		reader := &logReader{cluster: p.local, clock: p.o.Clock, at: topicpartition.Of(t.Name, index)}
		rest := reader.records(ctx, status.Range{From: common, To: log.End})
		v.Logs[index] = plan.AdoptedLog{End: log.End, CopiedEnd: stop.End, Markers: stop.Markers, CommonEnd: common, Rest: rest}
	}
	adoption, err := v.Plan()
	// The source has taken over the groups' progress here. Without this, that would pass for a drill, and
	// the groups would return to where they were before the failover.
	if v.WasSource && !adoption.Continues {
		p.forgetPositions(t.Name)
	}
	return adoption, err
}

// commonEnds returns plan.AdoptedLog.CommonEnd by partition. It works on several at a time, or a large
// topic with a distant source would never finish within the timeout.
func (p *pass) commonEnds(ctx context.Context, t *metadata.Topic, original *kmsg.MetadataResponseTopic, from origin, logs map[int32]offsets.Range) (map[int32]int64, error) {
	if from.partitions == nil {
		return nil, nil
	}
	local, err := describeSource(ctx, p.local, []string{t.Name})
	if err != nil {
		return nil, err
	}
	ends := map[int32]int64{}
	var mu sync.Mutex // guards ends
	var all errgroup.Group
	all.SetLimit(parallelRewinds)
	for index, log := range logs {
		all.Go(func() error {
			at, copied := topicpartition.Of(t.Name, index), from.partitions[index]
			end, err := commonEnd(ctx, p.local, t.Name, index, copied)
			if err != nil {
				return err
			}
			theirs := &logReader{cluster: p.source, clock: p.o.Clock, at: at, topic: original}
			ours := &logReader{cluster: p.local, clock: p.o.Clock, at: at, topic: local.topics[t.Name]}
			kept := status.Range{From: log.Start, To: min(end, log.End)}
			first, found, err := firstUnabortable(ctx, theirs, ours, copied, kept)
			if found {
				end = first
			}
			mu.Lock()
			defer mu.Unlock()
			ends[index] = end
			return err
		})
	}
	return ends, all.Wait()
}

// commonEnd returns the end of what a copy and its original in a cluster both have. As between a follower and
// its leader, that is where the last epoch that both know ends first.
func commonEnd(ctx context.Context, cluster *kgo.Client, topic string, index int32, copied status.Partition) (int64, error) {
	end := copied.End
	for _, e := range slices.Backward(copied.SourceEpochs) {
		if e.Offset >= end {
			continue
		}
		if e.Epoch < 0 { // the copy has no records there
			break
		}
		responses, err := kadm.NewClient(cluster).OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{topic: {index: e.Epoch}})
		ours := responses[topic][index]
		if err := cmp.Or(err, ours.Err); err != nil {
			return 0, err
		}
		if ours.LeaderEpoch == e.Epoch && ours.EndOffset >= 0 {
			return min(end, ours.EndOffset), nil
		}
		end = e.Offset
	}
	return end, nil
}

// checkCuts asks the replicas whether they could follow a plan. It passes over the expected error.
func (p *pass) checkCuts(ctx context.Context, t *metadata.Topic, rewind *plan.Rewind, expected error) error {
	for index := range t.Partitions {
		if err := p.cutAll(ctx, t, int32(index), rewind, true, expected); err != nil {
			return err
		}
	}
	return nil
}

// cutAll needs every replica of a partition that discards records, because one that kept them could be elected.
func (p *pass) cutAll(ctx context.Context, t *metadata.Topic, index int32, rewind *plan.Rewind, check bool, expected error) error {
	partition, discard := &t.Partitions[index], rewind.Discard[index]
	brokers := partition.Replicas
	if discard.From == discard.To {
		brokers = partition.ISR
	}
	for _, broker := range brokers {
		err := p.o.cut(ctx, broker, cutCall{t.ID, index, partition.LeaderEpoch, discard, check})
		switch {
		case errors.Is(err, replica.ErrRewritten) && p.deletesOnAck(t.Name):
			return status.Occupied.Because("partition %d cannot go back to offset %d: %s", index, discard.From, finishedHere)
		case errors.Is(err, replica.ErrRewritten):
			return status.Occupied.Because("partition %d cannot go back to offset %d: %v", index, discard.From, replica.ErrRewritten)
		case err != nil && !errors.Is(err, expected):
			return fmt.Errorf("partition %d on broker %d: %w", index, broker, err)
		}
	}
	return nil
}

// parallelRewinds is how many partitions take step 3 at a time. The controller commits their changes together,
// so the brokers also apply them together.
const parallelRewinds = 32

// rewinding is the outcome of step 3 for the partitions of a topic, in one pass.
type rewinding struct {
	mu      sync.Mutex
	pending bool  // a partition needs another pass
	err     error // the first failure
}

func (r *rewinding) add(done bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = r.pending || !done
	r.err = cmp.Or(r.err, err)
}

func (r *rewinding) failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err != nil
}

// rewindAll takes the next step for each topic that is marked as rewinding.
func (p *pass) rewindAll(ctx context.Context) {
	outcomes := p.rewindPartitions(ctx)
	for _, t := range p.topics {
		rewind, outcome := p.entry(t.Topic).Rewind, outcomes[t.Name]
		switch {
		case t.mark.Phase != mirror.Rewinding:
		case outcome == nil:
			p.began("topic "+t.Name, p.confirm(ctx, t, rewind))
		case outcome.pending:
			p.began("topic "+t.Name, outcome.err)
		default:
			p.began("topic "+t.Name, p.endRewind(ctx, t, rewind))
		}
	}
}

// rewindPartitions takes step 3 for the topics that have passed step 2, and returns their outcomes by name.
func (p *pass) rewindPartitions(ctx context.Context) map[string]*rewinding {
	outcomes := map[string]*rewinding{}
	var all errgroup.Group
	all.SetLimit(parallelRewinds)
	for _, t := range p.topics {
		rewind := p.entry(t.Topic).Rewind
		if t.mark.Phase != mirror.Rewinding || rewind == nil || !rewind.Checked {
			continue
		}
		outcome := &rewinding{}
		outcomes[t.Name] = outcome
		for index, partition := range t.Partitions {
			// The others would wait for the same failure, but one that is offline must get its leader back.
			if outcome.failed() && partition.Leader != metadata.NoBroker {
				continue
			}
			all.Go(func() error {
				outcome.add(p.rewindPartition(ctx, t.Topic, int32(index), rewind))
				return nil
			})
		}
	}
	_ = all.Wait() // the outcomes have the errors
	return outcomes
}

// endRewind is step 4.
func (p *pass) endRewind(ctx context.Context, t markedTopic, rewind *plan.Rewind) error {
	cuts := t.mark.Cuts.ByIndex()
	if lost := rewind.Losses(); rewind.Again {
		p.o.Log.Warn("mirror may lack tombstones or markers; it copies the records again", zap.String("mirror", p.name), zap.String("topic", t.Name), zap.Strings("records", lost))
	} else if len(lost) > 0 {
		if err := p.addCuts(ctx, t.Topic, rewind, cuts); err != nil {
			return err
		}
		if err := p.retireSegments(ctx, t.Topic, rewind); err != nil {
			return err
		}
		if err := p.lowerGroups(ctx, t.Name, rewind.Unsettled(cuts)); err != nil {
			return err
		}
		p.o.Log.Warn("mirror has discarded the records that its source lacks", zap.String("mirror", p.name), zap.String("topic", t.Name), zap.Strings("records", lost))
	}
	return p.resume(ctx, t, rewind, cuts)
}

// addCuts sets the cuts of the partitions that have discarded records.
func (p *pass) addCuts(ctx context.Context, t *metadata.Topic, rewind *plan.Rewind, cuts map[int32]mirror.Cut) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	logs, err := offsets.Select(ctx, p.local, offsets.Selection{t.Name: nil}, offsets.LastStableOffset)
	if err != nil {
		return err
	}
	for index, log := range logs[t.Name] {
		if discard := rewind.Discard[index]; discard.From < discard.To {
			cuts[index] = mirror.Cut{Offset: min(log.End, discard.From), LeaderEpoch: t.Partitions[index].LeaderEpoch}
		}
	}
	return nil
}

// retireSegments keeps a recovery from bringing the discarded records back once the mark is gone.
func (p *pass) retireSegments(ctx context.Context, t *metadata.Topic, rewind *plan.Rewind) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for index, discard := range rewind.Discard {
		if discard.From == discard.To {
			continue
		}
		if err := p.o.Retire(ctx, t, index, discard.From, discard.To); err != nil {
			return fmt.Errorf("retire the remote segments of partition %d: %w", index, err)
		}
	}
	return nil
}

// resume ends step 4. The configs precede the first record, as for a new topic.
func (p *pass) resume(ctx context.Context, t markedTopic, rewind *plan.Rewind, cuts map[int32]mirror.Cut) error {
	if p.source != nil && p.stored.switchOf(t.Name) == nil && p.scope.Goal != mirror.Force {
		described := p.sourceConfigs(ctx, kmsg.ConfigResourceTypeTopic, []string{t.Name})[t.Name]
		err := atSource(described.err)
		if err == nil {
			err = p.applyTopicConfigs(ctx, t, described.configs)
		}
		if err != nil && !hidesConfigs(described.err) {
			return err
		}
	}
	err := p.store.updateTopic(ctx, t.ID, func(entry *storedTopic) error {
		for index, s := range entry.Partitions {
			s.Stop, s.Sealed = nil, false
			if discard := rewind.Discard[index]; discard.From < discard.To {
				s.Diverged = "" // the leader finds a remaining divergence again
				s.CopiedSince = t.Partitions[index].LeaderEpoch
				s.Compared = logEnd{}
			}
			if s.Outdated && rewind.Discard[index].From == 0 {
				s.Progress = cursor.Progress{}
			}
			entry.Partitions[index] = s
		}
		return nil
	})
	if err != nil {
		return err
	}
	if p.definition.Spec.ACLs {
		p.memory.slowDue = 0 // the topic got no rights while it was this cluster's own
	}
	mark := t.mark.In(mirror.Copying)
	mark.Cuts = mirror.CutsOf(cuts)
	return p.o.swapMark(ctx, t, mark)
}

// confirm is step 2. A mirror that is stopping discards nothing.
func (p *pass) confirm(ctx context.Context, t markedTopic, rewind *plan.Rewind) error {
	if !rewind.MayBegin(t.Name, p.definition.Goal, p.scope, p.stored.switchOf(t.Name) != nil) {
		return p.o.swapMark(ctx, t, rewind.GivenUp(t.mark))
	}
	switch err := p.checkCuts(ctx, t.Topic, rewind, nil); {
	case errors.Is(err, replica.ErrNotMirrored): // a broker has yet to see the mark
		return nil
	case errors.Is(err, replica.ErrGrown):
		return p.o.swapMark(ctx, t, rewind.GivenUp(t.mark))
	case err != nil:
		return err
	}
	return p.store.updateTopic(ctx, t.ID, func(entry *storedTopic) error {
		if entry.Rewind != nil && maps.Equal(entry.Rewind.Discard, rewind.Discard) {
			entry.Rewind.Checked = true
		}
		return nil
	})
}

// rewindPartition is step 3. An ordinary election may interrupt it, so only the leader's log shows that it is
// done. The followers of that leader then truncate by themselves.
func (p *pass) rewindPartition(ctx context.Context, t *metadata.Topic, index int32, rewind *plan.Rewind) (done bool, _ error) {
	partition, keep := &t.Partitions[index], rewind.Discard[index].From
	setOnline := func(online bool) error { return p.o.toController(ctx, call{Leader: &leaderCall{t.ID, index, online}}) }
	if partition.Leader == metadata.NoBroker {
		err := p.cutAll(ctx, t, index, rewind, false, nil)
		return false, errors.Join(err, setOnline(true))
	}
	err := p.o.cut(ctx, partition.Leader, cutCall{t.ID, index, partition.LeaderEpoch, status.Range{From: keep, To: keep}, true})
	if !errors.Is(err, replica.ErrGrown) {
		return err == nil, err
	}
	if err := p.cutAll(ctx, t, index, rewind, true, nil); err != nil {
		return false, err
	}
	return false, setOnline(false)
}
