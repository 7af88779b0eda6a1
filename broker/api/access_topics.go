package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/internal/broker/autocreate"
	"sluice/internal/broker/backend"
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

func screenListOffsets(c *Context, request *kmsg.ListOffsetsRequest) func(*kmsg.ListOffsetsResponse) {
	denied := removeDenied(&request.Topics, func(t kmsg.ListOffsetsRequestTopic) bool {
		return c.authorize(acl.Describe, acl.Topic, t.Topic)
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
func (c *Context) authorizeCreate(topic string) bool {
	return c.mayCluster(acl.Create) || c.authorize(acl.Create, acl.Topic, topic)
}

func screenCreateTopics(c *Context, request *kmsg.CreateTopicsRequest) func(*kmsg.CreateTopicsResponse) {
	denied := removeDenied(&request.Topics, func(t kmsg.CreateTopicsRequestTopic) bool {
		return t.Topic == metadata.ClusterMetadataTopic || c.authorizeCreate(t.Topic) // the metadata topic can never be created
	})
	return func(response *kmsg.CreateTopicsResponse) {
		for i := range response.Topics {
			if t := &response.Topics[i]; t.ErrorCode == 0 && !c.may(acl.DescribeConfigs, acl.Topic, t.Topic) {
				t.ConfigErrorCode, t.Configs = kerr.TopicAuthorizationFailed.Code, []kmsg.CreateTopicsResponseTopicConfig{}
				t.NumPartitions, t.ReplicationFactor = -1, -1
			}
		}
		refusal := createTopicsFailed(&kmsg.CreateTopicsRequest{Topics: denied}, kerr.TopicAuthorizationFailed.Code, new("Authorization failed."))
		response.Topics = append(response.Topics, refusal.(*kmsg.CreateTopicsResponse).Topics...)
	}
}

func screenCreatePartitions(c *Context, request *kmsg.CreatePartitionsRequest) func(*kmsg.CreatePartitionsResponse) {
	denied := removeDenied(&request.Topics, func(t kmsg.CreatePartitionsRequestTopic) bool {
		return c.authorize(acl.Alter, acl.Topic, t.Topic)
	})
	return func(response *kmsg.CreatePartitionsResponse) {
		for _, t := range denied {
			response.Topics = append(response.Topics, kmsg.CreatePartitionsResponseTopic{Topic: t.Topic, ErrorCode: kerr.TopicAuthorizationFailed.Code})
		}
	}
}

func screenDeleteTopics(c *Context, request *kmsg.DeleteTopicsRequest) func(*kmsg.DeleteTopicsResponse) {
	var denied []kmsg.DeleteTopicsResponseTopic
	refused := func(t kmsg.DeleteTopicsRequestTopic) bool {
		name, err := c.checkDeletion(t)
		if err != nil {
			code, message := c.errorFor(err)
			denied = append(denied, kmsg.DeleteTopicsResponseTopic{Topic: name, TopicID: t.TopicID, ErrorCode: code, ErrorMessage: message})
		}
		return err != nil
	}
	if !c.mayCluster(acl.Delete) {
		request.Topics = slices.DeleteFunc(request.Topics, refused)
		request.TopicNames = slices.DeleteFunc(request.TopicNames, func(name string) bool {
			return refused(kmsg.DeleteTopicsRequestTopic{Topic: &name})
		})
	}
	return func(response *kmsg.DeleteTopicsResponse) { response.Topics = append(response.Topics, denied...) }
}

// checkDeletion returns why the client may not delete a topic, and the name to report. Without
// DESCRIBE, the client learns neither whether a name exists nor the name behind an ID.
func (c *Context) checkDeletion(t kmsg.DeleteTopicsRequestTopic) (*string, error) {
	if (t.Topic == nil) == (t.TopicID == [16]byte{}) {
		return nil, nil // the controller rejects an entry with both or neither
	}
	if t.Topic == nil {
		name := c.handlers.topicName(t.TopicID)
		if name == "" {
			return nil, kerr.UnknownTopicID
		}
		if c.may(acl.Describe, acl.Topic, name) {
			t.Topic = &name
		}
		return t.Topic, c.require(acl.Delete, acl.Topic, name)
	}
	err := c.require(acl.Delete, acl.Topic, *t.Topic)
	if err == nil {
		return t.Topic, c.require(acl.Describe, acl.Topic, *t.Topic)
	}
	if _, exists := c.handlers.Controller.Image().Topic(*t.Topic); !exists && c.may(acl.Describe, acl.Topic, *t.Topic) {
		err = kerr.UnknownTopicOrPartition
	}
	return t.Topic, err
}

// topicCreatorFor is topicCreator for topics that a client causes to be created. It forwards the
// client's identity if the controller must authorize, audit or throttle that client.
func (h *Handlers) topicCreatorFor(c *Context) autocreate.Creator {
	creator := h.topicCreator()
	if c.origin != originInternal && (h.Authorizer != nil || h.Audit != nil || c.mutationQuota(0) != nil) {
		creator.Channel = backend.ChannelFunc(func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
			return h.pass(&Context{
				Context: ctx, Principal: c.Principal, RemoteAddr: c.RemoteAddr, ClientID: c.ClientID,
				Key: request.Key(), Version: request.GetVersion(), handlers: h,
			}, request)
		})
	}
	return creator
}

// fetchAccess remembers a fetch's last decision, because a topic's partitions are usually adjacent.
type fetchAccess struct {
	image   *metadata.Image
	topic   string
	allowed bool
}

// authorized checks one partition of a fetch, and sets its error if it is denied. Sessions do not
// cache the decision: ACLs change, and any client can name a session's ID.
func (f *fetchCall) authorized(part *fetchPart) bool {
	if f.context.unrestricted() {
		return true
	}
	action := acl.ClusterAction.OnCluster()
	if replicaID(f.request) < 0 {
		action = acl.Read.On(acl.Topic, part.partition.Topic)
		if action.Name == "" && f.context.Version >= 13 {
			t, exists := f.image.TopicByID(part.partition.Key.TopicID)
			if !exists {
				return true // find reports UNKNOWN_TOPIC_ID, from the same image
			}
			action.Name = t.Name
		}
	}
	if f.access.image != f.image || f.access.topic != action.Name {
		f.access = fetchAccess{f.image, action.Name, f.context.authorize(action.Operation, action.Type, action.Name)}
	}
	if !f.access.allowed {
		part.code, part.listsAborted = kerr.TopicAuthorizationFailed.Code, true
	}
	return f.access.allowed
}
