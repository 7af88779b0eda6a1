package tests

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
)

func TestRefusedConsumers(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		c.Send("t", "a")
		c.Must(c.Client(kgo.ConsumerGroup("well"), kgo.ConsumeTopics("t")).PollFetches(c.Context()).Err())
		c.Client(kgo.ConsumerGroup("well"), kgo.ConsumeTopics("t"))
		c.Pass(time.Minute)
		c.Equal(refusalFindings(c), "[]")

		hasty := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.SessionTimeout(200*time.Millisecond), kgo.HeartbeatInterval(100*time.Millisecond))
		c.Contains(hasty.PollFetches(c.Context()).Err(), "INVALID_SESSION_TIMEOUT")
		c.Contains(refusalFindings(c), `could not use its group "g" (INVALID_SESSION_TIMEOUT`)

		ahead := c.Client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NoResetOffset().At(7)}}), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
		c.Contains(ahead.PollFetches(c.Context()).Err(), "OFFSET_OUT_OF_RANGE")
		c.Contains(refusalFindings(c), `could not read topic "t" (OFFSET_OUT_OF_RANGE, 1 time`)

		_, _, err := c.Client(kgo.TransactionalID("x"), kgo.TransactionTimeout(time.Hour)).ProducerID(c.Context())
		c.Contains(err, "INVALID_TRANSACTION_TIMEOUT")
		c.Logged(refusalLine, "setting", "session.timeout.ms auto.offset.reset transaction.max.timeout.ms")
	}, "group.min.session.timeout.ms=6000")
}

func TestRefusedTopics_BlameAutoCreationOnlyIfItIsOff(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		ctx, cancel := context.WithCancel(c.Context())
		defer cancel()
		c.CreateTopic("a.b", 1)
		c.Client(kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1)).Produce(ctx, &kgo.Record{Topic: "a_b"}, nil)
		c.Client(kgo.UnknownTopicRetries(-1)).Produce(ctx, &kgo.Record{Topic: "unasked"}, nil)
		c.Pass(30 * time.Second)
		c.Contains(refusalFindings(c), "the topic does not exist, and the broker has not created it")
		c.Contains(refusalFindings(c), `could not use topic "unasked"`)
		c.Logged(refusalLine, "setting", " ")
	})
}

func TestRefusedRecords_AfterALongThrottle(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		c.Must(c.Kafka.Request(c.Context(), &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: new("app")}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 100}},
		}}}))
		c.Converge()
		producer := c.Client(kgo.ClientID("app"), kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()))
		c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 20_000)}).FirstErr())
		c.Pass(time.Second)
		c.Contains(refusalFindings(c), "in which its records may time out; producer_byte_rate decides")

		producer.Produce(c.Context(), &kgo.Record{Topic: "t"}, nil)
		c.Pass(2 * time.Minute)
		c.Contains(refusalFindings(c), "throttled for longer than connections.max.idle.ms")
	}, "connections.max.idle.ms=60000")
}
