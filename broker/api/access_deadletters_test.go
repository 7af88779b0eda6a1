package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest/apitest"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/queuewire"
	"sluice/replication/metadata"
)

func TestDeadLetters_NeedARightOrTheOwnersConsent(t *testing.T) {
	denied := kerr.TopicAuthorizationFailed.Code
	toA := edit{set, queuewire.DeadLetterTopic, "a"}
	for name, c := range map[string]struct {
		owner, sources, before string
		right                  acl.Operation
		change                 edit
		want                   int16
	}{
		"another queue's topic":    {"blue", "green", "b", acl.Read, toA, denied},
		"its name between spaces":  {"blue", "green", "b", acl.Read, edit{set, toA.name, " a\t"}, denied},
		"with CREATE":              {"blue", "green", "b", acl.Create, toA, denied},
		"with WRITE":               {"blue", "green", "b", acl.Write, toA, 0},
		"with ALTER_CONFIGS":       {"blue", "green", "b", acl.AlterConfigs, toA, 0},
		"a listed source":          {"blue", "green,red", "b", acl.Read, toA, 0},
		"the group's own topic":    {"red", "green", "b", acl.Read, toA, 0},
		"a topic without an owner": {"", "green", "b", acl.Read, toA, 0},
		"the value that it has":    {"blue", "green", "a", acl.Read, toA, 0},
		"a removal":                {"blue", "green", "a", acl.Read, edit{remove, toA.name, ""}, 0},
		"another config":           {"blue", "green", "b", acl.Read, edit{set, queuewire.DelayHeader, "a"}, 0},
	} {
		onGroup := acl.AlterConfigs.On(acl.Group, "red")
		h := securedHandlers(t, onGroup, acl.AlterConfigs.On(acl.Topic, "a"))
		expect := func(want int16, kind metadata.ResourceType, resource string, edits ...edit) {
			request := &kmsg.IncrementalAlterConfigsRequest{Version: 1}
			request.Resources = append(request.Resources, altered(int8(kind), resource, edits...))
			if got := apitest.Ask[*kmsg.IncrementalAlterConfigsResponse](apitest.ServeOn(t, h, "PLAINTEXT")(), request).Resources[0]; got.ErrorCode != want {
				t.Errorf("%s: %v got code %d (%s), want %d", name, edits, got.ErrorCode, nullable(got.ErrorMessage), want)
			}
		}
		expect(0, metadata.GroupResource, "red", edit{set, toA.name, c.before})
		expect(0, metadata.TopicResource, "a", edit{set, queuewire.Owner, c.owner}, edit{set, queuewire.DeadLetterSources, c.sources})
		h.Authorizer = apitest.Allowing(onGroup, c.right.On(acl.Topic, "a"))
		expect(c.want, metadata.GroupResource, "red", c.change)
		h.Authorizer = apitest.Allowing(acl.AlterConfigs.On(acl.Topic, "b"))
		expect(kerr.InvalidConfig.Code, metadata.TopicResource, "b", toA) // only a group has that config
	}
}

func TestDeadLetters_ForAMissingTopicNeedARight(t *testing.T) {
	for name, c := range map[string]struct {
		topic, autoCreate string
		right             acl.Action
		want              int16
	}{
		"without a right":            {"dlq.later", "false", acl.Read.On(acl.Topic, "dlq.later"), kerr.TopicAuthorizationFailed.Code},
		"with WRITE":                 {"dlq.later", "false", acl.Write.On(acl.Topic, "dlq.later"), 0},
		"with CREATE":                {"dlq.later", "false", acl.Create.On(acl.Topic, "dlq.later"), 0},
		"with CREATE on the cluster": {"dlq.later", "false", acl.Create.On(acl.Cluster, acl.ClusterName), 0},
		"that the brokers create":    {"dlq.later", "true", acl.Read.On(acl.Topic, "a"), 0},
		"that they would not create": {"later", "true", acl.Read.On(acl.Topic, "a"), kerr.TopicAuthorizationFailed.Code},
		"named after the group":      {"dlq.red", "false", acl.Read.On(acl.Topic, "a"), 0},
		"no topic":                   {" ", "false", acl.Read.On(acl.Topic, "a"), 0},
	} {
		h := adminHandlers(t, map[string]string{"errors.deadletterqueue.auto.create.topics.enable": c.autoCreate})
		h.Authorizer = apitest.Allowing(acl.AlterConfigs.On(acl.Group, "red"), c.right)
		request := &kmsg.IncrementalAlterConfigsRequest{Version: 1}
		request.Resources = append(request.Resources, altered(int8(metadata.GroupResource), "red", edit{set, queuewire.DeadLetterTopic, c.topic}))
		if got := apitest.Ask[*kmsg.IncrementalAlterConfigsResponse](apitest.ServeOn(t, h, "PLAINTEXT")(), request).Resources[0]; got.ErrorCode != c.want {
			t.Errorf("%s: got code %d (%s), want %d", name, got.ErrorCode, nullable(got.ErrorMessage), c.want)
		}
	}
}
