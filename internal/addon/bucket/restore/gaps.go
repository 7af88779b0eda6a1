package restore

// What the report of a survey promises, but this cluster would not have after the restore. These checks
// change nothing, so a dry run has them too.

import (
	"context"
	"fmt"
	"slices"

	"sluice/internal/addon/bucket/backup"
	"sluice/internal/base/units"
	"sluice/protocol/logrecord"
)

const deadLetterTopicKey = "errors.deadletterqueue.topic.name"

// reportDeletedRecords corrects the report for topics whose logs have moved on, by retention or a purge. Only
// an undeletion moves a log start offset back. That is a failure if the operator has asked for the topic as
// it was in a certain state.
func (r *run) reportDeletedRecords(ctx context.Context) error {
	deleted := r.deletedOffsets(ctx)
	for _, t := range r.survey.Topics {
		gone := deleted[t]
		if gone == 0 || len(r.undeleted[t]) > 0 {
			continue
		}
		promised := &r.report.Topics[slices.IndexFunc(r.report.Topics, func(p backup.TopicReport) bool { return p.Name == t.Name })]
		promised.Offsets = max(promised.Offsets-gone, 0)
		text := fmt.Sprintf("%s of topic %s, which this cluster has deleted since that state", units.Count(gone, "offset"), t.Name)
		if selection := r.survey.Selection; selection.State != "" && !selection.Whole() {
			r.fail("%s: restore it on another cluster with `sluice.tiered.read.only=true`, or delete the topic with its newer records and restore again", text)
		} else {
			r.report.Losses = append(r.report.Losses, text)
		}
	}
	return ctx.Err()
}

// deletedOffsets counts, by topic, the offsets in the store that are below the partitions' log start offsets.
func (r *run) deletedOffsets(ctx context.Context) map[*backup.Recoverable]int64 {
	gone := map[*backup.Recoverable]int64{}
	for _, v := range r.look(ctx, allHeads(r.survey.Topics...)...) {
		if l, h := v.Assess().Best.Log, v.head; l != nil {
			gone[h.Topic] += max(min(l.StartOffset, h.EndOffset)-h.StartOffset, 0)
		}
	}
	return gone
}

// reportMissingDeadLetters names the dead-letter topics that a restore of some topics leaves out.
func (r *run) reportMissingDeadLetters() {
	if r.survey.Selection.Whole() {
		return
	}
	for _, record := range r.survey.Records() {
		c, isConfig := record.(*logrecord.ConfigRecord)
		if !isConfig || c.Name != deadLetterTopicKey || c.Value == nil || *c.Value == "" {
			continue
		}
		if _, exists := r.Image().Topic(*c.Value); !exists && !slices.Contains(r.survey.Selection.Topics, *c.Value) {
			r.report.Losses = append(r.report.Losses,
				fmt.Sprintf("the dead letters of %s, and the place for new ones, until you restore the topic %s too", c.ResourceName, *c.Value))
		}
	}
}
