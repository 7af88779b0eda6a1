package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/autocreate"
	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

// removeDenied removes the entries that are not allowed from a list and returns them.
func removeDenied[E any](entries *[]E, allowed func(E) bool) (denied []E) {
	*entries = slices.DeleteFunc(*entries, func(e E) bool {
		if allowed(e) {
			return false
		}
		denied = append(denied, e)
		return true
	})
	return denied
}

func screenListOffsets(c *pipeline.Context, request *kmsg.ListOffsetsRequest) func(*kmsg.ListOffsetsResponse) {
	denied := removeDenied(&request.Topics, func(t kmsg.ListOffsetsRequestTopic) bool {
		return c.Authorize(acl.Describe, acl.Topic, t.Topic)
	})
	return func(response *kmsg.ListOffsetsResponse) {
		for _, t := range denied {
			out := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				result := kmsg.NewListOffsetsResponseTopicPartition()
				result.Partition, result.ErrorCode = p.Partition, kerr.TopicAuthorizationFailed.Code
				out.Partitions = append(out.Partitions, result)
			}
			response.Topics = append(response.Topics, out)
		}
	}
}

// authorizeCreate checks that the client may create a topic, directly or through the broker.
func authorizeCreate(c *pipeline.Context, topic string) bool {
	return c.MayCluster(acl.Create) || c.Authorize(acl.Create, acl.Topic, topic)
}

func screenCreateTopics(c *pipeline.Context, request *kmsg.CreateTopicsRequest) func(*kmsg.CreateTopicsResponse) {
	denied := removeDenied(&request.Topics, func(t kmsg.CreateTopicsRequestTopic) bool {
		return t.Topic == metadata.ClusterMetadataTopic || authorizeCreate(c, t.Topic) // the metadata topic can never be created
	})
	return func(response *kmsg.CreateTopicsResponse) {
		for i := range response.Topics {
			if t := &response.Topics[i]; t.ErrorCode == 0 && !c.May(acl.DescribeConfigs, acl.Topic, t.Topic) {
				t.ConfigErrorCode, t.Configs = kerr.TopicAuthorizationFailed.Code, []kmsg.CreateTopicsResponseTopicConfig{}
				t.NumPartitions, t.ReplicationFactor = -1, -1
			}
		}
		refusal := createTopicsFailed(&kmsg.CreateTopicsRequest{Topics: denied}, kerr.TopicAuthorizationFailed.Code, new("Authorization failed."))
		response.Topics = append(response.Topics, refusal.(*kmsg.CreateTopicsResponse).Topics...)
	}
}

func screenCreatePartitions(c *pipeline.Context, request *kmsg.CreatePartitionsRequest) func(*kmsg.CreatePartitionsResponse) {
	denied := removeDenied(&request.Topics, func(t kmsg.CreatePartitionsRequestTopic) bool {
		return c.Authorize(acl.Alter, acl.Topic, t.Topic)
	})
	return func(response *kmsg.CreatePartitionsResponse) {
		for _, t := range denied {
			response.Topics = append(response.Topics, kmsg.CreatePartitionsResponseTopic{Topic: t.Topic, ErrorCode: kerr.TopicAuthorizationFailed.Code})
		}
	}
}

func screenDeleteTopics(c *pipeline.Context, request *kmsg.DeleteTopicsRequest) func(*kmsg.DeleteTopicsResponse) {
	var denied []kmsg.DeleteTopicsResponseTopic
	refused := func(t kmsg.DeleteTopicsRequestTopic) bool {
		name, err := checkDeletion(c, t)
		if err != nil {
			code, message := c.ErrorFor(err)
			denied = append(denied, kmsg.DeleteTopicsResponseTopic{Topic: name, TopicID: t.TopicID, ErrorCode: code, ErrorMessage: message})
		}
		return err != nil
	}
	if !c.MayCluster(acl.Delete) {
		request.Topics = slices.DeleteFunc(request.Topics, refused)
		request.TopicNames = slices.DeleteFunc(request.TopicNames, func(name string) bool {
			return refused(kmsg.DeleteTopicsRequestTopic{Topic: &name})
		})
	}
	return func(response *kmsg.DeleteTopicsResponse) { response.Topics = append(response.Topics, denied...) }
}

// checkDeletion returns why the client may not delete a topic, and the name to report. Without
// DESCRIBE, the client learns neither whether a name exists nor the name behind an ID.
func checkDeletion(c *pipeline.Context, t kmsg.DeleteTopicsRequestTopic) (*string, error) {
	if (t.Topic == nil) == (t.TopicID == [16]byte{}) {
		return nil, nil // the controller rejects an entry with both or neither
	}
	if t.Topic == nil {
		name := c.Node().TopicName(t.TopicID)
		if name == "" {
			return nil, kerr.UnknownTopicID
		}
		if c.May(acl.Describe, acl.Topic, name) {
			t.Topic = &name
		}
		return t.Topic, c.Require(acl.Delete, acl.Topic, name)
	}
	err := c.Require(acl.Delete, acl.Topic, *t.Topic)
	if err == nil {
		return t.Topic, c.Require(acl.Describe, acl.Topic, *t.Topic)
	}
	if _, exists := c.Node().Controller.Image().Topic(*t.Topic); !exists && c.May(acl.Describe, acl.Topic, *t.Topic) {
		err = kerr.UnknownTopicOrPartition
	}
	return t.Topic, err
}

// topicCreatorFor is topicCreator for topics that a client causes to be created.
func (h *Handlers) topicCreatorFor(c *pipeline.Context) autocreate.Creator {
	creator := h.topicCreator()
	creator.Channel = h.ChannelFor(c)
	return creator
}
