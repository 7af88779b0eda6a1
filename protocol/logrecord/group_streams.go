package logrecord

import "github.com/twmb/franz-go/pkg/kmsg"

// The record types in __consumer_offsets that hold the state of a streams group (KIP-1071).
const (
	KeyStreamsGroupEpoch        int16 = 17
	KeyStreamsMember            int16 = 19
	KeyStreamsTargetEpoch       int16 = 20
	KeyStreamsTargetAssignment  int16 = 21
	KeyStreamsCurrentAssignment int16 = 22
	KeyStreamsTopology          int16 = 23
)

// IsStreams reports whether the record belongs to a streams group.
func (k GroupStateKey) IsStreams() bool {
	return k.Type >= KeyStreamsGroupEpoch && k.Type <= KeyStreamsTopology
}

// NoTopologyEpoch is the default of the topology epochs in a StreamsGroupEpoch.
const NoTopologyEpoch = -1

// minStreamsElementBytes is the size of two empty strings or arrays and no tags.
const minStreamsElementBytes = 3

// StreamsGroupEpoch is the value of KeyStreamsGroupEpoch.
type StreamsGroupEpoch struct {
	Epoch                  int32
	MetadataHash           int64      // of the topology's topics
	ValidatedTopologyEpoch int32      // NoTopologyEpoch while the topics do not fit the topology
	AssignmentConfigs      []KeyValue // the group configs that the assignor reads
	// The topology epochs whose descriptions Kafka's plugin has stored and refused (KIP-1331).
	StoredDescriptionEpoch, FailedDescriptionEpoch int32
}

func (v *StreamsGroupEpoch) code(c *coder) {
	epoch := func(tag uint32, name string, e *int32) tagged {
		if !c.writing {
			*e = NoTopologyEpoch
		}
		return tagged{tag: tag, name: name, set: *e != NoTopologyEpoch, code: func(c *coder) { c.int32(e) }}
	}
	c.int32(&v.Epoch)
	c.int64(&v.MetadataHash)
	c.stateTags(
		epoch(0, "ValidatedTopologyEpoch", &v.ValidatedTopologyEpoch),
		tagged{tag: 1, name: "LastAssignmentConfigs", set: v.AssignmentConfigs != nil, code: func(c *coder) {
			codeList(c, &v.AssignmentConfigs, true, minStreamsElementBytes, c.keyValue)
		}},
		epoch(2, "StoredDescriptionTopologyEpoch", &v.StoredDescriptionEpoch),
		epoch(3, "FailedDescriptionTopologyEpoch", &v.FailedDescriptionEpoch))
}

// KeyValue is a client tag or a config.
type KeyValue struct{ Key, Value string }

func (c *coder) keyValue(v *KeyValue) {
	c.string(&v.Key)
	c.string(&v.Value)
	c.stateTags()
}

// StreamsMember is the value of KeyStreamsMember.
type StreamsMember struct {
	InstanceID         *string
	RackID             *string
	ClientID           string
	ClientHost         string
	RebalanceTimeoutMs int32
	TopologyEpoch      int32
	ProcessID          string // shared by the stream threads of one application instance
	Endpoint           *StreamsEndpoint
	ClientTags         []KeyValue
}

// StreamsEndpoint is the address at which a member serves interactive queries.
type StreamsEndpoint struct {
	Host string
	Port uint16
}

func (v *StreamsMember) code(c *coder) {
	c.nullableString(&v.InstanceID)
	c.nullableString(&v.RackID)
	c.string(&v.ClientID)
	c.string(&v.ClientHost)
	c.int32(&v.RebalanceTimeoutMs)
	c.int32(&v.TopologyEpoch)
	c.string(&v.ProcessID)
	presence := int8(-1)
	if v.Endpoint != nil {
		presence = 1
	}
	if c.int8(&presence); presence >= 0 {
		if !c.writing {
			v.Endpoint = new(StreamsEndpoint)
		}
		c.string(&v.Endpoint.Host)
		c.uint16(&v.Endpoint.Port)
		c.stateTags()
	}
	codeList(c, &v.ClientTags, false, minStreamsElementBytes, c.keyValue)
	c.stateTags()
}

// SubtopologyTasks lists tasks of one subtopology.
type SubtopologyTasks struct {
	Subtopology string
	Partitions  []int32
	Epochs      []int32 // active tasks of a StreamsAssignment: when each was assigned, or nil
}

// StreamsTasks is the value of KeyStreamsTargetAssignment.
type StreamsTasks struct{ Active, Standby, Warmup []SubtopologyTasks }

func (v *StreamsTasks) code(c *coder) {
	v.codeLists(c)
	c.stateTags()
}

func (v *StreamsTasks) codeLists(c *coder) {
	for _, list := range []*[]SubtopologyTasks{&v.Active, &v.Standby, &v.Warmup} {
		codeList(c, list, false, minStreamsElementBytes, func(t *SubtopologyTasks) {
			c.string(&t.Subtopology)
			c.int32s(&t.Partitions)
			c.stateTags(tagged{name: "AssignmentEpochs", set: t.Epochs != nil, code: func(c *coder) { c.nullableInt32s(&t.Epochs) }})
		})
	}
}

// StreamsAssignment is the value of KeyStreamsCurrentAssignment.
type StreamsAssignment struct {
	MemberEpoch         int32
	PreviousMemberEpoch int32
	State               int8 // 1: stable, 2: unrevoked tasks, 3: unreleased tasks
	Assigned            StreamsTasks
	PendingRevocation   StreamsTasks
}

func (v *StreamsAssignment) code(c *coder) {
	c.int32(&v.MemberEpoch)
	c.int32(&v.PreviousMemberEpoch)
	c.int8(&v.State)
	v.Assigned.codeLists(c)
	v.PendingRevocation.codeLists(c)
	c.stateTags()
}

// StreamsTopology is the value of KeyStreamsTopology: the topology of a heartbeat, field for field.
type StreamsTopology struct {
	Epoch         int32
	Subtopologies []Subtopology
}

// Subtopology is a part of a topology that runs as one task per input partition.
type Subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology

// CopartitionGroup holds indexes into a subtopology's topics that need equal partition counts.
type CopartitionGroup = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup

func (v *StreamsTopology) code(c *coder) {
	c.int32(&v.Epoch)
	codeList(c, &v.Subtopologies, false, 8, func(s *Subtopology) {
		c.string(&s.SubtopologyID)
		c.strings(&s.SourceTopics)
		c.strings(&s.SourceTopicRegex)
		c.internalTopics(&s.StateChangelogTopics)
		c.strings(&s.RepartitionSinkTopics)
		c.internalTopics(&s.RepartitionSourceTopics)
		codeList(c, &s.CopartitionGroups, false, 4, func(g *CopartitionGroup) {
			for _, indexes := range []*[]int16{&g.SourceTopics, &g.SourceTopicRegex, &g.RepartitionSourceTopics} {
				codeList(c, indexes, false, 2, c.int16)
			}
			c.stateTags()
		})
		c.stateTags()
	})
	c.stateTags()
}

func (c *coder) internalTopics(v *[]kmsg.TopicInfo) {
	codeList(c, v, false, 9, func(t *kmsg.TopicInfo) {
		c.string(&t.Topic)
		c.int32(&t.NumPartitions)
		c.int16(&t.ReplicationFactor)
		codeList(c, &t.Configs, false, minStreamsElementBytes, func(config *kmsg.TopicInfoConfig) {
			c.string(&config.Key)
			c.string(&config.Value)
			c.stateTags()
		})
		c.stateTags()
	})
}
