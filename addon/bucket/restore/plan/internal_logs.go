package plan

import (
	"cmp"
	"fmt"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/sharestate"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

// InternalLogs tells what the topics of the groups and schemas have lost since a state.
type InternalLogs struct {
	Topic func(name string) (*metadata.Topic, bool) // of the cluster
	State *backup.State
	// Surviving has, for each partition that responds, the end of the records that it had for the state.
	Surviving map[topicpartition.Key]int64
	// Behind means that the cluster's metadata is older than the state. It has then never had an internal
	// topic that it lacks, and otherwise the operator has deleted it.
	Behind bool
}

// LogStatus is what has become of the records that a partition had for a state.
type LogStatus int

// A higher value outweighs a lower one.
const (
	LogIntact LogStatus = iota
	LogTruncated
	LogUnknown // it has no leader that responds
)

// status takes a topic and the key that selects one of its partitions. from is where a truncation begins.
func (l InternalLogs) status(topic, key string) (status LogStatus, from int64) {
	t, exists := l.Topic(topic)
	if !exists || len(l.State.Ends[t.ID]) != len(t.Partitions) {
		if l.Behind {
			return LogTruncated, 0
		}
		return LogIntact, 0
	}
	index := int32(0)
	if topic != owntopic.Schemas {
		index = machine.PartitionFor(key, int32(len(t.Partitions)))
	}
	from, known := l.Surviving[topicpartition.Key{TopicID: t.ID, Index: index}]
	switch end := l.State.Ends[t.ID][index].Offset; {
	case !known:
		return LogUnknown, 0
	case from < end:
		return LogTruncated, from
	}
	return LogIntact, 0
}

// AnyTruncated reports whether a partition has lost records.
func (l InternalLogs) AnyTruncated() bool {
	for k, offset := range l.Surviving {
		if offset < l.State.Ends[k.TopicID][k.Index].Offset {
			return true
		}
	}
	return false
}

// ofOffset returns the status of the logs that hold a group's offset.
func (l InternalLogs) ofOffset(g backup.Group, o backup.Offset) LogStatus {
	status, _ := l.status(owntopic.Offsets, g.Name)
	if t, exists := l.Topic(o.Topic); exists && g.Share {
		share, _ := l.status(owntopic.ShareState, sharestate.CoordinatorKey(sharestate.Key{Group: g.Name, Topic: t.ID, Partition: o.Partition}))
		status = max(status, share)
	}
	return status
}

// OfGroup returns the status of all logs that hold a group's offsets.
func (l InternalLogs) OfGroup(g backup.Group) (status LogStatus) {
	for _, o := range g.Offsets {
		status = max(status, l.ofOffset(g, o))
	}
	return status
}

// CompareGroups compares the state's groups with the live ones.
func (l InternalLogs) CompareGroups(live []backup.Group) GroupView {
	same := map[string]bool{}
	for _, t := range l.State.Topics {
		now, exists := l.Topic(t.Name)
		same[t.Name] = exists && now.ID == t.ID
	}
	return GroupView{
		Stored: l.State.Groups, Lost: l.State.LostGroups(), Live: live,
		Truncated: func(g backup.Group, o backup.Offset) bool { return l.ofOffset(g, o) == LogTruncated },
		SameTopic: func(name string) bool { return same[name] },
	}
}

// KeepLostGroups adds to the next state the offsets that its groups have lost, except those of the groups that
// a restore has settled. Read the groups before the logs, or it would miss a loss in between.
func (l InternalLogs) KeepLostGroups(state *backup.State, settled map[string]bool) error {
	previous := l.State
	if i := slices.IndexFunc(previous.Groups, func(g backup.Group) bool { return l.OfGroup(g) == LogUnknown }); i >= 0 {
		return fmt.Errorf("the partition with the offsets of group %s does not respond", previous.Groups[i].Name)
	}
	groups := l.CompareGroups(state.Groups)
	groups.Stored = slices.DeleteFunc(slices.Clone(groups.Stored), func(g backup.Group) bool { return settled[g.Name] })
	var lost []backup.LostGroup
	state.Groups, lost = groups.Merge()
	if len(lost) > 0 {
		state.Lost = &backup.Lost{Groups: lost, Ends: previous.EndsOfGroups()}
	}
	return nil
}

// KeepOffsetsOfDeleted gives the next state the stored offsets in those of its topics that have been deleted
// since it was read. The deletion has removed the live ones, and a restore of such a topic uses this state.
func (l InternalLogs) KeepOffsetsOfDeleted(state *backup.State) {
	stored, deleted := topicsByID(l.State), map[string]bool{}
	for _, t := range state.Topics {
		now, exists := l.Topic(t.Name)
		deleted[t.Name] = stored[t.ID].ID == t.ID && (!exists || now.ID != t.ID)
	}
	state.Groups, _ = withOffsets(state.Groups, l.State.Groups, deleted)
}

// KeepRefused adds to the next state, as lost, the offsets that a restore could not set. It follows
// KeepLostGroups.
func KeepRefused(state *backup.State, refused []backup.Group) {
	topics := map[string]bool{}
	for _, t := range state.Topics {
		topics[t.Name] = true
	}
	var lost []backup.LostGroup
	state.Groups, lost = withOffsets(state.Groups, refused, topics)
	lost = slices.DeleteFunc(lost, func(g backup.LostGroup) bool { return state.Lost.HasGroup(g.Name) })
	if len(lost) == 0 {
		return
	}
	lost = append(lost, state.LostGroups()...)
	slices.SortFunc(lost, func(a, b backup.LostGroup) int { return cmp.Compare(a.Name, b.Name) })
	state.Lost = &backup.Lost{Groups: lost, Ends: state.EndsOfGroups()}
}

// withOffsets is GroupView.Merge for all stored offsets in some topics.
func withOffsets(live, stored []backup.Group, topics map[string]bool) ([]backup.Group, []backup.LostGroup) {
	return GroupView{
		Stored: stored, Live: live,
		Truncated: func(backup.Group, backup.Offset) bool { return true },
		SameTopic: func(name string) bool { return topics[name] },
	}.Merge()
}

// A SchemaLoss says which stored schemas the cluster may lack. The zero value stands for none.
type SchemaLoss struct {
	Key  string
	From int64 // the records of _schemas from this offset on are newer than the stored ones
}

// SchemaLoss compares _schemas with the state. known is false if the topic does not respond.
func (l InternalLogs) SchemaLoss() (loss SchemaLoss, known bool) {
	t, exists := l.Topic(owntopic.Schemas)
	same := exists && t.ID == l.State.SchemasAt.Topic
	switch status, from := l.status(owntopic.Schemas, ""); {
	case status == LogUnknown:
		return SchemaLoss{}, false
	case status == LogTruncated && l.State.Schemas != "":
		return SchemaLoss{l.State.Schemas, from}, true
	case l.State.Lost != nil && same: // the deletion of the topic gives the schemas up
		return SchemaLoss{l.State.Lost.Schemas, l.State.Lost.SchemasFrom}, true
	}
	return SchemaLoss{}, true
}

// SchemasAfter is SchemaLoss for a cluster with older metadata, or a new one. Such a cluster gives the leader
// epochs of the lost records to new ones, so only the base says which records are certainly old.
func (l InternalLogs) SchemasAfter(base *backup.State) SchemaLoss {
	loss := SchemaLoss{Key: l.State.Schemas}
	if t, exists := l.Topic(owntopic.Schemas); exists && t.ID == base.SchemasAt.Topic {
		loss.From = base.SchemasAt.End
	}
	if status, from := l.status(owntopic.Schemas, ""); status == LogTruncated {
		loss.From = min(loss.From, from)
	}
	return loss
}
