package plan

// A repair brings back what a cluster has lost, and nothing that was deleted on purpose. It tells the two
// apart with a third state, the base: the last one whose contents the cluster has had.

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// Age is how a cluster's metadata relates to the state in the store.
type Age string

// The ages.
const (
	// Current metadata is at least as new as the state, so what it lacks has been deleted.
	Current Age = "current"
	// Behind is that of a cold backup, or of a quorum that was recovered from a stale survivor.
	Behind Age = "behind"
	// Fresh is that of a new cluster, whose restore has not finished.
	Fresh Age = "fresh"
)

// Standing is what a cluster's metadata and the store say about the cluster.
type Standing struct {
	Fenced   bool           // it may not write to the store
	Claimed  bool           // it has begun a term
	Held     bool           // it waits for a confirmation
	Restored bool           // the store has its mark backup.Restored
	Record   *backup.Repair // that of its unfinished repair, or nil
}

// Resumes reports whether an earlier repair has taken the store over, and has not finished. A cluster that is
// not held has been confirmed since, or is not the one that wrote the record.
func (s Standing) Resumes() bool { return s.Record != nil && s.Held && !s.Fenced }

// established reports whether the cluster's own states are whole.
func (s Standing) established() bool { return s.Claimed && (!s.Held || s.Restored) }

// Query returns how a cluster of a generation surveys the store. Only a repair needs a standing.
func (s Standing) Query(r backup.Request, own uuid.UUID) (backup.Query, error) {
	q := backup.Query{Selection: r.Selection, Own: own, Preview: r.DryRun && !r.Whole(), NewestOffsets: r.NewestOffsets}
	switch {
	case !s.established() && !s.Resumes():
	// A restore deletes nothing, so a cluster with a history of its own would keep whatever is later.
	case !r.At.IsZero():
		return q, errors.New("only a new cluster can be restored to a time as a whole: name the topics or, if it has been restored already, leave out --at")
	case s.Resumes():
		q.Resumed = s.Record.State
	case s.Fenced: // the newest state may be a successor's
		q.Own = uuid.Zero
	default:
		q.PrefersOwn = true
	}
	return q, nil
}

// Age takes whether the state to restore is the cluster's own.
func (s Standing) Age(ownState bool) Age {
	switch {
	case s.Resumes():
		return Behind
	case !s.established() && !ownState:
		return Fresh
	case s.Fenced:
		return Behind
	}
	return Current
}

// States has the three states that a repair compares.
type States struct {
	Stored *backup.State
	Base   *backup.State // has only the deletions of a new cluster, and is Stored if the metadata is current
	Live   *backup.State
}

func topicsByID(state *backup.State) map[uuid.UUID]backup.Topic {
	topics := map[uuid.UUID]backup.Topic{}
	for _, t := range state.Topics {
		topics[t.ID] = t
	}
	return topics
}

// Added returns those of the store's topics that come back whole, with their groups. The cluster may have
// some of them from an interrupted repair.
func (m States) Added(age Age, topics []uuid.UUID) map[uuid.UUID]bool {
	added, base := map[uuid.UUID]bool{}, topicsByID(m.Base)
	for _, d := range m.Base.Deleted {
		base[d.ID] = backup.Topic{}
	}
	for _, id := range topics {
		// Current metadata has also had the topics that were created after the state.
		if _, known := base[id]; !known && age != Current {
			added[id] = true
		}
	}
	return added
}

// TopicChange is a change to a topic that the cluster has forgotten.
type TopicChange struct {
	Name       string
	Partitions int32              // the new number, or 0
	Configs    map[string]*string // nil deletes one
}

// NextPartitions returns the number of partitions to ask for, for a topic that has some. A controller
// refuses a request that adds too many.
func (c TopicChange) NextPartitions(has int) int {
	return min(int(c.Partitions), has+metadata.PartitionsPerStep)
}

// TopicChanges returns the changes between the base and the stored state, except where the cluster has made
// its own. Without them, an earlier retention would delete the records that have come back. It also names the
// topics whose deletion the cluster has forgotten, which stay because they may have new records.
func (m States) TopicChanges() (changes []TopicChange, undeleted []string) {
	base, stored := topicsByID(m.Base), topicsByID(m.Stored)
	for _, live := range m.Live.Topics {
		before, known := base[live.ID]
		after, stays := stored[live.ID]
		if !stays {
			if known {
				undeleted = append(undeleted, live.Name)
			}
			continue
		}
		change := TopicChange{Name: live.Name, Configs: map[string]*string{}}
		if after.Partitions > live.Partitions {
			change.Partitions = after.Partitions
		}
		if known {
			change.Configs = configChanges(before.Configs, after.Configs, live.Configs)
		}
		if change.Partitions > 0 || len(change.Configs) > 0 {
			changes = append(changes, change)
		}
	}
	return changes, undeleted
}

func configChanges(base, stored, live map[string]string) map[string]*string {
	changes := map[string]*string{}
	same := func(a, b map[string]string, key string) bool {
		one, inA := a[key]
		other, inB := b[key]
		return inA == inB && one == other
	}
	for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(base)), maps.Keys(stored)) {
		if same(base, stored, key) || !same(base, live, key) {
			continue
		}
		changes[key] = nil
		if value, set := stored[key]; set {
			changes[key] = &value
		}
	}
	return changes
}

func (c TopicChange) String() string {
	parts := slices.Sorted(maps.Keys(c.Configs))
	if c.Partitions > 0 {
		parts = append(parts, fmt.Sprintf("%d partitions", c.Partitions))
	}
	return fmt.Sprintf("later changes to topic %s: %s", c.Name, backup.Some(parts))
}
