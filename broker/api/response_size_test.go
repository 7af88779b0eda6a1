package api

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/config"
)

func TestMaxResultBytes_SparesTheRequestsOfBrokersToAController(t *testing.T) {
	h := adminHandlers(t, nil)
	limited := h.Config().WithRuntime(config.Runtime{MemoryBytes: 64 << 20})
	h.Config = func() *config.Broker { return limited }
	onController := indexRows(rows, ControllerListener)
	for key, spared := range map[kmsg.Key]bool{kmsg.AlterPartition: true, kmsg.CreateTopics: false} {
		c := &Context{handlers: h, row: onController[key]}
		if limit := c.maxResultBytes(); (limit > maxResponseBytes) != spared {
			t.Errorf("%s has a limit of %d bytes", key.Name(), limit)
		}
	}
}

// An admin client asks for the offsets of 100 groups, and names 1,000 partitions for each.
func TestDecodeBody_LimitsAnOffsetFetch(t *testing.T) {
	h := adminHandlers(t, nil)
	limited := h.Config().WithRuntime(config.Runtime{MemoryBytes: 128 << 20})
	h.Config = func() *config.Broker { return limited }
	topic := kmsg.OffsetFetchRequestGroupTopic{Topic: "orders.payments.authorized.v2", Partitions: make([]int32, 1000)}
	group := kmsg.OffsetFetchRequestGroup{Group: "billing", Topics: []kmsg.OffsetFetchRequestGroupTopic{topic}}
	for groups, want := range map[int]string{
		100: "",
		200: "OffsetFetch request, version 8, is over a limit: so many elements that the response could exceed 16777216 bytes; ask for less at once",
	} {
		sent := &kmsg.OffsetFetchRequest{Version: 8, Groups: slices.Repeat([]kmsg.OffsetFetchRequestGroup{group}, groups)}
		c := &Context{handlers: h, row: indexRows(rows, BrokerListener)[kmsg.OffsetFetch]}
		c.Version = sent.Version
		reply, _ := decodeBody(c, inbound{request: new(kmsg.OffsetFetchRequest), body: sent.AppendTo(nil), encoded: true})
		if reply.reason != want {
			t.Errorf("%d groups: %q, want %q", groups, reply.reason, want)
		}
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
