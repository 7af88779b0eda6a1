package pipeline

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest/apitest"
	"sluice/broker/server"
	"sluice/internal/memory"
)

// An API that lists or describes things must reserve its response, unless this test says why not.
func TestRows_DeclareWhatBoundsTheirResponses(t *testing.T) {
	growOnlyWithNodes := []string{"DescribeCluster", "DescribeQuorum"}
	onePerPartitionAsked := []string{"ListOffsets"}
	for _, r := range AllRows() {
		lists := strings.Contains(r.Name, "Describe") || strings.HasPrefix(r.Name, "List") || r.Name == "Metadata" || r.Name == "OffsetFetch"
		exempt := slices.Contains(growOnlyWithNodes, r.Name) || slices.Contains(onePerPartitionAsked, r.Name)
		switch {
		case r.response.bound == 0:
			t.Errorf("%s has no response rule", r.Name)
		case lists && !exempt && !r.response.growsWithCluster():
			t.Errorf("%s reserves no memory for its response", r.Name)
		case r.response.bound == boundMeasure && (r.Forward || r.overlaps):
			t.Errorf("%s is measured, which needs a local handler that may block its connection", r.Name)
		}
	}
}

func TestResponses_AHandlerThatFailsReleasesItsReservation(t *testing.T) {
	h := WithHandlers(t)
	h.Responses = memory.NewPool(1 << 30)
	var reserved atomic.Int64
	failing := NewRow(kmsg.ListGroups, 0, 0, func(*Context, *kmsg.ListGroupsRequest) Reply {
		reserved.Store(h.Responses.Used())
		panic("a bug")
	}, Estimated(func(*kmsg.ListGroupsRequest) int64 { return 1 << 20 }))
	h.table[failing.Key] = &failing
	w := apitest.Serve(t, h, server.Limits{})()
	w.SendRequest(&kmsg.ListGroupsRequest{})
	if !w.Closed() || reserved.Load() != BuildFactor<<20 {
		t.Errorf("the handler ran with %d bytes, or the connection is open", reserved.Load())
	}
	apitest.SpinUntil(func() bool { return h.Responses.Used() == 0 })
}

// The second run of a measured handler must see the request as the client sent it.
func TestResponses_ATrialLeavesTheRequestAlone(t *testing.T) {
	h := WithHandlers(t)
	h.Responses = memory.NewPool(1)
	h.Responses.Charge(1)
	consuming := NewRow(kmsg.DescribeGroups, 0, 0, func(c *Context, request *kmsg.DescribeGroupsRequest) Reply {
		response := new(kmsg.DescribeGroupsResponse)
		for _, name := range request.Groups {
			response.Groups = append(response.Groups, kmsg.DescribeGroupsResponseGroup{Group: name})
		}
		request.Groups = nil
		return c.Async(func() kmsg.Response { return response })
	}, Measured)
	h.table[consuming.Key] = &consuming
	request := new(kmsg.DescribeGroupsRequest)
	for i := range 100 {
		request.Groups = append(request.Groups, fmt.Sprintf("%01000d", i))
	}
	w := apitest.Serve(t, h, server.Limits{})()
	w.SendRequest(request)
	apitest.SpinUntil(func() bool { return h.Responses.Waiting() == 1 })
	h.Responses.Release(1)
	if n := len(w.Receive()); n < 100*1000 {
		t.Errorf("a response of %d bytes", n)
	}
}
