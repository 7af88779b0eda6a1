package queuewire

// What creating, starting and deleting a queue add to Kafka's requests. Kafka ignores all of it.

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// WithConfigs is set on a CreateTopics or DeleteTopics request. The controller then changes all of its
// topics and one group's configs in a single batch, or nothing. A topic that fails only because
// another does gets OPERATION_NOT_ATTEMPTED.
type WithConfigs struct {
	// Topics is their number in the request, from which authorization removes the denied ones.
	Topics int `json:"topics"`
	GroupChange
}

// MaxConfigs limits the configs of a WithConfigs. A group has fewer.
const MaxConfigs = 256

// GroupChange is a conditional change of a group's configs.
type GroupChange struct {
	Group   []byte            `json:"group"`   // JSON strings cannot hold every group ID or value
	Configs map[string][]byte `json:"configs"` // nil removes a config
	Expect  map[string][]byte `json:"expect"`  // the Expect of some of those
}

// Request returns the change as a request of its own.
func (g GroupChange) Request() *kmsg.IncrementalAlterConfigsRequest {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: string(g.Group)}
	for _, key := range slices.Sorted(maps.Keys(g.Configs)) {
		entry := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete}
		if value := g.Configs[key]; value != nil {
			entry.Op = kmsg.IncrementalAlterConfigOpSet
			entry.Value = new(string(value))
		}
		if value, expected := g.Expect[key]; expected {
			Put(&entry.UnknownTags, Expect{Value: value})
		}
		resource.Configs = append(resource.Configs, entry)
	}
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
}

// ConfigsIncluded is set on the successful response to WithConfigs, also if that only validates.
type ConfigsIncluded struct{}

// Start is set on the only topic of an AlterShareGroupOffsets request. The coordinator then leaves a
// group that reads the topic as it is, and refuses one that is not a queue with GROUP_ID_NOT_FOUND.
// A field on the request itself would be taken for a Purge.
type Start struct {
	// TopicID is the topic that the offsets are from. A namesake gets UNKNOWN_TOPIC_ID.
	TopicID [16]byte `json:"topicId"`
	Reset   bool     `json:"reset,omitempty"` // set the offsets even if the group reads the topic
}

// NoTopics is set on a group that has no topics in the response to Inspect.
type NoTopics struct {
	Hidden  bool `json:"hidden,omitempty"`  // it has some, but the caller may describe none of them
	NoGroup bool `json:"noGroup,omitempty"` // no share group has the name
	// Taken means that a group of another type has the name.
	Taken bool `json:"taken,omitempty"`
	// Emptied means that the group exists, and no start of it is unfinished. A queue's group is in that
	// state once its topic has been deleted.
	Emptied bool `json:"emptied,omitempty"`
	// Startable allows anybody to send a Start for the topic with the queue's name.
	Startable bool `json:"startable,omitempty"`
}

// GroupType, in the types filter of ListGroups, adds the queues that have no group to the list.
const GroupType = "sluice-queue"

// DeletesProgress is set on a DeleteGroups request whose sender means to delete the group of a queue.
type DeletesProgress struct{}

// GroupIsNeeded is the message of the NON_EMPTY_GROUP that such a request gets without DeletesProgress.
const GroupIsNeeded = "The group has the progress of a queue, which would repeat its finished jobs without it."
