package api

import (
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/server"
	"sluice/broker/testhook/fault"
	"sluice/internal/auth/acl"
	"sluice/internal/memory"
)

// withLargeTopic returns handlers whose list of all topics is large enough to be shared.
func withLargeTopic(t *testing.T) *Handlers {
	t.Helper()
	h := adminHandlers(t, nil)
	h.Responses = memory.NewPool(1 << 30)
	createInternally(t, h, apitest.TopicRequest("large", 3000, 1), apitest.TopicRequest("small", 1, 1))
	if bytes := metadataBytes(h.Controller.Image(), new(kmsg.MetadataRequest)); bytes <= pipeline.SmallResponseBytes {
		t.Fatalf("the list of all topics has only %d bytes", bytes)
	}
	return h
}

func listedTopics(response *kmsg.MetadataResponse) (names []string) {
	for _, t := range response.Topics {
		names = append(names, *t.Topic)
	}
	return names
}

func TestMetadata_ALargeListOmitsHiddenTopics(t *testing.T) {
	h := withLargeTopic(t)
	h.Authorizer = apitest.Allowing(acl.Describe.On(acl.Topic, "large"))
	response := apitest.Ask[*kmsg.MetadataResponse](apitest.ServeOn(t, h, "PLAINTEXT")(), metadataRequest(12))
	if got := listedTopics(response); !slices.Equal(got, []string{"large"}) {
		t.Errorf("the client sees %q", got)
	}
}

func TestMetadata_ALargeListHasTheErrorOfAFault(t *testing.T) {
	h := withLargeTopic(t)
	h.Faults = new(fault.Set)
	if _, err := h.Faults.Add(fault.Fault{API: "Metadata", Topic: "small", Error: "LEADER_NOT_AVAILABLE"}); err != nil {
		t.Fatal(err)
	}
	response := apitest.Ask[*kmsg.MetadataResponse](apitest.ServeOn(t, h, "PLAINTEXT")(), metadataRequest(12))
	codes := map[string]int16{}
	for _, topic := range response.Topics {
		codes[*topic.Topic] = topic.ErrorCode
	}
	if !maps.Equal(codes, map[string]int16{"large": 0, "small": kerr.LeaderNotAvailable.Code}) {
		t.Errorf("the topics have the errors %v", codes)
	}
}

func TestMetadata_SharesOnlyThePlainListOfAllTopics(t *testing.T) {
	h := withLargeTopic(t)
	for name, c := range map[string]struct {
		request *kmsg.MetadataRequest
		want    bool
	}{
		"all topics":              {request: metadataRequest(3), want: true},
		"one topic":               {request: metadataRequest(3, "large")},
		"without a throttle time": {request: metadataRequest(2)},
		"with operations":         {request: &kmsg.MetadataRequest{Version: 8, IncludeTopicAuthorizedOperations: true}},
	} {
		client := anonymousContext(t, h)
		if m := h.newMetadataBuilder(client, c.request); m.sharesTopics(c.request) != c.want {
			t.Errorf("%s: the list is shared: %t", name, !c.want)
		}
	}
}

func TestMetadata_AListThatGetsNoMemoryClosesTheConnection(t *testing.T) {
	h := withLargeTopic(t)
	full := h.Responses.Limit()
	h.Responses.Charge(full)
	s, dial := apitest.StartServer(t, h, "PLAINTEXT", server.Limits{})
	w := dial()
	w.SendRequest(metadataRequest(12))
	apitest.SpinUntil(func() bool { return h.Responses.Waiting() == 1 })
	if err := s.Shutdown(t.Context()); err != nil { // ends the wait
		t.Fatal(err)
	}
	if !w.Closed() {
		t.Error("the client got a response")
	}
	if h.Responses.Used() != full || len(h.topicLists.byKey) > 0 {
		t.Errorf("%d bytes and %d lists are left", h.Responses.Used()-full, len(h.topicLists.byKey))
	}
}
