package ownership

// The conditions on which a command changes the store's writer.

import (
	"cmp"
	"maps"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/term"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// Follow returns the request for a term with a history. seen is the term on which the command has based its
// report. With hold, the cluster deletes nothing from the store until the operator confirms.
func Follow(seen term.ID, history string, hold bool) Request {
	return Request{
		Renew: true,
		// A later term shows that the other cluster is still writing, and that the report lacks its uploads.
		Succeeds: func(newest term.Term) bool { return newest.ID == seen },
		Change: func(t *term.Term) {
			t.History = history
			t.Held = t.Held || hold // only a confirmation ends a hold
		},
	}
}

// Confirm returns the request that ends a hold. It never takes the store over.
func Confirm() Request {
	return Request{Renew: true, Change: func(t *term.Term) { t.Held = false }}
}

// Restore describes a restore that is about to add to a cluster.
type Restore struct {
	Fenced bool
	// Empty means that the fenced cluster has put nothing in the store.
	Empty bool
	// StateFromOther means that another generation has stored the state.
	StateFromOther bool
	// Forks means that the restore continues other segments than the store's newest history has.
	Forks bool
}

// RestorePlan says what a restore does about the store's writer.
type RestorePlan struct{ Refuse, BeginTerm, Hold bool }

// Plan decides.
func (r Restore) Plan() RestorePlan {
	// The cluster's own segments may contradict the other writer's, and only a take-over separates them.
	if r.Fenced && !r.Empty {
		return RestorePlan{Refuse: true}
	}
	// Delete none of another cluster's segments until the operator confirms.
	hold := r.Fenced || r.StateFromOther
	return RestorePlan{BeginTerm: hold || r.Forks, Hold: hold}
}

// TakeOver compares a store with the cluster that takes it over.
type TakeOver struct {
	Inventory backup.Inventory
	Catalog   []*catalog.Segment         // all that the cluster lists
	Logs      map[topicpartition.Key]Log // of the partitions whose leaders have responded

	// KeepUnlisted makes the cluster continue the other writer's segments too, as a repair does. The fields
	// below apply only then.
	KeepUnlisted bool
	// DivergedFrom has the start offset of the first segment that contradicts a partition's log.
	DivergedFrom map[Partition]int64
	// Restored divides the segments as the restored state's history does. With nil, that is the newest history.
	Restored *backup.Fork
}

// Log has the offsets of a leader's log.
type Log struct{ StartOffset, LocalStartOffset, HighWatermark int64 }

// needs reports whether a segment has undeleted records that the leader's disk lacks. The zero Log needs all.
func (l Log) needs(c *catalog.Segment) bool {
	from := max(c.StartOffset, l.StartOffset)
	return from < c.EndOffset && (from < l.LocalStartOffset || l.HighWatermark < c.EndOffset)
}

// Partition identifies a partition in the store.
type Partition struct {
	TopicPrefix string
	Index       int32
}

func (t TakeOver) listed() map[uuid.UUID]bool {
	listed := map[uuid.UUID]bool{}
	for _, c := range t.Catalog {
		listed[c.ID] = true
	}
	return listed
}

// Unlisted returns the segments that may contradict the cluster's logs, the last of each partition first.
func (t TakeOver) Unlisted() map[Partition][]layout.Name {
	listed, unlisted := t.listed(), map[Partition][]layout.Name{}
	for _, c := range t.Inventory {
		if c.Complete && c.Current && !listed[c.ID] {
			p := Partition{c.TopicPrefix, c.Index}
			unlisted[p] = append(unlisted[p], c.Name)
		}
	}
	for _, names := range unlisted {
		slices.SortFunc(names, func(a, b layout.Name) int {
			return cmp.Or(cmp.Compare(b.StartOffset, a.StartOffset), a.ID.Compare(b.ID))
		})
	}
	return unlisted
}

// Match is the result of comparing a segment with a log, at the last offset that both have.
type Match int

// The results.
const (
	Same Match = iota
	Different
	Unreadable
)

// Divergence returns a partition's entry of DivergedFrom, given its Unlisted segments.
func Divergence(unlisted []layout.Name, logEndOffset int64, compare func(layout.Name) (Match, error)) (from int64, diverged bool, _ error) {
	for _, n := range unlisted {
		// The log has nothing to compare. The segment continues it if the earlier ones do.
		if n.StartOffset >= logEndOffset {
			continue
		}
		match, err := compare(n)
		if err != nil {
			return 0, false, err
		}
		// Two logs with the same batch at an offset are the same before it.
		if match == Same {
			break
		}
		if match == Different {
			from = n.StartOffset
			diverged = true
		}
	}
	return from, diverged, nil
}

// continuation returns the function that says which segments belong to the cluster's history.
func (t TakeOver) continuation() func(backup.StoredSegment) bool {
	listed, restored := t.listed(), map[uuid.UUID]bool{}
	if t.Restored != nil {
		for _, id := range t.Restored.Own {
			restored[id] = true
		}
	}
	return func(c backup.StoredSegment) bool {
		from, diverged := t.DivergedFrom[Partition{c.TopicPrefix, c.Index}]
		switch {
		case listed[c.ID]:
			return true
		case !t.KeepUnlisted:
			return false
		case diverged && c.StartOffset >= from: // a later restore would join the records of two logs
			return false
		case t.Restored != nil:
			return restored[c.ID]
		}
		return c.Current
	}
}

// Plan returns the fork after the history previous, and the damage that the take-over makes final.
func (t TakeOver) Plan(previous string) (fork backup.Fork, damage []backup.Loss) {
	continues := t.continuation()
	setAside := partitionSpans{}
	for _, c := range t.Inventory {
		// An unfinished upload has no readable record, and an earlier fork has already set aside the rest.
		if c.Complete && c.Current && !continues(c) {
			setAside.add(c.TopicPrefix, c.Index, c.StartOffset)
		}
	}
	fork, _ = t.Inventory.Divide(previous, continues)
	return fork, slices.Concat(setAside.describe("another writer's records are set aside"),
		t.lost().describe("the store has lost this cluster's records; those that are still on a disk are uploaded again"))
}

// lost returns the segments that the store lacks, in the partitions that cannot upload all of them again.
func (t TakeOver) lost() partitionSpans {
	gone := map[topicpartition.Key][]*catalog.Segment{}
	for _, c := range t.Catalog {
		// Any other state means that no reader relies on the objects.
		if c.State == catalog.Copied && !t.Inventory[c.ID].Complete {
			gone[c.Key] = append(gone[c.Key], c)
		}
	}
	lost := partitionSpans{}
	for key, segments := range gone {
		if !slices.ContainsFunc(segments, t.Logs[key].needs) {
			continue
		}
		for _, c := range segments { // all, or an election would change the text that the operator has accepted
			lost.add(layout.TopicPrefix(c.Topic, c.TopicID), c.Index, c.StartOffset)
		}
	}
	return lost
}

// partitionSpans has the start offsets of some segments, by topic and partition.
type partitionSpans map[string]map[int32][]int64

func (p partitionSpans) add(topicPrefix string, index int32, startOffset int64) {
	topic := layout.TopicOf(topicPrefix)
	if p[topic] == nil {
		p[topic] = map[int32][]int64{}
	}
	p[topic][index] = append(p[topic][index], startOffset)
}

func (p partitionSpans) describe(what string) (damage []backup.Loss) {
	for _, topic := range slices.Sorted(maps.Keys(p)) {
		for _, index := range slices.Sorted(maps.Keys(p[topic])) {
			starts := p[topic][index]
			loss := backup.LossIn(topic, index, "from offset %d on (segments: %d): %s", slices.Min(starts), len(starts), what)
			damage = append(damage, loss.AsDamage())
		}
	}
	return damage
}
