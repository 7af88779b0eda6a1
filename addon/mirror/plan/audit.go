package plan

// What an audit finds about topics, partitions and groups.

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice/addon/mirror/status"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/topicpartition"
)

// Original is a partition of the source.
type Original struct {
	Start, Stable, End int64 // Stable is read last, so it can exceed End
	Err                error // why those are unknown
}

// Copy is a partition on both clusters.
type Copy struct {
	Original Original
	Report   status.Partition // its leader's, which has also compared the last records; zero without one
	Begin    int64            // the first offset that the mirror was to copy
	Start    int64            // of the local log
	// Unexpired is the source's first offset that its retention still covers, or -1 if that is unknown. It is
	// set only if the copy has Deleted any.
	Unexpired    int64
	OwnRetention bool  // as in OwnRetentionExplains
	OwnEnd       int64 // as in Rewind.OwnEnd
}

// OwnRetentionExplains reports whether a retention that the operator has set on a copy can have deleted
// its first records. applied are the source's configs, as the mirror has last set them.
func OwnRetentionExplains(local, applied map[string]string, log Log) bool {
	lowered := func(key string) bool {
		ours, _ := strconv.ParseInt(local[key], 10, 64) // an unset one is this cluster's default, which may be lower
		theirs, _ := strconv.ParseInt(applied[key], 10, 64)
		return uint64(ours) < uint64(theirs) // -1 is no limit
	}
	return lowered("retention.ms") || lowered("retention.bytes") && log.Start < log.End // a size never empties a log
}

// Deleted returns the offsets that the source has, and that this cluster has deleted. It may be empty.
func (c Copy) Deleted() status.Range {
	if c.Original.Err != nil {
		return status.Range{}
	}
	return status.Range{From: max(c.Original.Start, c.Begin), To: min(c.Start, c.Original.End)}
}

// Kept returns the offsets that the source has deleted, and that this cluster has. It may be empty.
func (c Copy) Kept() status.Range {
	return status.Range{From: max(c.Start, c.Begin), To: min(c.Original.Start, c.Report.End)}
}

// RetainedSince returns the timestamp from which a topic with these configs keeps every record. known is false
// if anything but their age deletes records, or the configs are hidden.
func RetainedSince(configs map[string]string, nowMs int64) (sinceMs int64, known bool) {
	ms, err := strconv.ParseInt(configs["retention.ms"], 10, 64)
	sized := !strings.HasPrefix(configs["retention.bytes"], "-")
	if err != nil || sized || configs["cleanup.policy"] != "delete" || DeletesOnAck(configs) {
		return 0, false
	}
	if ms < 0 {
		return 0, true
	}
	return max(0, nowMs-ms), true
}

// BackfilledBefore returns the timestamp before which a record that a topic with these configs still has was
// written late, and so is retained. Otherwise its segment would have expired. It is 0 if only timestamps count.
func BackfilledBefore(configs map[string]string, nowMs int64) int64 {
	const defaultSegmentMs, slackMs = "604800000", 3_600_000 // retention is checked only now and then
	sinceMs, known := RetainedSince(configs, nowMs)
	segmentMs, err := strconv.ParseInt(cmp.Or(configs["segment.ms"], defaultSegmentMs), 10, 64)
	if !known || err != nil || !mirror.PinsBuiltInRetention(configs) {
		return 0
	}
	return max(0, max(0, sinceMs-segmentMs)-slackMs)
}

// DeletesOnAck reports whether a topic with these configs deletes the jobs that its workers have finished.
func DeletesOnAck(configs map[string]string) bool {
	return strings.EqualFold(configs[queuewire.DeleteOnAck], "true")
}

// HoldsDeadLetters reports whether a topic with these configs is a queue's own dead-letter topic.
func HoldsDeadLetters(configs map[string]string) bool {
	return configs[queuewire.Owner] != "" && strings.EqualFold(configs[AcceptsDeadLetters], "true")
}

// Consumed reports whether a topic's consumers delete the records that they have finished, as a redrive does.
func Consumed(topic string, configs map[string]string) bool {
	// Kafka Streams marks its repartition topics only by their names.
	return DeletesOnAck(configs) || HoldsDeadLetters(configs) || strings.HasSuffix(topic, "-repartition")
}

// Topic is a topic that the mirror has marked or made writable.
type Topic struct {
	Name string
	// Failure is why the source, asked by name, does not show the topic that is copied.
	Failure                  status.Condition
	Switched                 bool
	Replicas, SourceReplicas int
	Copies                   []Copy // one for each partition of the source
}

// CatchesUp reports whether a running copy, or a transaction on the source, has yet to reach the source's end.
func (t Topic) CatchesUp() bool {
	return slices.ContainsFunc(t.Copies, func(c Copy) bool {
		return c.Report.State == status.Running && min(c.Report.End, c.Original.Stable) < c.Original.End
	})
}

// Findings compares the topic.
func (t Topic) Findings() (found []status.Finding) {
	subject := "topic " + t.Name
	switch {
	case t.Failure.State == status.Deleted: // the copy is all there is
		return []status.Finding{status.Different.Found(subject, "is deleted on the source, and stays here")}
	case t.Failure.State != "" && t.Switched:
		return []status.Finding{status.Hidden.Found(subject, "has switched over, and cannot be compared: %s", t.Failure.Detail)}
	case t.Failure.State != "":
		return []status.Finding{Failed(status.Problem{Subject: subject, Condition: t.Failure})}
	}
	for index, c := range t.Copies {
		subject := topicpartition.Of(t.Name, int32(index)).String()
		if t.Switched {
			found = append(found, c.afterSwitch(subject)...)
		} else {
			found = append(found, c.findings(subject)...)
		}
	}
	if t.Replicas < t.SourceReplicas {
		found = append(found, status.Different.Found(subject, "has a replication factor of %d here, and of %d on the source", t.Replicas, t.SourceReplicas))
	}
	return found
}

// Failed returns the finding for something that is not being copied. The operator can accept it unless it
// usually passes.
func Failed(p status.Problem) status.Finding {
	f := status.Missing.Found(p.Subject, "is in state %s: %s", p.State, p.Detail)
	if p.State.Passes() {
		return f
	}
	return f.Losing(p.State)
}

func (c Copy) findings(subject string) (found []status.Finding) {
	switch state := cmp.Or(c.Report.State, status.Starting); {
	case state.Failed():
		found = append(found, Failed(status.Problem{Subject: subject, Condition: c.Report.Condition}))
	case c.Original.Err != nil:
		found = append(found, status.Missing.Found(subject, "has an unknown end on the source: %v", c.Original.Err))
	case c.Report.End < c.Original.End:
		found = append(found, status.Missing.Found(subject, "has reached offset %d of %d", c.Report.End, c.Original.End))
	case c.Original.Stable < c.Original.End: // its records are copied, and are not committed there either
		found = append(found, status.Pending.Found(subject, "has an open transaction on the source"))
	case state != status.Running: // its leader has not compared the last records
		found = append(found, status.Pending.Found(subject, "is %s", state))
	case c.Report.End > c.Original.End: // the source has grown since, or has lost records
		f := status.Pending.Found(subject, "has reached offset %d, and the source ended at %d", c.Report.End, c.Original.End)
		f.Busy = true
		found = append(found, f)
	}
	for _, gap := range c.Report.Skipped {
		found = append(found, status.LeftOut.Found(subject, "lacks offsets %s, whose loss was accepted", gap))
	}
	if c.Original.Err == nil && c.Original.Start < c.Begin {
		found = append(found, status.LeftOut.Found(subject, "lacks offsets %s, from before the start time", status.Range{From: c.Original.Start, To: c.Begin}))
	}
	// The clusters delete expired records at different times, which loses nothing.
	switch deleted := c.Deleted(); {
	case deleted.From >= deleted.To:
	case c.Unexpired < 0:
		found = append(found, status.Different.Found(subject, "has deleted offsets %s, which the source still has", deleted))
	case c.Unexpired < deleted.To && !c.OwnRetention && deleted.To > c.OwnEnd: // as by a retention that the source has raised since
		deleted.From = max(deleted.From, c.Unexpired)
		found = append(found, status.Missing.Found(subject, "has deleted offsets %s, which the source retains: to copy them again, "+
			"delete the topic here", deleted).Losing("deleted"))
	case c.Unexpired < deleted.To:
		deleted.From = max(deleted.From, c.Unexpired)
		found = append(found, status.Different.Found(subject, "has deleted offsets %s, which the source retains", deleted))
	}
	return found
}

func (c Copy) afterSwitch(subject string) []status.Finding {
	switch {
	case c.Original.Err != nil:
		return []status.Finding{status.Hidden.Found(subject, "has an unknown end on the source: %v", c.Original.Err)}
	case c.Original.End > c.Report.End:
		return []status.Finding{status.Missing.Found(subject, "has switched over at offset %d, and the source has reached %d", c.Report.End, c.Original.End)}
	}
	return nil
}

// Uncopied describes the source's topics that the mirror has neither marked nor made writable.
func Uncopied(names []string, spec mirror.Spec) (found []status.Finding) {
	selects, _ := spec.Selector() // the definition is valid
	matches := spec.Matcher()
	var unmatched []string
	for _, name := range names {
		subject := "topic " + name
		switch {
		case selects(name):
			found = append(found, status.Missing.Found(subject, "has no copy"))
		case !matches(name):
			unmatched = append(unmatched, name)
		case name == owntopic.Schemas:
			found = append(found, status.LeftOut.Found(subject, "belongs to a schema registry, whose schemas --from-schema-registry copies"))
		case !owntopic.Is(name):
			found = append(found, status.LeftOut.Found(subject, "begins with two underscores, so only a pattern that begins with them copies it"))
		}
	}
	if unmatched = slices.DeleteFunc(unmatched, owntopic.Is); len(unmatched) > 0 {
		const shown = 10
		found = append(found, status.LeftOut.Found("topics", "that the patterns do not select: %d, such as %s", len(unmatched), strings.Join(unmatched[:min(shown, len(unmatched))], ", ")))
	}
	return found
}

// GroupAudit is a group that has offsets in the audited topics on either cluster.
type GroupAudit struct {
	Group
	Source, Local Positions // in those topics
	// Finished counts the records that a share group of the source has finished after its start offsets,
	// if the mirror cannot copy that.
	Finished int64
	// ActiveThere means that members on the source may read those topics.
	ActiveThere, ActiveHere bool
	Excluded, Moved         bool
	// RunsHere means that it has made progress here in a topic that has switched over.
	RunsHere bool
	// Denied means that the source refuses to show the group. WasCopied means that it has shown it before.
	Denied, WasCopied bool
	// QueueOnlyHere means that it is a queue that the source lacks.
	QueueOnlyHere bool
}

// Findings compares the group. firsts has the first offset of each partition that the source has, and that the
// mirror was to copy.
func (g GroupAudit) Findings(logs Logs, firsts map[topicpartition.Name]int64) (found []status.Finding) {
	subject := "group " + g.Name
	switch {
	case g.Excluded:
		return []status.Finding{status.LeftOut.Found(subject, "matches --exclude-groups")}
	case g.Denied && g.WasCopied && !g.Moved:
		return []status.Finding{status.Missing.Found(subject, "is now hidden from the mirror's login, so its last offsets are unknown").Losing("hidden")}
	case g.Denied:
		return []status.Finding{status.Hidden.Found(subject, "has offsets here, and the source does not say whether it has any")}
	case g.QueueOnlyHere:
		return []status.Finding{QueueOnlyHere(g.Name)}
	case len(g.Source) == 0:
		return []status.Finding{GroupOnlyHere(g.Name)}
	}
	if g.ActiveThere {
		found = append(found, status.Pending.Found(subject, "has members on the source"))
	}
	if f, differs := g.compare(subject, logs); differs {
		found = append(found, f)
	}
	if g.Moved {
		found = append(found, g.aheadAfterMove(subject, logs)...)
	}
	for _, at := range slices.SortedFunc(maps.Keys(g.Source), topicpartition.Name.Compare) {
		first, known := firsts[at]
		unread := status.Range{From: max(g.Source[at].Offset, first), To: logs[at].Start}
		if known && !g.Moved && unread.From < unread.To {
			found = append(found, status.Missing.Found(subject, "has not read offsets %s of %s, which this cluster has deleted", unread, at).Losing(at, g.Source[at].Offset))
		}
	}
	if g.Finished > 0 {
		found = append(found, status.Different.Found(subject, "has finished up to %d records after its start offsets, which are delivered again here "+
			"unless the mirror's login has CLUSTER_ACTION", g.Finished))
	}
	unfinished := func(at topicpartition.Name) bool { return g.Source[at].Offset < logs[at].End }
	if g.Share && !g.Moved && slices.ContainsFunc(slices.Collect(maps.Keys(g.Source)), unfinished) {
		found = append(found, status.LeftOut.Found(subject, "has unfinished records, whose delivery counts begin again here"))
	}
	return found
}

// aheadAfterMove reports the progress of a moved group in a topic that is still copied. An old offset in a
// stage's topic makes a group count as moved, so unless it runs here, the progress may be a rehearsal's.
func (g GroupAudit) aheadAfterMove(subject string, logs Logs) []status.Finding {
	theirs := Positions{}
	for at := range g.Local {
		theirs[at] = Position{Offset: max(g.Source[at].Offset, logs[at].Start)} // as the mirror would write it
	}
	at, ahead := Ahead(g.Local, theirs)
	switch {
	case !ahead:
		return nil
	case g.RunsHere:
		return []status.Finding{status.Different.Found(subject, "has moved with an earlier stage, and keeps its offset %d of %s", g.Local[at].Offset, at)}
	}
	return []status.Finding{status.Missing.Found(subject, "counts as moved with an earlier stage, so it would skip offsets %s of %s: after a rehearsal, "+
		"set it back with `sluice group reset`; if it has moved, leave it out with `sluice mirror alter --exclude-groups`",
		status.Range{From: theirs[at].Offset, To: g.Local[at].Offset}, at).Losing("ahead")}
}

// compare returns the most serious difference between the offsets.
func (g GroupAudit) compare(subject string, logs Logs) (_ status.Finding, differs bool) {
	write, remove := GroupView{Group: g.Group, Source: g.Source, Local: g.Local, Safe: g.Source, Moved: g.Moved}.changes(logs)
	changed := slices.SortedFunc(maps.Keys(write), topicpartition.Name.Compare)
	switch {
	case g.ActiveHere && g.Moved:
		return status.Finding{}, false
	// Even at the same start offset, the workers of a rehearsal may have acknowledged later records.
	case g.ActiveHere && (len(write)+len(remove) > 0 || g.Share):
		return status.Missing.Found(subject, "has members here, so it cannot take the source's offsets: end the rehearsal, or "+
			"leave a group that has moved out with `sluice mirror alter --exclude-groups`").Losing("active"), true
	case len(remove) > 0:
		return status.Missing.Found(subject, "has an offset in %s only here", remove[0]), true
	}
	for _, at := range changed {
		switch now, has := g.Local[at]; {
		case !has:
			return status.Missing.Found(subject, "has no offset in %s here yet", at), true
		case now.Offset > write[at].Offset:
			return status.Missing.Found(subject, "is at offset %d of %s here, and at %d on the source", now.Offset, at, g.Source[at].Offset), true
		}
	}
	if len(changed) == 0 || g.ActiveThere { // a running group is always somewhat ahead there
		return status.Finding{}, false
	}
	at := changed[0]
	return status.Pending.Found(subject, "is at offset %d of %s here, and at %d on the source", g.Local[at].Offset, at, g.Source[at].Offset), true
}

// ConfigFindings compares the source's configs of a topic or a group with the local values.
func ConfigFindings(subject string, source, local map[string]string) (found []status.Finding) {
	for _, key := range slices.Sorted(maps.Keys(source)) {
		if local[key] != source[key] {
			found = append(found, status.Different.Found(subject, "has %s=%s on the source, and %s here", key, source[key], cmp.Or(local[key], "no value")))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(local)) {
		if _, set := source[key]; !set {
			found = append(found, status.Different.Found(subject, "has %s=%s only here", key, local[key]))
		}
	}
	return found
}
