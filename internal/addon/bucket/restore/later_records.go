package restore

// A restore deletes no record, so a restore to a time refuses a topic that has gone on since that time.

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"sluice/internal/addon/bucket/backup"
	"sluice/internal/addon/bucket/catalog"
	"sluice/internal/client/logread"
	"sluice/replication/metadata"
)

const laterRecords = "has later records: delete it and restore again, or read it as it was with `sluice serve --drill URL --at TIME`"

// exceeds reports whether a log that ends at an offset has records that came after a head.
func exceeds(end int64, h *backup.Head) bool {
	return end > h.EndOffset+int64(len(h.Open)) // An earlier run has written a marker for each open transaction.
}

// refuseLaterRecords drops the topics that have, or may have, records from after the selected time.
func (r *run) refuseLaterRecords(ctx context.Context) {
	if r.survey.Selection.At.IsZero() {
		return
	}
	var names []string
	for _, t := range r.survey.Topics {
		names = append(names, t.Name)
	}
	_, offsets, _ := r.awaitOffsets(ctx, names, logread.Latest) // checkEnds reports each leader that is silent
	r.unchecked = map[*backup.Head]bool{}
	r.survey.Topics = slices.DeleteFunc(r.survey.Topics, func(t *backup.Recoverable) bool {
		err := r.checkEnds(t, offsets[logread.Latest])
		if err != nil {
			r.fail("%v", err)
		}
		return err != nil
	})
}

// checkEnds returns an error unless every partition is known to have no later records, or is added to
// r.unchecked. Without it, the restore would succeed and leave those records in place.
func (r *run) checkEnds(t *backup.Recoverable, ends partitionOffsets) error {
	topic, exists := r.Image().Topic(t.Name)
	if !exists {
		return nil
	}
	for index, p := range topic.Partitions {
		h := t.Heads[int32(index)]
		end, known := ends[catalog.Key{TopicID: topic.ID, Index: int32(index)}]
		switch {
		case known && exceeds(end, cmp.Or(h, &backup.Head{})):
			return fmt.Errorf("topic %s %s", t.Name, laterRecords)
		case known:
		case p.Leader != metadata.NoBroker:
			return fmt.Errorf("topic %s may have later records: the leader of %[1]s-%d does not respond", t.Name, index)
		case h == nil: // the restore has nothing for this partition, and will not look at it again
			return fmt.Errorf("topic %s may have later records: %[1]s-%d has no leader", t.Name, index)
		default: // an interrupted restore leaves its partitions offline, and this one must complete them
			r.unchecked[h] = true
		}
	}
	return nil
}
