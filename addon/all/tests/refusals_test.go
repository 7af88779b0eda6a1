package tests

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"sluice/addon/doctor/health"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/protocol/ext/report"
)

const refusalLine = "refused a client's request"

// refusalFindings returns what `sluice doctor` would say about node 1.
func refusalFindings(c *brokertest.Cluster) []health.Finding {
	b, err := health.ReadBroker(c.Context(), c.Kafka.Broker(1), 1, health.Reading{Configs: true})
	c.Must(err)
	return health.Check(health.Cluster{HasController: true, Brokers: []health.Broker{{ID: 1, Configs: report.OfRefusals.Configs(report.OfRefusals.In(b.Configs))}}})
}

func TestRefusedRecords_NameTheDecidingConfig(t *testing.T) {
	t.Parallel()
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

func TestRefusedRecords_RetriesCountOnceTheyPersist(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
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

func TestRefusedOffsets_InATransaction(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		producer := c.Client(kgo.TransactionalID("copy"))
		id, epoch, err := producer.ProducerID(c.Context())
		c.Must(err)
		c.Eventually("the refusal", func() bool { // the group's coordinator is loading at first
			response, err := (&kmsg.TxnOffsetCommitRequest{
				TransactionalID: "copy", Group: "g", ProducerID: id, ProducerEpoch: epoch, Generation: -1,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{{
					Topic: "t", TopicID: topicIDOf(c, "t"), Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Metadata: new(strings.Repeat("m", 5000))}},
				}},
			}).RequestWith(c.Context(), producer)
			return err == nil && response.Topics[0].Partitions[0].ErrorCode == kerr.OffsetMetadataTooLarge.Code
		})
		c.Logged(refusalLine, "setting", "offset.metadata.max.bytes")
		c.Contains(refusalFindings(c), `could not store offsets for topic "t" in group "g"`)
	})
}

func topicIDOf(c *brokertest.Cluster, name string) [16]byte {
	topics, err := c.Admin.ListTopics(c.Context(), name)
	c.Must(err)
	return topics[name].ID
}

func TestRefusedTransaction_ForItsTimeout(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		for _, id := range []string{"first", "second"} {
			producer := c.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(5*time.Second))
			c.Must(producer.BeginTransaction())
			c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			c.Pass(6 * time.Second)
		}
		c.Logged(refusalLine, "kind", "") // the coordinator has a line of its own
		findings := refusalFindings(c)
		c.Contains(findings, "transaction-refused a transaction was aborted (timeout, 2 times")
		c.Contains(findings, `it was open for 5s with a timeout of 5s, and its transactional ID is "second"; transaction.timeout.ms decides`)
	})
}

func TestRefusedRequests(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		sendUntilClosed := func(frames ...string) {
			conn := c.Dial(c.Addresses()[0])
			c.Must(io.WriteString(conn, strings.Join(frames, "")))
			_, _ = io.Copy(io.Discard, conn) // a reset is a close too
		}
		const (
			apiVersions    = "\x00\x00\x00\x0d" + "\x00\x12\x00\x00" + "\x00\x00\x00\x01" + "\x00\x03app"
			withoutItsBody = "\x00\x00\x00\x0d" + "\x00\x00\x00\x03" + "\x00\x00\x00\x01" + "\x00\x03app"
		)
		sendUntilClosed("GET / HTTP/1.1\r\n\r\n")
		sendUntilClosed(apiVersions, "\xff\xff\xff\xff")
		c.Equal(refusalFindings(c), "[]")

		sendUntilClosed(apiVersions, "\x7f\x00\x00\x00")
		c.Contains(refusalFindings(c), "a request has 2130706432 bytes, and the limit is 104857600; socket.request.max.bytes decides")
		sendUntilClosed(withoutItsBody)
		c.Contains(refusalFindings(c), "was disconnected for a request (INVALID_REQUEST, 1 time, last 0s ago): malformed Produce request, version 3")
		c.Logged(refusalLine, "client", "app app")
	})
}

// librdkafka closes its connection while a fetch waits for records.
func TestRefusedRequests_OmitConsumersThatExit(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		fetch := &kmsg.FetchRequest{
			Version: 4, ReplicaID: -1, MaxWaitMillis: 5000, MinBytes: 1, MaxBytes: 1000,
			Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 1000}}}},
		}
		for range 30 {
			conn := c.Dial(c.Addresses()[0])
			c.Must(conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("app")).AppendRequest(nil, fetch, 1)))
			c.Pass(time.Second)
			c.Must(conn.Close())
		}
		c.Equal(refusalFindings(c), "[]")
	})
}

func TestRefusedProducer_WithoutRights(t *testing.T) {
	t.Parallel()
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

func TestRefusedLogins(t *testing.T) {
	t.Parallel()
	brokertest.RunWith(t, 1, broker.Config{Users: []broker.User{{Name: "admin", Password: "a"}}}, func(c *brokertest.Cluster) {
		logIn := func(clientID string) {
			kafka := c.BareClient(kgo.ClientID(clientID), kgo.SASL(plain.Auth{User: "admin", Pass: "old"}.AsMechanism()))
			defer kafka.Close()
			c.Contains(kafka.Ping(c.Context()), "SASL_AUTHENTICATION_FAILED")
		}
		logIn("sluice") // a command, which shows the error
		c.Equal(refusalFindings(c), "[]")
		logIn("app")
		c.Contains(refusalFindings(c), `login-refused`)
		c.Contains(refusalFindings(c), `could not log in (SASL_AUTHENTICATION_FAILED`)
	})
}
