package api

import (
	"bytes"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/config"
	"sluice/internal/memory"
)

// largeCluster has a topic whose metadata is not small, and a share for responses that the caller holds.
func largeCluster(t *testing.T) (h *Handlers, dial func() apitest.Wire) {
	t.Helper()
	h = adminHandlers(t, map[string]string{"num.partitions": "3000", "max.request.partition.size.limit": "5000"})
	h.Responses = memory.NewPool(1)
	dial = apitest.ServeOn(t, h, "PLAINTEXT")
	request := metadataRequest(12, "large")
	request.AllowAutoTopicCreation = true
	apitest.Ask[*kmsg.MetadataResponse](dial(), request)
	h.Responses.Charge(1)
	return h, dial
}

func TestResponses_LargeOnesWaitForMemoryAndSmallOnesDoNot(t *testing.T) {
	h, dial := largeCluster(t)
	configs := &kmsg.DescribeConfigsRequest{Version: 4}
	for range 100 {
		configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "large"})
	}
	for _, request := range []kmsg.Request{
		&kmsg.MetadataRequest{Version: 12}, &kmsg.MetadataRequest{Version: 1}, metadataRequest(12, "large"),
		&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 5000}, configs,
	} {
		large, small := dial(), dial()
		large.SendRequest(request)
		apitest.SpinUntil(func() bool { return h.Responses.Waiting() == 1 })
		apitest.Ask[*kmsg.MetadataResponse](small, metadataRequest(12, "missing"))
		apitest.Ask[*kmsg.DescribeTopicPartitionsResponse](small, &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1})
		h.Responses.Release(1)
		if n := len(large.Receive()); n <= pipeline.SmallResponseBytes {
			t.Errorf("%T: a response of %d bytes", request, n)
		}
		apitest.SpinUntil(func() bool { return h.Responses.Used() == 0 })
		h.Responses.Charge(1)
	}
}

func TestMetadata_OverlappingRequestsShareOneListOfTopics(t *testing.T) {
	h, dial := largeCluster(t)
	for version := int16(firstSharedMetadata); version <= 13; version++ {
		clients := []apitest.Wire{dial(), dial(), dial()}
		for _, w := range clients {
			w.SendRequest(&kmsg.MetadataRequest{Version: version, IncludeClusterAuthorizedOperations: true})
		}
		apitest.SpinUntil(func() bool {
			h.topicLists.mu.Lock()
			defer h.topicLists.mu.Unlock()
			list := h.topicLists.byKey[topicListKey{h.Controller.Image(), version, "PLAINTEXT", true}]
			return list != nil && list.users == len(clients) && h.Responses.Waiting() == 1
		})
		h.Responses.Release(1)
		byName := metadataRequest(version, "large") // which is built for its request alone
		byName.IncludeClusterAuthorizedOperations = true
		var shared [][]byte
		for _, w := range clients {
			shared = append(shared, w.Receive())
		}
		clients[0].SendRequest(byName)
		want := clients[0].Receive()
		if slices.ContainsFunc(shared, func(got []byte) bool { return !bytes.Equal(got, want) }) {
			t.Errorf("version %d: a shared response differs from an own one", version)
		}
		apitest.SpinUntil(func() bool { return h.Responses.Used() == 0 })
		h.Responses.Charge(1)
	}
}

func TestResponseSize_TheLimitFollowsTheMemory(t *testing.T) {
	request := &kmsg.DescribeConfigsRequest{Version: 4, Resources: slices.Repeat(
		[]kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"}}, 500)}
	for memoryBytes, refused := range map[int64]bool{64 << 20: true, 1 << 30: false} {
		h := adminHandlers(t, nil)
		limited := h.Config().WithRuntime(config.Runtime{MemoryBytes: memoryBytes})
		h.Config = func() *config.Broker { return limited }
		if _, err := h.Call(t.Context(), request); (err != nil) != refused {
			t.Errorf("with %d bytes: %v", memoryBytes, err)
		}
	}
}
