package pipeline

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/config"
)

func TestMaxResultBytes_SparesTheRequestsOfBrokersToAController(t *testing.T) {
	h := WithHandlers(t)
	limited := h.Config().WithRuntime(config.Runtime{MemoryBytes: 64 << 20})
	h.Config = func() *config.Broker { return limited }
	onController := indexRows(AllRows(), ControllerListener)
	for key, spared := range map[kmsg.Key]bool{kmsg.AlterPartition: true, kmsg.CreateTopics: false} {
		c := &Context{pipeline: h, row: onController[key]}
		if limit := c.maxResultBytes(); (limit > MaxResponseBytes) != spared {
			t.Errorf("%s has a limit of %d bytes", key.Name(), limit)
		}
	}
}

// An admin client asks for the offsets of 100 groups, and names 1,000 partitions for each.
func TestDecodeBody_LimitsAnOffsetFetch(t *testing.T) {
	h := WithHandlers(t)
	limited := h.Config().WithRuntime(config.Runtime{MemoryBytes: 128 << 20})
	h.Config = func() *config.Broker { return limited }
	topic := kmsg.OffsetFetchRequestGroupTopic{Topic: "orders.payments.authorized.v2", Partitions: make([]int32, 1000)}
	group := kmsg.OffsetFetchRequestGroup{Group: "billing", Topics: []kmsg.OffsetFetchRequestGroupTopic{topic}}
	for groups, want := range map[int]string{
		100: "",
		200: "OffsetFetch request, version 8, is over a limit: so many elements that the response could exceed 16777216 bytes; ask for less at once",
	} {
		sent := &kmsg.OffsetFetchRequest{Version: 8, Groups: slices.Repeat([]kmsg.OffsetFetchRequestGroup{group}, groups)}
		c := &Context{pipeline: h, row: indexRows(AllRows(), BrokerListener)[kmsg.OffsetFetch]}
		c.Version = sent.Version
		reply, _ := decodeBody(c, inbound{request: new(kmsg.OffsetFetchRequest), body: sent.AppendTo(nil), encoded: true})
		if reply.reason != want {
			t.Errorf("%d groups: %q, want %q", groups, reply.reason, want)
		}
	}
}
