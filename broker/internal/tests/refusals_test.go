package tests

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker"
	"sluice/internal/brokertest"
	"sluice/internal/client/health"
)

const refusalLine = "refused a client's request"

// refusalFindings returns what `sluice doctor` would say about node 1.
func refusalFindings(c *brokertest.Cluster) []health.Finding {
	b, err := health.ReadBroker(c.Context(), c.Kafka.Broker(1), 1, health.Reading{Configs: true})
	c.Must(err)
	return health.Check(health.Cluster{HasController: true, Brokers: []health.Broker{{ID: 1, Configs: map[string]string{health.RefusalsConfig: b.Configs[health.RefusalsConfig]}}}})
}

func TestRefusedRecords_NameTheDecidingConfig(t *testing.T) {
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		var settings []string
		for _, test := range []struct {
			config string
			record kgo.Record
		}{
			{"message.timestamp.after.max.ms=1000", kgo.Record{Timestamp: time.Now().Add(time.Hour)}},
			{"message.timestamp.before.max.ms=1000", kgo.Record{Timestamp: time.Now().Add(-time.Hour)}},
			{"cleanup.policy=compact", kgo.Record{}},
			{"max.message.bytes=10", kgo.Record{}},
			{"max.decompressed.message.bytes=100", kgo.Record{Value: make([]byte, 1000)}},
			{"confluent.value.schema.validation=true", kgo.Record{Value: []byte("plain")}},
		} {
			setting, _, _ := strings.Cut(test.config, "=")
			settings = append(settings, setting)
			c.CreateTopic(setting, 1, test.config)
			test.record.Topic = setting
			if c.Client(kgo.ClientID("app")).ProduceSync(c.Context(), &test.record).FirstErr() == nil {
				c.Fatalf("%s refuses nothing", test.config)
			}
			c.Contains(refusalFindings(c), `could not write to topic "`+setting+`"`)
		}
		c.Logged(refusalLine, "setting", strings.Join(settings, " "))
		c.Logged(refusalLine, "client", "app app app app app app")
		c.Pass(10 * time.Minute)
		c.Equal(refusalFindings(c), "[]")
	})
}

func TestRefusedRecords_WithoutAcksAreInTheConsole(t *testing.T) {
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("profiles", 1, "cleanup.policy=compact")
		producer := c.Client(kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
		c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "profiles"}).FirstErr())
		pass(1)
		c.expect(0, "GET overview", 200, `"code":"records-refused"`, "profiles", "without a key; cleanup.policy decides; with acks=0")
	})
}

func TestRefusedRecords_RetriesCountOnceTheyPersist(t *testing.T) {
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		ctx, cancel := context.WithCancel(c.Context())
		defer cancel()
		c.Client(kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1)).Produce(ctx, &kgo.Record{Topic: "missing"}, nil)
		c.Pass(10 * time.Second)
		c.Equal(refusalFindings(c), "[]")
		c.Pass(20 * time.Second)
		c.Logged(refusalLine, "setting", "auto.create.topics.enable")
		c.Contains(refusalFindings(c), `could not use topic "missing"`)
	}, "auto.create.topics.enable=false")
}

func TestRefusedOffsetsAndAcknowledgements(t *testing.T) {
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: "t", At: 1, Metadata: strings.Repeat("m", 5000)})
		c.Contains(c.Admin.CommitAllOffsets(c.Context(), "g", offsets), "OFFSET_METADATA_TOO_LARGE")
		c.Contains(refusalFindings(c), `could not store offsets for topic "t" in group "g"`)

		c.Poll(c.Worker("workers", "t")) // the broker then holds the share partition
		topics, err := c.Admin.ListTopics(c.Context(), "t")
		c.Must(err)
		group, member, leader := new("workers"), new("member"), c.Kafka.Broker(1)
		c.Must(leader.Request(c.Context(), &kmsg.ShareFetchRequest{
			GroupID: group, MemberID: member, MaxRecords: 1, MaxBytes: 1, MaxWaitMillis: 1000,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topics["t"].ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
		}))
		notHeld := []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}}
		c.Must(leader.Request(c.Context(), &kmsg.ShareAcknowledgeRequest{
			GroupID: group, MemberID: member, ShareSessionEpoch: 1,
			Topics: []kmsg.ShareAcknowledgeRequestTopic{{
				TopicID: topics["t"].ID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: notHeld}},
			}},
		}))
		c.Logged(refusalLine, "setting", "offset.metadata.max.bytes share.record.lock.duration.ms")
	})
}

func TestRefusedProducer_WithoutRights(t *testing.T) {
	config := broker.Config{
		Users:     []broker.User{{Name: "admin", Password: "a"}, {Name: "app", Password: "b"}},
		Overrides: map[string]string{"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin"},
	}
	brokertest.RunWith(t, 1, config, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		_, _, err := c.ClientAs("app").ProducerID(c.Context())
		c.Contains(err, "CLUSTER_AUTHORIZATION_FAILED")
		c.Contains(c.ClientAs("app", kgo.AllowAutoTopicCreation()).ProduceSync(c.Context(), &kgo.Record{Topic: "t"}).FirstErr(), "TOPIC_AUTHORIZATION_FAILED")
		c.Logged(refusalLine, "user", "app app")
		c.Logged(refusalLine, "setting", "ACL WRITE on the topic ACL DESCRIBE or CREATE on the topic")
	})
}
