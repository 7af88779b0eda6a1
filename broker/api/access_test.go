package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest/apitest"
	"sluice/internal/auth/acl"
	"sluice/protocol/uuid"
)

func TestDenial_TakesTheFormThatTheRuleNames(t *testing.T) {
	w := apitest.ServeOn(t, securedHandlers(t), "PLAINTEXT")()
	denied := kerr.ClusterAuthorizationFailed.Code
	request := acl.Everything().DescribeRequest()
	request.Version = 3
	acls := apitest.Ask[*kmsg.DescribeACLsResponse](w, request)
	if acls.ErrorCode != denied || nullable(acls.ErrorMessage) != "Request DescribeACLs needs DESCRIBE permission." {
		t.Errorf("DescribeACLs: error %d, %s", acls.ErrorCode, nullable(acls.ErrorMessage))
	}
	quotas := apitest.Ask[*kmsg.DescribeClientQuotasResponse](w, new(kmsg.DescribeClientQuotasRequest))
	if quotas.ErrorCode != denied || quotas.ErrorMessage != nil {
		t.Errorf("DescribeClientQuotas: error %d, %s", quotas.ErrorCode, nullable(quotas.ErrorMessage))
	}
}

// createInternally creates topics on the node's own behalf, which needs no ACL.
func createInternally(t *testing.T, h *Handlers, topics ...kmsg.CreateTopicsRequestTopic) {
	t.Helper()
	response, err := h.ToController(t.Context(), apitest.CreateTopics(topics...))
	if err != nil {
		t.Fatal(err)
	}
	for _, created := range response.(*kmsg.CreateTopicsResponse).Topics {
		if created.ErrorCode != 0 {
			t.Fatalf("creating %s: error %d", created.Topic, created.ErrorCode)
		}
	}
}

// securedHandlers have the topics a and b, and allow anonymous clients only these actions.
func securedHandlers(t *testing.T, allowed ...acl.Action) *Handlers {
	t.Helper()
	h := adminHandlers(t, nil)
	createInternally(t, h, apitest.TopicRequest("a", 1, 1), apitest.TopicRequest("b", 1, 1))
	h.Authorizer = apitest.Allowing(allowed...)
	return h
}

func idOfTopic(h *Handlers, name string) uuid.UUID {
	topic, _ := h.Controller.Image().Topic(name)
	return topic.ID
}

var unknownTopicID = uuid.UUID{0xff}
