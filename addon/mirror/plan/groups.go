// Package plan decides what a mirror's supervisor does about topics, configs, group offsets, ACLs and the
// stop, and what an audit finds (docs/operate/mirror.md). It is deterministic: the supervisor reads a view of
// the two clusters, and carries out what a function here returns. testdata has a case for each guard.
package plan

import (
	"cmp"
	"maps"
	"slices"

	"sluice/addon/mirror/status"
	"sluice/protocol/topicpartition"
)

// Group names a consumer, streams or share group.
type Group struct {
	Name  string
	Share bool
}

// Compare orders groups by name.
func (g Group) Compare(other Group) int { return cmp.Compare(g.Name, other.Name) }

// Position is a committed offset, or a share group's start offset.
type Position struct {
	Offset   int64
	Metadata string
	Finished Ranges // by a share group, after Offset
}

// Positions are those of one group.
type Positions map[topicpartition.Name]Position

// Log is a copy. Its records are from Start, inclusive, to End, exclusive.
type Log struct {
	Start, End int64
	Stable     int64 // the last stable offset
	Diverged   bool
}

// Logs has the copies whose topic is the source's, and whose offsets are known.
type Logs map[topicpartition.Name]Log

// comparable reports whether an offset of a partition means here what it means on the source. A group that
// took its offset in a diverged partition would resume at unrelated records.
func (l Logs) comparable(at topicpartition.Name) bool {
	log, known := l[at]
	return known && !log.Diverged
}

// clamp limits an offset to a copy. A group beyond the end would skip the first records after a forced stop.
func (l Logs) clamp(at topicpartition.Name, offset int64) int64 {
	return max(min(offset, l[at].End), l[at].Start)
}

// GroupView is one group that has offsets in copied topics on the source.
type GroupView struct {
	Group
	Source, Local Positions
	Safe          Positions // those that Checkpoints has released
	Last          Positions // as in LastCopy; nil if they are unknown
	// Moved means that it has switched over with a topic, so that its members here are the real ones.
	Moved bool
	// Drained reports whether a planned stop has all records of a topic, and the group has stopped on the
	// source. Nothing is left to wait for then. It may be nil.
	Drained func(topic string) bool
	// Final reports whether a stop is about to take the group's last offset in a topic. It may be nil.
	Final func(topic string) bool
}

// Plan returns the positions to write, the offsets to delete first, and what the group then has of the source.
func (v GroupView) Plan(logs Logs) (write Positions, remove []topicpartition.Name, after LastCopy) {
	v.Local = maps.Clone(v.Local)
	for at, now := range v.Local { // the request for offsets does not show finished records
		if last := v.Last[at]; last.Offset == now.Offset {
			now.Finished = last.Finished
			v.Local[at] = now
		}
	}
	write, remove = v.changes(logs)
	if v.Share { // a deletion takes its other offsets in that topic too
		maps.DeleteFunc(v.Local, func(at topicpartition.Name, _ Position) bool {
			return slices.ContainsFunc(remove, func(removed topicpartition.Name) bool { return removed.Topic == at.Topic })
		})
		write, _ = v.changes(logs)
	}
	return write, remove, v.after(write, logs)
}

// changes returns the positions to write, and the offsets to delete. They also move back: a rehearsal on the
// copy must not make the real consumers skip records.
func (v GroupView) changes(logs Logs) (write Positions, remove []topicpartition.Name) {
	write = Positions{}
	for at := range v.Source {
		if !logs.comparable(at) {
			continue
		}
		wanted := v.wanted(at, logs)
		now, has := v.Local[at]
		switch {
		case v.Moved && has && now.Offset >= wanted.Offset:
		case !has || now != wanted:
			write[at] = wanted
		case v.Share && v.Final != nil && v.Final(at.Topic):
			write[at] = wanted // forgets what a rehearsal has acknowledged after the start offset
		}
	}
	for _, at := range slices.SortedFunc(maps.Keys(v.Local), topicpartition.Name.Compare) {
		if _, has := v.Source[at]; !has && !v.Moved && logs.comparable(at) {
			remove = append(remove, at)
		}
	}
	return write, remove
}

// LastCopy is what the mirror has last given a group. A forced stop returns to it.
type LastCopy struct {
	Positions Positions
	// Logs are those of that time. Where one is comparable and Positions lacks it, the source had no offset.
	Logs Logs
}

// after returns what the group has of the source after a write.
func (v GroupView) after(write Positions, logs Logs) LastCopy {
	after := Positions{}
	for at, now := range v.Local {
		switch theirs, copied := v.Source[at]; {
		case !copied:
		case v.Moved && theirs.Offset < now.Offset: // the group has got there by itself
			after[at] = theirs
		default:
			after[at] = now
		}
	}
	for at, last := range v.Last {
		if !logs.comparable(at) { // as during a drill, after which they are needed
			after[at] = last
		}
	}
	maps.Copy(after, write)
	return LastCopy{after, logs}
}

func (v GroupView) wanted(at topicpartition.Name, logs Logs) Position {
	limit, known := v.Safe[at]
	if v.Drained != nil && v.Drained(at.Topic) {
		limit, known = v.Source[at]
	}
	if !known {
		// Without any offset, auto.offset.reset=latest would skip the whole copy.
		limit = v.Local[at]
		if last, known := v.Last[at]; known && last.Offset < limit.Offset { // a drill's output may be discarded
			limit = last
		}
	}
	wanted := v.Source[at]
	if limit.Offset < wanted.Offset {
		wanted = limit
	}
	// Finished records follow the checkpoint too. Beyond the copy's end, other records may take their offsets.
	wanted.Finished = ""
	if limit.Offset == wanted.Offset {
		wanted.Finished = limit.Finished.within(logs.clamp(at, wanted.Offset), logs[at].End)
	}
	wanted.Offset = logs.clamp(at, wanted.Offset)
	return wanted
}

// Unrehearsed returns the positions to write for a local group at a forced stop, and the offsets to delete
// first. last is zero if it is unknown. It moves nothing forwards.
func Unrehearsed(g Group, local Positions, last LastCopy) (write Positions, remove []topicpartition.Name) {
	write = Positions{}
	for _, at := range slices.SortedFunc(maps.Keys(local), topicpartition.Name.Compare) {
		now := local[at]
		switch copied, known := last.Positions[at]; {
		case !known && last.Logs.comparable(at):
			remove = append(remove, at)
		case known && copied.Offset < now.Offset, known && g.Share && copied.Offset == now.Offset:
			write[at] = copied
		case g.Share: // forgets what a rehearsal has acknowledged after the start offset
			write[at] = now
		}
	}
	return write, remove
}

// Ahead returns the first partition in which a group has read more here than there.
func Ahead(here, there Positions) (_ topicpartition.Name, found bool) {
	for _, at := range slices.SortedFunc(maps.Keys(here), topicpartition.Name.Compare) {
		if here[at].Offset > there[at].Offset {
			return at, true
		}
	}
	return topicpartition.Name{}, false
}

// Behind returns a finding if a group lacks progress that it had on the source. An absent offset comes first,
// because auto.offset.reset=latest then skips records.
func Behind(g Group, here, there Positions) []status.Finding {
	for _, at := range slices.SortedFunc(maps.Keys(there), topicpartition.Name.Compare) {
		if _, has := here[at]; !has {
			return []status.Finding{status.Missing.Found("group "+g.Name,
				"has no offset of %s here, and had reached %d on the source: set its offsets before it starts, or it may skip records", at, there[at].Offset)}
		}
	}
	if at, behind := Ahead(there, here); behind {
		return []status.Finding{status.Different.Found("group "+g.Name,
			"is at offset %d of %s here, and had reached %d on the source, so it may repeat records", here[at].Offset, at, there[at].Offset)}
	}
	return nil
}

// Lowered returns the positions to write for a local group when a topic has discarded records.
func Lowered(g Group, local Positions, topic string, discarded map[int32]status.Range) Positions {
	write := Positions{}
	for index, r := range discarded {
		at := topicpartition.Of(topic, index)
		now, has := local[at]
		// A share group may have acknowledged discarded records beyond its start offset. Other records will
		// take their offsets, and only a write makes it forget.
		if has && (now.Offset > r.From || g.Share && r.From < r.To) {
			write[at] = Position{Offset: min(now.Offset, r.From)}
		}
	}
	return write
}
