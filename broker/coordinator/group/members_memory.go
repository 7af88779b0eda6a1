package group

// A client decides how large its subscription is, and how many consumers it leaves open. So each group
// keeps an estimate of what its members hold, and a node that is short of memory admits no further ones.

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/protocol/logrecord"
)

// The memory of each item, without its texts.
const (
	memberBytes    = 1024 // with its timers and its entries in the group's maps
	pendingBytes   = 192  // a member ID that has been issued
	itemBytes      = 48   // an element of a list, such as a protocol or an assignment's topic
	entryBytes     = 64   // an entry of a map, such as an assigned partition or a subscribed topic
	decodedPerByte = 4    // of a record or request that consists of many short names
)

// membersUsage is what the members of one group hold.
type membersUsage struct {
	bytes int64
	total *int64 // the machine's sum, which includes bytes; nil while the group is in no machine
}

func (u *membersUsage) usage() *membersUsage { return u }

func (u *membersUsage) addBytes(n int64) {
	u.bytes += n
	if u.total != nil {
		*u.total += n
	}
}

// countIn moves the bytes to another sum, which may be nil.
func (u *membersUsage) countIn(total *int64) {
	bytes := u.bytes
	u.addBytes(-bytes)
	u.total = total
	u.addBytes(bytes)
}

// MemberBytes estimates the memory of all members, with their subscriptions and assignments.
func (m *Machine) MemberBytes() int64 { return m.memberBytes }

// admitMember fails if the sender of a join is new to its group, and the node has no room for it. A member
// that the group has is always admitted, or a rebalance on a full node would empty the group.
func (o *op) admitMember(groupID, memberID string, instanceID *string, subscriptionBytes int64) error {
	if g := o.groups[groupID]; g != nil && g.hasMember(memberID, instanceID) || o.env.HasRoomForMember(subscriptionBytes) {
		return nil
	}
	return errorf(kerr.GroupMaxSizeReached, "The coordinator has no memory for another group member.")
}

func (g *classicGroup) hasMember(id string, instanceID *string) bool {
	return g.byID[id] != nil || instanceID != nil && g.static[*instanceID] != ""
}

func (r *roster[M]) hasMember(id string, instanceID *string) bool {
	return r.members[id] != nil || r.staticMember(instanceID) != nil
}

func (g *shareGroup) hasMember(id string, _ *string) bool { return g.members[id] != nil }

func (m *member) bytes() int64 {
	bytes := memberBytes + textBytes(&m.id, m.instanceID, &m.clientID) + int64(len(m.assignment))
	for _, p := range m.protocols {
		bytes += itemBytes + int64(len(p.name)+len(p.metadata))
	}
	return bytes
}

func (r *JoinRequest) subscriptionBytes() (bytes int64) {
	for _, p := range r.Protocols {
		bytes += itemBytes + int64(len(p.Name)+len(p.Metadata))
	}
	return bytes
}

func (g *classicGroup) subscribedBytes() (bytes int64) {
	for topic := range g.subscribed {
		bytes += entryBytes + int64(len(topic))
	}
	return bytes
}

// swapCounted is recordedGroup.swap, with the change of memory.
func swapCounted(g recordedGroup, key logrecord.GroupStateKey, value logrecord.GroupStateValue) (previous logrecord.GroupStateValue) {
	before := g.bytesWith(key.Item)
	previous = g.swap(key, value)
	g.usage().addBytes(g.bytesWith(key.Item) - before)
	return previous
}

func (g *consumerGroup) bytesWith(item string) int64 {
	bytes := int64(entryBytes*(len(g.topics)+len(g.owners))+itemBytes*len(g.targets[item])) + namesBytes(g.matches(item))
	m := g.members[item]
	if m == nil {
		return bytes
	}
	bytes += memberBytes + textBytes(&m.id, m.InstanceID, m.RackID, &m.ClientID, m.Regex) + namesBytes(m.Topics)
	if m.Classic != nil {
		for _, p := range m.Classic.Protocols {
			bytes += itemBytes + int64(len(p.Name)+len(p.Subscription))
		}
	}
	return bytes + int64(entryBytes*(len(m.assigned)+len(m.revoking)))
}

func (g *shareGroup) bytesWith(item string) int64 {
	bytes := int64(entryBytes*len(g.topics)) + assignmentBytes(g.targets[item])
	if a := g.assignments[item]; a != nil {
		bytes += assignmentBytes(&a.TargetAssignment)
	}
	if m := g.members[item]; m != nil {
		bytes += memberBytes + textBytes(&item, m.RackID, &m.ClientID) + namesBytes(m.Topics)
	}
	return bytes
}

// bytesWith counts the topology only while the group has members, so that an idle group refuses nobody.
func (g *streamsGroup) bytesWith(item string) int64 {
	bytes := int64(entryBytes * (len(g.active) + len(g.hosted) + len(g.targets[item])))
	if len(g.members) > 0 {
		bytes += g.topology.bytes + g.description.bytes
	}
	m := g.members[item]
	if m == nil {
		return bytes
	}
	bytes += memberBytes + textBytes(&m.id, m.InstanceID, m.RackID, &m.ClientID, &m.ProcessID)
	for _, tag := range m.ClientTags {
		bytes += itemBytes + int64(len(tag.Key)+len(tag.Value))
	}
	// A member reports an offset and an end offset for each of its tasks.
	return bytes + int64(3*entryBytes*(len(m.Assigned)+len(m.Revoking)))
}

// topologyBytes is 0 for nil.
func topologyBytes(t *logrecord.StreamsTopology) int64 {
	if t == nil {
		return 0
	}
	return int64(memberBytes*len(t.Subtopologies) + decodedPerByte*len(logrecord.AppendGroupStateValue(nil, t)))
}

// assignmentBytes is 0 for nil.
func assignmentBytes(a *logrecord.TargetAssignment) (bytes int64) {
	if a == nil {
		return 0
	}
	for _, t := range a.Topics {
		bytes += entryBytes + int64(4*len(t.Partitions))
	}
	return bytes
}

func namesBytes(names []string) (bytes int64) {
	for _, name := range names {
		bytes += itemBytes/2 + int64(len(name))
	}
	return bytes
}

// textBytes skips nil.
func textBytes(texts ...*string) (bytes int64) {
	for _, text := range texts {
		if text != nil {
			bytes += int64(len(*text))
		}
	}
	return bytes
}
