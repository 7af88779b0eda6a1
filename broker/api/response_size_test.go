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
