package mirroring

// The repair of a diverged copy. With the operator's consent, it discards the records from where the logs part,
// by the steps of rewind.go, and the copy goes on from there. An outdated copy discards all its records in the
// same way. That needs no consent, because the source has them.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/client/offsets"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/topicpartition"
)

// The search for the last common record looks back this many offsets at first, and at most.
const firstLookBack, maxLookBack = 1 << 10, 1 << 22

func (p *pass) repairDiverged(ctx context.Context) {
	forks := map[string]*plan.Rewind{}
	for _, t := range p.copying() {
		causes := map[int32]string{}
		var outdated []int32
		for index, s := range p.entry(t.Topic).Partitions {
			if s.Diverged != "" {
				causes[index] = s.Diverged
			}
			if s.Outdated {
				outdated = append(outdated, index)
			}
		}
		if len(outdated) > 0 {
			p.began("topic "+t.Name, p.copyAgain(ctx, t, outdated))
			continue
		}
		if len(causes) == 0 {
			continue
		}
		key := status.Digest(fmt.Sprint(t.ID, causes))
		repair, searched := p.memory.forks[key]
		if !searched {
			var err error
			repair, err = p.planRepair(ctx, t, causes)
			if !p.check("topic "+t.Name, err) {
				continue
			}
		}
		forks[key] = repair
		p.began("topic "+t.Name, p.beginRepair(ctx, t, repair))
	}
	p.memory.forks = forks
}

// planRepair returns nil if a partition has no common record within reach.
func (p *pass) planRepair(ctx context.Context, t markedTopic, causes map[int32]string) (*plan.Rewind, error) {
	theirs, ours := offsets.Read(ctx, p.source, []string{t.Name})[t.Name], offsets.Read(ctx, p.local, []string{t.Name})[t.Name]
	repair := plan.NewRepair(len(t.Partitions))
	for index := range int32(len(t.Partitions)) {
		if causes[index] == "" {
			continue
		}
		original, local := theirs.Partitions[index], ours.Partitions[index]
		if err := cmp.Or(atSource(cmp.Or(theirs.Err, original.Err)), ours.Err, local.Err); err != nil {
			return nil, err
		}
		end, found, err := p.findFork(ctx, t, index, original.Range, local.Range)
		if err != nil || !found {
			return nil, err
		}
		// Only a partition that discards something gets the new leader epoch that ends its halt.
		repair.Discard[index] = status.Range{From: min(end, local.End-1), To: local.End}
	}
	return repair, nil
}

// findFork returns the offset after the last record that both logs have before their first difference. The
// epochs alone do not show it for a source that has returned to a copy of its disks.
func (p *pass) findFork(ctx context.Context, t markedTopic, index int32, original, local offsets.Range) (end int64, found bool, _ error) {
	end, err := commonEnd(ctx, p.source, t.Name, index, status.Partition{End: local.End, SourceEpochs: p.entry(t.Topic).Partitions[index].Epochs})
	if isDenial(err) || errors.Is(err, kerr.UnsupportedVersion) {
		end, err = local.End, nil
	}
	if err != nil || local.End == local.Start {
		return 0, false, atSource(err)
	}
	first, end := max(original.Start, local.Start), min(end, original.End)
	at := topicpartition.Of(t.Name, index)
	content := p.contentOf(ctx, at) // not Restored, or the copy could keep a transaction without its marker
	var known leadersOfTopic
	for back := int64(firstLookBack); back <= maxLookBack; back *= 8 {
		span := status.Range{From: max(first, end-back), To: end}
		compared, err := p.compareRecords(ctx, at, span, content, &known)
		switch {
		case err != nil:
			return 0, false, err
		case compared.Equal > 0:
			return compared.EqualEnd, true, nil
		case span.From == first: // nothing is left to keep, unless the copy has records that cannot be compared
			return first, first == 0, nil
		}
	}
	return 0, false, nil
}

func (p *pass) beginRepair(ctx context.Context, t markedTopic, repair *plan.Rewind) error {
	if repair == nil {
		return status.Diverged.Because("the mirror finds no record that the copy shares with the source, so no resume can repair it")
	}
	if err := repair.CheckConsent(t.ID, p.definition.Accepted); err != nil {
		return err
	}
	return p.rewindCopy(ctx, t, repair)
}

// copyAgain empties the partitions whose leaders have found them outdated.
func (p *pass) copyAgain(ctx context.Context, t markedTopic, outdated []int32) error {
	logs, err := offsets.Select(ctx, p.local, offsets.Selection{t.Name: outdated}, offsets.HighWatermark)
	if err != nil {
		return err
	}
	repair := plan.NewRepair(len(t.Partitions))
	repair.Again = true
	for _, index := range outdated {
		repair.Discard[index] = status.Range{To: logs[t.Name][index].End}
	}
	if err := p.rewindCopy(ctx, t, repair); err != nil {
		return status.Blocked.Because("the mirror copies the topic again as soon as all its replicas run and are upgraded: %v", err)
	}
	return nil
}

// leftEmptied returns a finding for each of the named topics that may not have got back what copyAgain discards.
func (p *pass) leftEmptied(ctx context.Context, names []string) (found []status.Finding) {
	ctx, cancel := context.WithTimeout(ctx, usualPause) // a partition without a leader must not hold up a forced stop
	defer cancel()
	for _, t := range p.topics {
		rewind := p.entry(t.Topic).Rewind
		if rewind == nil || !rewind.Again || !slices.Contains(names, t.Name) {
			continue
		}
		logs := offsets.Read(ctx, p.local, []string{t.Name})[t.Name]
		if rewind.Emptied(t.mark.Phase, func(index int32) int64 { return logs.Partitions[index].End }) {
			found = append(found, plan.Emptied(t.Name))
		}
	}
	return found
}

// rewindCopy is step 1 of rewind.go for a topic that is being copied.
func (p *pass) rewindCopy(ctx context.Context, t markedTopic, repair *plan.Rewind) error {
	if err := p.checkCuts(ctx, t.Topic, repair, nil); err != nil {
		return err
	}
	// With old metadata, this would replace the plan of a rewind that has begun to discard.
	if err := p.o.CatchUp(ctx); err != nil || markOf(p.o.Image(), t.Topic) != t.mark {
		return err
	}
	err := p.store.updateTopic(ctx, t.ID, func(entry *storedTopic) error {
		entry.Rewind = repair
		return nil
	})
	if err != nil {
		return err
	}
	mark := t.mark.In(mirror.Rewinding)
	mark.Again = repair.Again // or the backup would follow the emptied log
	return p.o.swapMark(ctx, t, mark)
}
