package api

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/server"
	"sluice/internal/base/memory"
)

// An API that lists or describes things must reserve its response, unless this test says why not.
func TestRows_DeclareWhatBoundsTheirResponses(t *testing.T) {
	growOnlyWithNodes := []string{"DescribeCluster", "DescribeQuorum"}
	onePerPartitionAsked := []string{"ListOffsets"}
	for _, r := range append(slices.Clone(rows), nodeCallRow) {
		lists := strings.Contains(r.name, "Describe") || strings.HasPrefix(r.name, "List") || r.name == "Metadata" || r.name == "OffsetFetch"
		exempt := slices.Contains(growOnlyWithNodes, r.name) || slices.Contains(onePerPartitionAsked, r.name)
		switch {
		case r.response.bound == 0:
			t.Errorf("%s has no response rule", r.name)
		case lists && !exempt && !r.response.growsWithCluster():
			t.Errorf("%s reserves no memory for its response", r.name)
		case r.response.bound == boundMeasure && (r.forward || r.overlaps):
			t.Errorf("%s is measured, which needs a local handler that may block its connection", r.name)
		}
	}
}

// largeCluster has a topic whose metadata is not small, and a share for responses that the caller holds.
func largeCluster(t *testing.T) (h *Handlers, dial func() wire) {
	t.Helper()
	h = adminHandlers(t, map[string]string{"num.partitions": "3000", "max.request.partition.size.limit": "5000"})
	h.Responses = memory.NewPool(1)
	dial = serveOn(t, h, "PLAINTEXT")
	request := metadataRequest(12, "large")
	request.AllowAutoTopicCreation = true
	ask[*kmsg.MetadataResponse](dial(), request)
	h.Responses.Charge(1)
	return h, dial
}

func spinUntil(condition func() bool) {
	for !condition() {
		runtime.Gosched()
	}
}

func (w wire) sendRequest(request kmsg.Request) {
	w.t.Helper()
	w.send(kmsg.Key(request.Key()), request.GetVersion(), 1, request.AppendTo(nil))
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
		large.sendRequest(request)
		spinUntil(func() bool { return h.Responses.Waiting() == 1 })
		ask[*kmsg.MetadataResponse](small, metadataRequest(12, "missing"))
		ask[*kmsg.DescribeTopicPartitionsResponse](small, &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1})
		h.Responses.Release(1)
		if n := len(large.receive()); n <= smallResponseBytes {
			t.Errorf("%T: a response of %d bytes", request, n)
		}
		spinUntil(func() bool { return h.Responses.Used() == 0 })
		h.Responses.Charge(1)
	}
}

func TestMetadata_OverlappingRequestsShareOneListOfTopics(t *testing.T) {
	h, dial := largeCluster(t)
	for version := int16(firstSharedMetadata); version <= 13; version++ {
		clients := []wire{dial(), dial(), dial()}
		for _, w := range clients {
			w.sendRequest(&kmsg.MetadataRequest{Version: version, IncludeClusterAuthorizedOperations: true})
		}
		spinUntil(func() bool {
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
			shared = append(shared, w.receive())
		}
		clients[0].sendRequest(byName)
		want := clients[0].receive()
		if slices.ContainsFunc(shared, func(got []byte) bool { return !bytes.Equal(got, want) }) {
			t.Errorf("version %d: a shared response differs from an own one", version)
		}
		spinUntil(func() bool { return h.Responses.Used() == 0 })
		h.Responses.Charge(1)
	}
}

func TestResponses_AHandlerThatFailsReleasesItsReservation(t *testing.T) {
	h := frontHandlers()
	h.Responses = memory.NewPool(1 << 30)
	var reserved atomic.Int64
	failing := route(kmsg.ListGroups, 0, 0, func(*Handlers, *Context, *kmsg.ListGroupsRequest) Reply {
		reserved.Store(h.Responses.Used())
		panic("a bug")
	}, estimated(func(*Handlers, *kmsg.ListGroupsRequest) int64 { return 1 << 20 }))
	h.table[failing.key] = &failing
	w := serve(t, h, server.Limits{})()
	w.sendRequest(&kmsg.ListGroupsRequest{})
	if !w.closed() || reserved.Load() != buildFactor<<20 {
		t.Errorf("the handler ran with %d bytes, or the connection is open", reserved.Load())
	}
	spinUntil(func() bool { return h.Responses.Used() == 0 })
}

// The second run of a measured handler must see the request as the client sent it.
func TestResponses_ATrialLeavesTheRequestAlone(t *testing.T) {
	h := frontHandlers()
	h.Responses = memory.NewPool(1)
	h.Responses.Charge(1)
	consuming := route(kmsg.DescribeGroups, 0, 0, func(_ *Handlers, c *Context, request *kmsg.DescribeGroupsRequest) Reply {
		response := new(kmsg.DescribeGroupsResponse)
		for _, name := range request.Groups {
			response.Groups = append(response.Groups, kmsg.DescribeGroupsResponseGroup{Group: name})
		}
		request.Groups = nil
		return c.async(func() kmsg.Response { return response })
	}, measured)
	h.table[consuming.key] = &consuming
	request := new(kmsg.DescribeGroupsRequest)
	for i := range 100 {
		request.Groups = append(request.Groups, fmt.Sprintf("%01000d", i))
	}
	w := serve(t, h, server.Limits{})()
	w.sendRequest(request)
	spinUntil(func() bool { return h.Responses.Waiting() == 1 })
	h.Responses.Release(1)
	if n := len(w.receive()); n < 100*1000 {
		t.Errorf("a response of %d bytes", n)
	}
}
