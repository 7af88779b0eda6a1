// Package groups describes groups of every type, defines their lag, and resets and deletes their
// offsets. Listing and deleting groups have no rules of their own, so callers use kadm for those.
// The package has no state.
package groups

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/offsets"
	"sluice/protocol/ext/queuewire"
)

// Type is the protocol of a group, in lower case as ListGroups reports it.
type Type string

// The types of groups.
const (
	Classic  Type = "classic"
	Consumer Type = "consumer" // KIP-848
	Share    Type = "share"    // KIP-932
	Streams  Type = "streams"  // KIP-1071
)

// Unknown stands for an offset, a lag or an epoch that does not exist or could not be read.
const Unknown = -1

// Group is a group as its coordinator describes it.
type Group struct {
	ID          string
	Type        Type // empty if the group does not exist
	State       string
	Assignor    string
	Coordinator kgo.BrokerMetadata // DescribeOn sets only NodeID

	Epoch, TargetEpoch int32 // Unknown except in a consumer group

	// Members is sorted: static members by instance ID, then the others by member ID.
	Members []Member
	// Partitions is sorted by topic and partition. It has those with a stored offset or an owner;
	// SetLag adds the other partitions of the group's topics.
	Partitions []Partition

	// Err is the coordinator's first error for this group, in which case the rest is incomplete.
	Err error
}

// RedrivenQueue returns the queue whose redrives the group records, or "". It goes by the name, which is reserved.
// Such a group never has members, and its lag is the queue's dead letters.
func (g *Group) RedrivenQueue() string {
	if len(g.Members) > 0 {
		return ""
	}
	return queuewire.RedrivenQueue(g.ID)
}

// Member is a member of a group.
type Member struct {
	ID, ClientID, Host string
	InstanceID         string // empty unless the member is static

	Subscription []string       // the topics that it names; none in a streams group
	Assignment   kadm.TopicsSet // in a streams group, the inputs of the active tasks

	Epoch  int32          // Unknown except in a consumer group
	Target kadm.TopicsSet // nil except in a consumer group
}

// Assigned returns the number of partitions in the member's assignment.
func (m Member) Assigned() int {
	n := 0
	for _, partitions := range m.Assignment {
		n += len(partitions)
	}
	return n
}

// Partition is a group's position in a partition.
type Partition struct {
	Topic     string
	Partition int32

	// Stored reports whether the coordinator listed the partition with the group's offsets. It lists
	// only topics that the caller may describe, whereas an assignment can name any topic.
	Stored bool
	// Committed is the next offset to read, or Unknown. In a share group it is the start offset,
	// which is Unknown until the first fetch even though the partition is Stored.
	Committed   int64
	LeaderEpoch int32 // of the commit, or Unknown

	// Owner is the member that the partition is assigned to, or nil. It is always nil in a share
	// group, whose members share partitions.
	Owner *Member

	// Start and End are the log's, and Unknown until SetLag. So is Lag, except in a share group.
	Start, End, Lag int64

	Err error // why the committed offset or the log could not be read
}

func newGroup(id string, t Type) *Group {
	return &Group{ID: id, Type: t, Epoch: Unknown, TargetEpoch: Unknown}
}

func newPartition(topic string, partition int32) Partition {
	return Partition{
		Topic: topic, Partition: partition,
		Committed: Unknown, LeaderEpoch: Unknown, Start: Unknown, End: Unknown, Lag: Unknown,
	}
}

func (p Partition) compare(q Partition) int {
	return cmp.Or(cmp.Compare(p.Topic, q.Topic), cmp.Compare(p.Partition, q.Partition))
}

// Exists reports whether the coordinator knows the group.
func (g *Group) Exists() bool { return g.Type != "" }

// Stored returns the partitions for which the group has a stored offset.
func (g *Group) Stored() offsets.Selection {
	stored := offsets.Selection{}
	for _, p := range g.Partitions {
		if p.Stored {
			stored[p.Topic] = append(stored[p.Topic], p.Partition)
		}
	}
	return stored
}

// Position returns the entry of a partition, or one with unknown offsets if the group has none.
func (g *Group) Position(topic string, partition int32) Partition {
	if p := g.find(topic, partition); p != nil {
		return *p
	}
	return newPartition(topic, partition)
}

// find returns the entry of a partition, or nil.
func (g *Group) find(topic string, partition int32) *Partition {
	i, ok := slices.BinarySearchFunc(g.Partitions, newPartition(topic, partition), Partition.compare)
	if !ok {
		return nil
	}
	return &g.Partitions[i]
}

// include adds those of the partitions that the group lacks, and sorts Partitions. The sort is
// stable, so an existing entry precedes its blank duplicate and survives the compaction.
func (g *Group) include(partitions kadm.TopicsSet) {
	partitions.Each(func(topic string, partition int32) {
		g.Partitions = append(g.Partitions, newPartition(topic, partition))
	})
	slices.SortStableFunc(g.Partitions, Partition.compare)
	g.Partitions = slices.CompactFunc(g.Partitions, func(p, q Partition) bool { return p.compare(q) == 0 })
}

// finish joins the members with the offsets. It sorts Members first, because Owner points into it.
func (g *Group) finish() {
	slices.SortFunc(g.Members, func(a, b Member) int {
		if (a.InstanceID == "") != (b.InstanceID == "") {
			return cmp.Compare(b.InstanceID, a.InstanceID) // the empty ID sorts last
		}
		return cmp.Or(cmp.Compare(a.InstanceID, b.InstanceID), cmp.Compare(a.ID, b.ID))
	})
	assigned := kadm.TopicsSet{}
	for _, m := range g.Members {
		assigned.Merge(m.Assignment)
	}
	g.include(assigned)
	if g.Type == Share {
		return
	}
	for i, m := range g.Members {
		m.Assignment.Each(func(topic string, partition int32) { g.find(topic, partition).Owner = &g.Members[i] })
	}
}
