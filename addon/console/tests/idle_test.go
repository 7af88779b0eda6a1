package tests

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
)

// A consumer moves no high watermark, and its traffic must still end the recorder's idle turns.
func TestChartsShowAConsumerOfAnIdleBroker(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, `POST topic?topic=t {"partitions":1}`, 200)
		c.send(c.kafka(kgo.ProducerLinger(0)), "t", "v")
		pass(75)
		nothing := `"bytes_out":[0` + strings.Repeat(",0", 11)
		c.expect(0, "GET charts?kind=topic&name=t&minutes=1", 200, nothing)
		c.Must(c.kafka(kgo.ConsumeTopics("t")).PollFetches(c.Context()).Err())
		pass(20)
		c.expect(0, "GET charts?kind=topic&name=t&minutes=1", 200, "!"+nothing)
	})
}
