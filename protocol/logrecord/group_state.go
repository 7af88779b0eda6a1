package logrecord

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"sluice/internal/assert"
)

// The record types in __consumer_offsets that hold the state of a consumer group (KIP-848).
const (
	KeyConsumerGroupEpoch        int16 = 3
	KeyConsumerGroupTopics       int16 = 4
	KeyConsumerMember            int16 = 5
	KeyConsumerTargetEpoch       int16 = 6
	KeyConsumerTargetAssignment  int16 = 7
	KeyConsumerCurrentAssignment int16 = 8
	KeyConsumerRegex             int16 = 16
)

// groupStateTypes describes the records of groups whose partitions the coordinator assigns. A key
// is a group ID and at most one more string; a value is flexible and has only version 0.
var groupStateTypes = map[int16]struct {
	schema   string // Kafka's name
	hasItem  bool
	newValue func() GroupStateValue
}{
	KeyStreamsGroupEpoch:        {"StreamsGroupMetadata", false, func() GroupStateValue { return new(StreamsGroupEpoch) }},
	KeyStreamsMember:            {"StreamsGroupMemberMetadata", true, func() GroupStateValue { return new(StreamsMember) }},
	KeyStreamsTargetEpoch:       {"StreamsGroupTargetAssignmentMetadata", false, func() GroupStateValue { return new(TargetEpoch) }},
	KeyStreamsTargetAssignment:  {"StreamsGroupTargetAssignmentMember", true, func() GroupStateValue { return new(StreamsTasks) }},
	KeyStreamsCurrentAssignment: {"StreamsGroupCurrentMemberAssignment", true, func() GroupStateValue { return new(StreamsAssignment) }},
	KeyStreamsTopology:          {"StreamsGroupTopology", false, func() GroupStateValue { return new(StreamsTopology) }},

	KeyConsumerGroupEpoch:        {"ConsumerGroupMetadata", false, func() GroupStateValue { return new(ConsumerGroupEpoch) }},
	KeyConsumerGroupTopics:       {"ConsumerGroupPartitionMetadata", false, func() GroupStateValue { return new(ConsumerGroupTopics) }},
	KeyConsumerMember:            {"ConsumerGroupMemberMetadata", true, func() GroupStateValue { return new(ConsumerMember) }},
	KeyConsumerTargetEpoch:       {"ConsumerGroupTargetAssignmentMetadata", false, func() GroupStateValue { return new(TargetEpoch) }},
	KeyConsumerTargetAssignment:  {"ConsumerGroupTargetAssignmentMember", true, func() GroupStateValue { return new(TargetAssignment) }},
	KeyConsumerCurrentAssignment: {"ConsumerGroupCurrentMemberAssignment", true, func() GroupStateValue { return new(ConsumerAssignment) }},
	KeyConsumerRegex:             {"ConsumerGroupRegularExpression", true, func() GroupStateValue { return new(ResolvedRegex) }},

	KeyShareMember:            {"ShareGroupMemberMetadata", true, func() GroupStateValue { return new(ShareMember) }},
	KeyShareGroupEpoch:        {"ShareGroupMetadata", false, func() GroupStateValue { return new(ShareGroupEpoch) }},
	KeyShareTargetEpoch:       {"ShareGroupTargetAssignmentMetadata", false, func() GroupStateValue { return new(TargetEpoch) }},
	KeyShareTargetAssignment:  {"ShareGroupTargetAssignmentMember", true, func() GroupStateValue { return new(TargetAssignment) }},
	KeyShareCurrentAssignment: {"ShareGroupCurrentMemberAssignment", true, func() GroupStateValue { return new(ShareAssignment) }},
	KeySharePartitions:        {"ShareGroupStatePartitionMetadata", false, func() GroupStateValue { return new(SharePartitions) }},
}

// GroupStateKey is the key of a record that holds part of a non-classic group's state.
type GroupStateKey struct {
	Type  int16
	Group string
	Item  string // the member ID or regular expression, for types that have one
}

// Schema returns Kafka's name for the record type.
func (k GroupStateKey) Schema() string { return groupStateTypes[k.Type].schema }

// GroupStateValue is the value that belongs to a GroupStateKey.
type GroupStateValue interface{ code(*coder) }

// IsGroupState reports whether ParseGroupState decodes the record.
func (k GroupKey) IsGroupState() bool {
	_, ok := groupStateTypes[k.Type]
	return ok
}

// ParseGroupState decodes a record for which GroupKey.IsGroupState is true. A tombstone has a nil
// value. The results share no memory with the arguments.
func ParseGroupState(key, value []byte) (GroupStateKey, GroupStateValue, error) {
	c := coder{r: kbin.Reader{Src: key}}
	k := GroupStateKey{Type: c.r.Int16(), Group: c.r.String()}
	t, ok := groupStateTypes[k.Type]
	if !ok {
		return k, nil, fmt.Errorf("record type %d holds no group state", k.Type)
	}
	if t.hasItem {
		k.Item = c.r.String()
	}
	if err := c.complete(); err != nil {
		return k, nil, fmt.Errorf("%s key: %w", t.schema, err)
	}
	if value == nil {
		return k, nil, nil
	}
	v := t.newValue()
	err := checkValueVersion(value, 0)
	if err == nil {
		c.r.Src = value[2:]
		v.code(&c)
		err = c.complete()
	}
	if err != nil {
		return k, nil, fmt.Errorf("%s value of group %q: %w", t.schema, k.Group, err)
	}
	return k, v, nil
}

// AppendGroupStateKey appends the encoding of k.
func AppendGroupStateKey(dst []byte, k GroupStateKey) []byte {
	assert.That(max(len(k.Group), len(k.Item)) <= maxStringBytes, "string too long for a record key")
	dst = kbin.AppendString(kbin.AppendInt16(dst, k.Type), k.Group)
	if groupStateTypes[k.Type].hasItem {
		dst = kbin.AppendString(dst, k.Item)
	}
	return dst
}

// AppendGroupStateValue appends the encoding of v.
func AppendGroupStateValue(dst []byte, v GroupStateValue) []byte {
	c := coder{writing: true, dst: kbin.AppendInt16(dst, 0)}
	v.code(&c)
	return c.dst
}

// stateTags ends a structure of a group state value. Unknown tags are dropped, as in Kafka: the
// coordinator writes new values and never copies a record.
func (c *coder) stateTags(known ...tagged) {
	var unknown Tags
	c.tags(0, &unknown, known...)
}
