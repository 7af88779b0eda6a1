package tests

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
)

func TestElementsAreLimited(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, `POST topic?topic=t {"configs":{"max.message.bytes":"4000000"}}`, 200)
		c.expect(0, `POST record?topic=t {"headers":[`+strings.Repeat("{},", 100_000)+`{}]}`, 413, "more than 100000 elements")
		producer := c.kafka(kgo.ProducerBatchCompression(kgo.GzipCompression()), kgo.ProducerBatchMaxBytes(4_000_000))
		for _, headers := range []int{499_999, 500_000} {
			if err := producer.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Headers: make([]kgo.RecordHeader, headers)}).FirstErr(); err != nil {
				c.Fatal(err)
			}
		}
		c.expect(0, `POST records/search?topic=t {"within":[{"partition":0,"start":"0","end":"1"}]}`, 200, `"offset":"0"`)
		c.expect(0, "POST records/search?topic=t&from=offset&at=1", 503, "more than 500000 records and headers")
	})
}

func TestRoutesThatDiscardRecordsNeedDestroyAccess(t *testing.T) {
	t.Parallel()
	config := broker.Config{Overrides: map[string]string{"delete.topic.enable": "false"}}
	withNodes(t, 1, config, func(c consoleWorld) {
		for _, line := range []string{
			"DELETE topic?topic=q", "DELETE records?topic=q", "DELETE queue?queue=q",
			"DELETE queue/records?queue=q", "DELETE queue/records?queue=q&dead=true", `POST queue/redrive?queue=q {"max":1}`,
			"DELETE queue/letter?queue=q&partition=0&offset=0", "POST queue/letter/redrive?queue=q&partition=0&offset=0",
		} {
			c.expect(0, line, 403, "delete.topic.enable")
		}
	})
}
