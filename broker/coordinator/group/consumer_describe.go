package group

import "github.com/twmb/franz-go/pkg/kmsg"

// The member types of ConsumerGroupDescribe.
const (
	classicMemberType  = 0
	consumerMemberType = 1
)

// DescribeConsumerGroup describes a consumer group, with its members sorted by ID.
func (m *Machine) DescribeConsumerGroup(id string) kmsg.ConsumerGroupDescribeResponseGroup {
	d := kmsg.NewConsumerGroupDescribeResponseGroup()
	d.Group = id
	g, err := findGroup[*consumerGroup](m, id, typeConsumer)
	if err != nil {
		d.ErrorCode, d.ErrorMessage = codeOf(err), new(err.Error())
		return d
	}
	d.State, d.Epoch, d.AssignmentEpoch = g.state().String(), g.current.Epoch, g.target.Epoch
	d.AssignorName = g.assignorName(new(m.env.Consumer(id)))
	topics := m.env.Topics()
	for _, memberID := range sortedKeys(g.members) {
		member := g.members[memberID]
		memberType := int8(consumerMemberType)
		if member.Classic != nil {
			memberType = classicMemberType
		}
		d.Members = append(d.Members, kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID:             memberID,
			InstanceID:           member.InstanceID,
			RackID:               member.RackID,
			MemberEpoch:          member.epoch,
			ClientID:             member.ClientID,
			ClientHost:           member.ClientHost,
			SubscribedTopics:     member.Topics,
			SubscribedTopicRegex: member.Regex,
			Assignment:           kmsg.Assignment{TopicPartitions: topics.named(member.held())},
			TargetAssignment:     kmsg.Assignment{TopicPartitions: topics.named(g.targets[memberID])},
			MemberType:           memberType,
		})
	}
	return d
}
