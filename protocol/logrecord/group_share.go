package logrecord

import "sluice/protocol/uuid"

// The record types in __consumer_offsets that hold the state of a share group (KIP-932). The two
// target records have the values TargetEpoch and TargetAssignment.
const (
	KeyShareMember            int16 = 10
	KeyShareGroupEpoch        int16 = 11
	KeyShareTargetEpoch       int16 = 12
	KeyShareTargetAssignment  int16 = 13
	KeyShareCurrentAssignment int16 = 14
	KeySharePartitions        int16 = 15
)

// IsShare reports whether the record belongs to a share group.
func (k GroupStateKey) IsShare() bool {
	return k.Type >= KeyShareMember && k.Type <= KeySharePartitions
}

// ShareMember is the value of KeyShareMember.
type ShareMember struct {
	RackID     *string
	ClientID   string
	ClientHost string
	Topics     []string
}

func (v *ShareMember) code(c *coder) {
	c.nullableString(&v.RackID)
	c.string(&v.ClientID)
	c.string(&v.ClientHost)
	c.strings(&v.Topics)
	c.stateTags()
}

// ShareGroupEpoch is the value of KeyShareGroupEpoch.
type ShareGroupEpoch struct {
	Epoch        int32
	MetadataHash int64
}

func (v *ShareGroupEpoch) code(c *coder) {
	c.int32(&v.Epoch)
	c.int64(&v.MetadataHash)
	c.stateTags()
}

// ShareAssignment is the value of KeyShareCurrentAssignment.
type ShareAssignment struct {
	MemberEpoch         int32
	PreviousMemberEpoch int32
	State               int8 // always 0, stable
	TargetAssignment
}

func (v *ShareAssignment) code(c *coder) {
	c.int32(&v.MemberEpoch)
	c.int32(&v.PreviousMemberEpoch)
	c.int8(&v.State)
	v.TargetAssignment.code(c)
}

// SharePartitions is the value of KeySharePartitions: the partitions for which the share
// coordinator has, or may have, state of the group.
type SharePartitions struct {
	Initializing, Initialized []ShareTopic
	Deleting                  []ShareTopic // whole topics; Partitions is not stored
}

// ShareTopic lists partitions of one topic.
type ShareTopic struct {
	ID         uuid.UUID
	Name       string
	Partitions []int32
}

func (v *SharePartitions) code(c *coder) {
	for _, list := range []*[]ShareTopic{&v.Initializing, &v.Initialized, &v.Deleting} {
		codeList(c, list, false, minAssignedTopicBytes, func(t *ShareTopic) {
			c.uuid(&t.ID)
			c.string(&t.Name)
			if list != &v.Deleting {
				c.int32s(&t.Partitions)
			}
			c.stateTags()
		})
	}
	c.stateTags()
}
