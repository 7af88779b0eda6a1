package queue

// The writes to the metadata, for rule 1 of the package. Apache Kafka's controller takes
// the configs and the topics only in separate requests.

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/protocol/ext/queuewire"
)

// setting returns the change that sets some of a group's configs, removes those that are "", and keeps the others.
func setting(name string, configs map[string]string) queuewire.GroupChange {
	change := queuewire.GroupChange{Group: []byte(name), Configs: map[string][]byte{}, Expect: map[string][]byte{}}
	for key, value := range configs {
		change.Configs[key] = nil
		if value != "" {
			change.Configs[key] = []byte(value)
		}
	}
	return change
}

// replacing returns the change from a queue's old configs to new ones. It fails if another caller has
// created or deleted the queue since old was read.
func replacing(name string, old, configs map[string]string) queuewire.GroupChange {
	change := setting(name, configs)
	defining := []string{queuewire.Enable, queuewire.SQSAttributes}
	for _, key := range defining {
		change.Expect[key] = []byte(old[key])
	}
	for _, key := range slices.AppendSeq(defining, maps.Keys(old)) {
		if _, replaced := configs[key]; !replaced {
			change.Configs[key] = nil
		}
	}
	return change
}

// whileOutdated repeats an attempt to read and write for as long as the controller has other metadata
// than was read. Either another client was faster, or the broker that was asked is behind.
func whileOutdated(ctx context.Context, attempt func() error) error {
	outdated := func(err error) bool {
		return ignore(err, kerr.InvalidUpdateVersion, kerr.TopicAlreadyExists, kerr.UnknownTopicOrPartition) == nil
	}
	return stepPolicy.Do(ctx, outdated, attempt)
}

func (c *Client) alterGroup(ctx context.Context, request *kmsg.IncrementalAlterConfigsRequest) error {
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	for _, r := range response.Resources {
		err = cmp.Or(err, refusal("configure group "+r.ResourceName, kerr.ErrorForCode(r.ErrorCode), r.ErrorMessage))
	}
	return err
}

// A definition is what Create writes.
type definition struct {
	configs queuewire.GroupChange
	topics  []kmsg.CreateTopicsRequestTopic // those that are missing
	// atOnce means that the controller has validated the configs together with the topics.
	atOnce bool
}

// validate sets d.atOnce, and returns the configs that the first topic would have, if the caller may
// read them.
func (c *Client) validate(ctx context.Context, d *definition) (map[string]string, error) {
	response, err := c.sendDefinition(ctx, *d, true)
	if err != nil {
		return nil, err
	}
	d.atOnce = includesConfigs(&response.UnknownTags)
	configs := map[string]string{}
	for _, t := range response.Topics {
		for _, e := range t.Configs {
			if t.Topic == d.topics[0].Topic && e.Value != nil {
				configs[e.Name] = *e.Value
			}
		}
	}
	return configs, nil
}

func includesConfigs(response *kmsg.Tags) bool {
	return queuewire.Get[queuewire.ConfigsIncluded](response) != nil
}

// define returns the topics that it has created, if it knows them.
func (c *Client) define(ctx context.Context, d definition) (created []kmsg.CreateTopicsResponseTopic, _ error) {
	if d.atOnce {
		response, err := c.sendDefinition(ctx, d, false)
		if err != nil {
			return nil, err
		}
		if includesConfigs(&response.UnknownTags) {
			return response.Topics, nil
		}
		return nil, c.alterGroup(ctx, d.configs.Request()) // Apache Kafka has become the controller
	}
	// The configs come first, because running workers fetch as soon as the topic exists.
	if err := c.alterGroup(ctx, d.configs.Request()); err != nil {
		return nil, err
	}
	return nil, c.ensureTopics(ctx, d.topics...)
}

// ensureTopics creates topics, unless another client just has.
func (c *Client) ensureTopics(ctx context.Context, topics ...kmsg.CreateTopicsRequestTopic) error {
	if len(topics) == 0 {
		return nil
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = topics
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		err = cmp.Or(err, refusal("create topic "+t.Topic, ignore(kerr.ErrorForCode(t.ErrorCode), kerr.TopicAlreadyExists), t.ErrorMessage))
	}
	return err
}

func (c *Client) sendDefinition(ctx context.Context, d definition, validateOnly bool) (*kmsg.CreateTopicsResponse, error) {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = d.topics
	request.ValidateOnly = validateOnly
	queuewire.Put(&request.UnknownTags, queuewire.WithConfigs{Topics: len(d.topics), GroupChange: d.configs})
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	for _, t := range response.Topics {
		if t.ErrorCode == kerr.InvalidReplicationFactor.Code && request.Topics[0].ReplicationFactor == -1 {
			t.ErrorMessage = new("default.replication.factor is too high: " + client.Text(t.ErrorMessage))
		}
		err = firstCause(err, writeRefusal("create", d.configs, t.Topic, t.ErrorCode, t.ErrorMessage))
	}
	return response, err
}

// undefine deletes topics, and removes a queue's configs.
func (c *Client) undefine(ctx context.Context, topics []string, configs queuewire.GroupChange) error {
	if len(topics) == 0 {
		return c.alterGroup(ctx, configs.Request())
	}
	request := kmsg.NewPtrDeleteTopicsRequest()
	request.TopicNames = topics // up to version 5
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &topic})
	}
	queuewire.Put(&request.UnknownTags, queuewire.WithConfigs{Topics: len(topics), GroupChange: configs})
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		err = firstCause(err, writeRefusal("delete", configs, client.Text(t.Topic), t.ErrorCode, t.ErrorMessage))
	}
	if err != nil || includesConfigs(&response.UnknownTags) {
		return err
	}
	return c.alterGroup(ctx, configs.Request())
}

// writeRefusal returns the error of one topic of a write. That may be an error of the configs, so it
// names the topic only for a denial, whose message does not.
func writeRefusal(verb string, configs queuewire.GroupChange, topic string, code int16, message *string) error {
	if code == kerr.TopicAuthorizationFailed.Code {
		return client.Refused(verb+" topic "+topic, code, message)
	}
	return client.Refused(verb+" queue "+string(configs.Group), code, message)
}

// firstCause prefers the error of the topic that has kept the other from being changed.
func firstCause(first, second error) error {
	return cmp.Or(ignore(first, kerr.OperationNotAttempted), second, first)
}
