package tests

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/broker/brokertest"
	"sluice/protocol/record"
)

// A broker that can remember ten producers gets thirty.
func TestProducerState_ABrokerAtItsLimitStillDetectsRetries(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		c.Send("t", "first")
		produce := func(id record.ProducerID, sequence int32) (offset int64) {
			batch, err := record.NewBuilder(record.BuilderOptions{ProducerID: id, BaseSequence: sequence}).Add(record.Record{TimestampMs: time.Now().UnixMilli()}).Build()
			c.Must(err)
			topics, err := c.Admin.ListTopics(c.Context(), "t")
			c.Must(err)
			request := kmsg.NewPtrProduceRequest()
			request.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
			response, err := request.RequestWith(c.Context(), c.Kafka.Broker(1))
			c.Must(err)
			c.Must(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
			return response.Topics[0].Partitions[0].BaseOffset
		}
		codes := func() (codes []string) {
			b, err := health.ReadBroker(c.Context(), c.Kafka.Broker(1), 1, health.Reading{Configs: true})
			c.Must(err)
			for _, f := range health.Check(health.Cluster{HasController: true, Brokers: []health.Broker{b}}) {
				if f.Code == "producers-forgotten" || f.Code == "duplicates-possible" {
					codes = append(codes, f.Code)
				}
			}
			return codes
		}
		c.Equal(codes(), "[]")
		for id := range record.ProducerID(30) {
			produce(5000+id, 0)
			produce(5000+id, 1)
		}
		c.Equal(produce(5000, 1), "2")
		c.Equal(codes(), "[producers-forgotten]")

		c.Set(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1000")
		c.Pass(time.Hour)
		c.Equal(codes(), "[]")
		c.Equal(produce(5001, 2), "61") // its next batch
		c.Equal(codes(), "[]")
		c.Equal(produce(5002, 1), "62")
		c.Equal(slices.Contains(codes(), "duplicates-possible"), "true")
		c.Logged("may be a duplicate", "offset", "62")
	}, "sluice.producer.state.max.bytes=2000")
}
