package queue

// Whatever makes a queue skip waiting jobs or repeat finished ones says how many. The counts are of
// offsets, which include transaction markers and records that the queue does not route. A count that
// fails does not fail the operation: the warning then says so. Only the operations and their previews
// call these functions, so that no front end can forget a warning.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/client"
	"sluice/client/groups"
	"sluice/internal/units"
	"sluice/protocol/ext/queuewire"
)

// startWarning returns the Created.Warning of a queue that starts on an existing topic. from is nil for
// the start of the log.
func (c *Client) startWarning(ctx context.Context, s Spec, from *position) string {
	topic := s.parts().Topic
	starts, startsErr := offsetsOf(c.admin.ListStartOffsets(ctx, topic))
	ends, endsErr := offsetsOf(c.admin.ListEndOffsets(ctx, topic))
	format := "runs %s that topic %s already holds, even if an earlier worker has finished some"
	switch ttl := s.groupConfigs()[queuewire.TTLMs]; {
	case from != nil && from.atEnd:
		ends = from.offsets
		format = "starts at the end, and skips %s that topic %s already holds"
	case ttl != "" && ttl != "0":
		format = "takes %s that topic %s already holds: those older than its TTL expire, and it runs the others, even if an earlier worker has finished some"
	}
	if err := cmp.Or(startsErr, endsErr); err != nil {
		return fmt.Sprintf(format+" (%v)", "any records", topic, err)
	}
	var records int64
	for partition, end := range ends[topic] {
		records += max(0, end.At-starts[topic][partition].At)
	}
	if records == 0 {
		return ""
	}
	return fmt.Sprintf(format, "the "+units.Count(records, "record"), topic)
}

// withRetentionWarning adds to a Created.Warning that the topic's own retention deletes the queue's jobs.
func withRetentionWarning(warning string, partitions []Partition) string {
	for _, p := range partitions {
		if i := slices.IndexFunc(p.Problems, func(p queuewire.Problem) bool { return p.Reason == queuewire.Retention }); i >= 0 {
			return strings.TrimPrefix(warning+", and may lose jobs: "+p.Problems[i].Detail, ", and ")
		}
	}
	return warning
}

// partitionProgress is how far a queue has got in one partition: logStart <= start <= end.
type partitionProgress struct {
	topic                string
	partition            int32
	logStart, start, end int64
	waiting              int64 // the unfinished records, all from start on
}

// finishedFrom returns the most finished records that there can be from an offset on.
func (p partitionProgress) finishedFrom(offset int64) int64 {
	return max(0, min(p.end-offset, p.end-min(offset, p.start)-p.waiting))
}

// waitingBefore returns the most unfinished records that there can be before an offset.
func (p partitionProgress) waitingBefore(offset int64) int64 {
	return max(0, min(p.waiting, offset-p.start))
}

// progressOf returns nothing for a group that is not a queue, as far as the caller may know. A queue that
// is not started has progress only for a reset: it counts as started at the first record of each
// partition that the reset moves.
func (c *Client) progressOf(ctx context.Context, name string, reset []groups.Move) ([]partitionProgress, error) {
	if _, err := c.settings(ctx, name); err != nil {
		return nil, nil //nolint:nilerr // a warning would mislead the users of other share groups
	}
	r, err := c.reading(ctx, name, &queuewire.Inspect{})
	partitions := r.partitions
	if r.notStarted { // only the group knew the topic, unless it has the queue's name
		partitions = nil
		for _, m := range reset {
			partitions = append(partitions, Partition{Topic: m.Topic, Partition: m.Partition})
		}
	}
	if err != nil || len(partitions) == 0 {
		return nil, err
	}
	starts, startsErr := offsetsOf(c.admin.ListStartOffsets(ctx, topicsOf(partitions)...))
	ends, endsErr := offsetsOf(c.admin.ListEndOffsets(ctx, topicsOf(partitions)...))
	err = cmp.Or(startsErr, endsErr)
	var all []partitionProgress
	for _, p := range partitions {
		logStart, end, waiting := starts[p.Topic][p.Partition].At, ends[p.Topic][p.Partition].At, p.Total()
		if r.notStarted {
			waiting = max(0, end-logStart)
		}
		all = append(all, partitionProgress{p.Topic, p.Partition, logStart, max(logStart, p.StartOffset), end, waiting})
		err = cmp.Or(err, p.err)
	}
	return all, err
}

func uncounted(name string, err error) string {
	return fmt.Sprintf("queue %s may skip waiting jobs or repeat finished ones, which cannot be counted: %v", name, err)
}

// passed words a count of the records behind a queue. Its saved state does not tell the jobs that it has
// run from the records that it skipped at its start.
func passed(records int64) string { return units.Count(records, "finished or skipped record") }

// resetWarning says what a reset would make a group skip and repeat, if it is a queue. It is empty
// otherwise, or if there is nothing.
func (c *Client) resetWarning(ctx context.Context, g *groups.Group, moves []groups.Move) string {
	if g.Type != groups.Share {
		return ""
	}
	ctx, cancel := client.WithHalfTheTime(ctx) // a silent leader must not use up the time of the reset
	defer cancel()
	all, err := c.progressOf(ctx, g.ID, moves)
	if err != nil {
		return uncounted(g.ID, err)
	}
	var to kadm.Offsets
	for _, m := range moves {
		to.AddOffset(m.Topic, m.Partition, m.To, -1)
	}
	var skipped, repeated int64
	for _, p := range all {
		if offset, moved := to.Lookup(p.topic, p.partition); moved {
			skipped += p.waitingBefore(offset.At)
			repeated += p.finishedFrom(offset.At)
		}
	}
	var effects []string
	if skipped > 0 {
		effects = append(effects, "skip up to "+units.Count(skipped, "waiting job"))
	}
	if repeated > 0 {
		effects = append(effects, "run up to "+passed(repeated))
	}
	if len(effects) == 0 {
		return ""
	}
	return fmt.Sprintf("the reset makes queue %s %s", g.ID, strings.Join(effects, ", and "))
}

// keptJobsWarning says how many of a queue's jobs the topics hold that a deletion keeps, or is empty.
func (c *Client) keptJobsWarning(ctx context.Context, d deletion) string {
	if len(d.result.Kept) == 0 || len(d.unread) > 0 { // Delete empties an unread topic
		return ""
	}
	ctx, cancel := client.WithHalfTheTime(ctx) // a silent leader must not use up the time of the deletion
	defer cancel()
	return c.deletionWarning(ctx, d.result.Name, d.result.Kept)
}

// deletionWarning says what follows from deleting a queue's offsets in some topics, or in all if there
// are none. It is empty if those hold no record.
func (c *Client) deletionWarning(ctx context.Context, name string, topics []string) string {
	all, err := c.progressOf(ctx, name, nil)
	if err != nil {
		return uncounted(name, err)
	}
	var waiting, finished int64
	for _, p := range all {
		if len(topics) == 0 || slices.Contains(topics, p.topic) {
			waiting += p.waiting
			finished += p.finishedFrom(p.logStart)
		}
	}
	var effects []string
	if finished > 0 {
		effects = append(effects, "a new start at the first record runs up to "+passed(finished))
	}
	if waiting > 0 {
		effects = append(effects, "a new start at the end skips "+units.Count(waiting, "waiting job"))
	}
	if len(effects) == 0 {
		return ""
	}
	return fmt.Sprintf("queue %s loses its progress: %s", name, strings.Join(effects, ", and "))
}
