package api

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest/apitest"
	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

func TestCreateTopics_Access(t *testing.T) {
	create, describeConfigs := acl.Create.On(acl.Topic, "new"), acl.DescribeConfigs.On(acl.Topic, "new")
	denied := kerr.TopicAuthorizationFailed.Code
	for name, c := range map[string]struct {
		topic                string
		allowed              []acl.Action
		wantCode, wantConfig int16
		wantPartitions       int32
	}{
		"no rights":             {"new", nil, denied, 0, -1},
		"CREATE on the topic":   {"new", []acl.Action{create}, 0, denied, -1},
		"CREATE on the cluster": {"new", []acl.Action{acl.Create.OnCluster()}, 0, denied, -1},
		"with DESCRIBE_CONFIGS": {"new", []acl.Action{create, describeConfigs}, 0, 0, 1},
		"an existing topic":     {"a", []acl.Action{acl.Create.OnCluster()}, kerr.TopicAlreadyExists.Code, 0, -1},
		"the metadata topic":    {metadata.ClusterMetadataTopic, nil, kerr.InvalidRequest.Code, 0, -1},
	} {
		h := securedHandlers(t, c.allowed...)
		topics := apitest.Ask[*kmsg.CreateTopicsResponse](apitest.ServeOn(t, h, "PLAINTEXT")(), apitest.CreateTopics(apitest.TopicRequest(c.topic, 1, 1))).Topics
		if len(topics) != 1 {
			t.Fatalf("%s: %+v", name, topics)
		}
		got := topics[0]
		if got.ErrorCode != c.wantCode || got.ConfigErrorCode != c.wantConfig || got.NumPartitions != c.wantPartitions {
			t.Errorf("%s: %+v", name, got)
		}
		if c.wantConfig != 0 && len(got.Configs) > 0 {
			t.Errorf("%s: the response reveals the configs", name)
		}
		if _, created := h.Controller.Image().Topic("new"); created != (c.wantCode == 0) {
			t.Errorf("%s: the topic exists: %t", name, created)
		}
	}
}

func TestDescribeConfigs_AttachedSchemasNeedOnlyDescribe(t *testing.T) {
	describe, denied := acl.Describe.On(acl.Topic, "a"), kerr.TopicAuthorizationFailed.Code
	for name, c := range map[string]struct {
		allowed acl.Action
		names   []string
		want    int16
	}{
		"the schemas":                {describe, []string{"sluice.key.schema", "sluice.value.schema"}, 0},
		"another config beside them": {describe, []string{"sluice.value.schema", "retention.ms"}, denied},
		"all configs":                {describe, nil, denied},
		"a right to another topic":   {acl.Describe.On(acl.Topic, "b"), []string{"sluice.value.schema"}, denied},
		"only DESCRIBE_CONFIGS":      {acl.DescribeConfigs.On(acl.Topic, "a"), []string{"sluice.value.schema"}, 0},
	} {
		request := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "a", ConfigNames: c.names},
		}}
		got := apitest.Ask[*kmsg.DescribeConfigsResponse](apitest.ServeOn(t, securedHandlers(t, c.allowed), "PLAINTEXT")(), request).Resources[0]
		if got.ErrorCode != c.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestDeleteTopics_Access(t *testing.T) {
	type entry = kmsg.DeleteTopicsRequestTopic
	idOfA := idOfTopic(securedHandlers(t), "a") // the IDs are seeded
	byName, byID, missing := entry{Topic: new("a")}, entry{TopicID: idOfA}, entry{Topic: new("missing")}
	describe, remove := acl.Describe.On(acl.Topic, "a"), acl.Delete.On(acl.Topic, "a")
	denied, withheld := kerr.TopicAuthorizationFailed, nullable(nil)
	for name, c := range map[string]struct {
		entry    entry
		allowed  []acl.Action
		want     error
		wantName string
	}{
		"DELETE on the cluster":   {byName, []acl.Action{acl.Delete.OnCluster()}, nil, "a"},
		"by name, with DELETE":    {byName, []acl.Action{remove}, nil, "a"},
		"by name, with DESCRIBE":  {byName, []acl.Action{describe}, denied, "a"},
		"by name, without rights": {byName, nil, denied, "a"},
		"by ID, with DELETE":      {byID, []acl.Action{remove}, nil, "a"},
		"by ID, with DESCRIBE":    {byID, []acl.Action{describe}, denied, "a"},
		"by ID, without rights":   {byID, nil, denied, withheld},
		"missing, with DESCRIBE":  {missing, []acl.Action{acl.Describe.On(acl.Topic, "missing")}, kerr.UnknownTopicOrPartition, "missing"},
		"missing, without rights": {missing, nil, denied, "missing"},
		"an unknown ID":           {entry{TopicID: unknownTopicID}, nil, kerr.UnknownTopicID, withheld},
		"both a name and an ID":   {entry{Topic: new("a"), TopicID: idOfA}, nil, kerr.InvalidRequest, "a"},
	} {
		h := securedHandlers(t, c.allowed...)
		request := &kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: 10_000, Topics: []entry{c.entry}}
		topics := apitest.Ask[*kmsg.DeleteTopicsResponse](apitest.ServeOn(t, h, "PLAINTEXT")(), request).Topics
		if len(topics) != 1 || !errors.Is(kerr.ErrorForCode(topics[0].ErrorCode), c.want) || nullable(topics[0].Topic) != c.wantName {
			t.Errorf("%s: %+v", name, topics)
		}
		if _, kept := h.Controller.Image().Topic("a"); kept != (c.want != nil) {
			t.Errorf("%s: the topic exists: %t", name, kept)
		}
	}
}
