package client

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeTopics returns the metadata of the named topics, each with its own error code. Unlike kadm
// it bypasses the client's cache, which would not show a recent change. It creates no topic.
func DescribeTopics(ctx context.Context, to kmsg.Requestor, names ...string) ([]kmsg.MetadataResponseTopic, error) {
	if len(names) == 0 { // a request without topics would ask for all of them
		return nil, nil
	}
	var request kmsg.MetadataRequest
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	return response.Topics, nil
}

// ReadTopics is DescribeTopics as a Lookup. A topic's error code is part of its value.
func ReadTopics(to kmsg.Requestor) Lookup[kmsg.MetadataResponseTopic] {
	return func(ctx context.Context, names []string) Results[kmsg.MetadataResponseTopic] {
		topics, err := DescribeTopics(ctx, to, names...)
		return Keyed(names, topics, err, func(t kmsg.MetadataResponseTopic) string { return Text(t.Topic) })
	}
}

// Configs are those of one resource, or its error code.
type Configs = kmsg.DescribeConfigsResponseResource

// ReadConfigs describes all configs of resources of one type, with their synonyms if those are asked for.
func ReadConfigs(to kmsg.Requestor, kind kmsg.ConfigResourceType, synonyms bool) Lookup[Configs] {
	return func(ctx context.Context, names []string) Results[Configs] {
		request := kmsg.DescribeConfigsRequest{IncludeSynonyms: synonyms}
		for _, name := range names {
			request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name})
		}
		response, err := request.RequestWith(ctx, to)
		if err != nil {
			return Keyed[Configs](names, nil, err, nil)
		}
		return Keyed(names, response.Resources, nil, func(c Configs) string { return c.ResourceName })
	}
}

// A ConfigChange is an operation on one config. The zero Op sets it.
type ConfigChange = kmsg.IncrementalAlterConfigsRequestResourceConfig

// AlterConfigs changes configs of one resource of any type, all or none. A refusal is an *Error.
func AlterConfigs(ctx context.Context, to kmsg.Requestor, kind kmsg.ConfigResourceType, name string, changes ...ConfigChange) error {
	return alterConfigs(ctx, to, kind, name, changes, false)
}

// ValidateConfigs returns the error that AlterConfigs would, and changes nothing.
func ValidateConfigs(ctx context.Context, to kmsg.Requestor, kind kmsg.ConfigResourceType, name string, changes ...ConfigChange) error {
	return alterConfigs(ctx, to, kind, name, changes, true)
}

func alterConfigs(ctx context.Context, to kmsg.Requestor, kind kmsg.ConfigResourceType, name string, changes []ConfigChange, validateOnly bool) error {
	request := kmsg.IncrementalAlterConfigsRequest{
		Resources:    []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: name, Configs: changes}},
		ValidateOnly: validateOnly,
	}
	response, err := request.RequestWith(ctx, to)
	if err != nil {
		return err
	}
	for _, r := range response.Resources {
		err = cmp.Or(err, Refused("configure "+cmp.Or(name, "the default"), r.ErrorCode, r.ErrorMessage))
	}
	return err
}
