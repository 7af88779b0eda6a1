package tests

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/client"
	"sluice/client/queue"
	"sluice/protocol/ext/waitwire"
	"sluice/protocol/frame"
	"sluice/protocol/kafkaversion"
)

func advertised(c *brokertest.Cluster) *kmsg.ApiVersionsResponse {
	response, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}).RequestWith(c.Context(), c.Kafka)
	c.Must(err)
	return response
}

// The nodes go on using the requests that the release lacks, such as those that verify a transaction.
func TestKafkaVersion_ClusterServesTransactionsAndGroups(t *testing.T) {
	t.Parallel()
	brokertest.RunWith(t, 3, broker.Config{KafkaVersion: "2.8"}, func(c *brokertest.Cluster) {
		versions := advertised(c)
		c.Equal(len(versions.SupportedFeatures)+len(versions.FinalizedFeatures), "0")
		c.Equal(len(versions.ApiKeys), fmt.Sprint(len(kafkaversion.BrokerOf(208).APIs)))
		c.CreateTopic("t", 3)
		producer := c.Client(kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		c.Must(producer.BeginTransaction())
		for p := range int32(3) {
			c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Partition: p, Timestamp: time.Now().Add(2 * time.Hour)}).FirstErr())
		}
		c.Must(producer.EndTransaction(c.Context(), kgo.TryCommit))
		consumer := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		for read := 0; read < 3; {
			fetches := consumer.PollFetches(c.Context())
			c.Must(fetches.Err())
			read += fetches.NumRecords()
		}

		conn := c.Dial(c.Addresses()[0])
		c.Must(conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.MetadataRequest{Version: 12}, 1)))
		if n, err := conn.Read(make([]byte, frame.LengthBytes)); err == nil {
			c.Fatalf("a later version got a response of %d bytes", n)
		}
	})
}

func TestKafkaVersion_FeaturesAreThoseOfANewCluster(t *testing.T) {
	t.Parallel()
	brokertest.RunWith(t, 1, broker.Config{KafkaVersion: "4.1"}, func(c *brokertest.Cluster) {
		var levels []string
		for _, f := range advertised(c).FinalizedFeatures {
			levels = append(levels, fmt.Sprint(f.Name, "=", f.MaxVersionLevel))
		}
		levels = slices.DeleteFunc(levels, func(level string) bool { return level == "kraft.version=1" })
		c.Equal(levels, "[eligible.leader.replicas.version=1 group.version=1 metadata.version=27 transaction.version=2]")
		fetched, err := (&kmsg.ShareFetchRequest{GroupID: new("g"), MemberID: new("m")}).RequestWith(c.Context(), c.Kafka.Broker(1))
		c.Must(err)
		c.Equal(fetched.ErrorCode, "35")
		for level, code := range map[int16]string{27: "0", 33: "95"} {
			update := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: "metadata.version", MaxVersionLevel: level, UpgradeType: 1}
			updated, err := (&kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{update}}).RequestWith(c.Context(), c.Kafka)
			c.Must(err)
			c.Equal(updated.ErrorCode, code)
		}
	})
}

func TestKafkaVersion_DataOpensInEveryRelease(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	configs := map[string][]string{
		"3.4": {"message.format.version=2.8", "segment.bytes=1000"},
		"":    {"compression.gzip.level=1"},
	}
	for i, release := range []string{"3.4", "", "2.8"} {
		brokertest.RunWith(t, 1, broker.Config{DataDir: dir, KafkaVersion: release}, func(c *brokertest.Cluster) {
			c.CreateTopic(fmt.Sprint("t", i), 1, configs[release]...)
			for topic := range i + 1 {
				c.Set(kmsg.ConfigResourceTypeTopic, fmt.Sprint("t", topic), "retention.bytes", fmt.Sprint(1e6*(i+1)))
			}
			c.Send("t0", "record")
			ends, err := c.Admin.ListEndOffsets(c.Context(), "t0")
			c.Must(err)
			c.Equal(ends["t0"][0].Offset, fmt.Sprint(i+1))
			if release == "" {
				altered, err := c.Admin.AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: "segment.bytes", Value: new("1001")}}, "t0")
				c.Must(err)
				c.Contains(altered[0].Err, "INVALID_CONFIG")
			}
		})
	}
}

func TestKafkaVersion_IsOnlyForDevelopment(t *testing.T) {
	t.Parallel()
	config := broker.Config{AutoFormat: true, Ephemeral: true, Listen: "127.0.0.1:0", KafkaVersion: "3.9"}
	if b, err := broker.Start(t.Context(), config); err == nil {
		t.Errorf("it has started, and stops with %v", b.Stop(t.Context()))
	}
}

// SQS clients have queues in every release, and their tests must be able to wait for one.
func TestKafkaVersion_AWaitGetsEveryAPI(t *testing.T) {
	t.Parallel()
	brokertest.RunWith(t, 1, broker.Config{KafkaVersion: "3.9"}, func(c *brokertest.Cluster) {
		request := &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"jobs"}}
		c.Must(request.RequestWith(c.Context(), c.Client(kgo.ClientID(waitwire.ClientID)).Broker(1)))
		_, err := request.RequestWith(c.Context(), c.Kafka.Broker(1))
		c.Equal(client.IsUnsupportedRequest(err), "true")
	})
}

func TestKafkaVersion_AnIncompleteDescriptionKeepsTheDeadLetterTopic(t *testing.T) {
	t.Parallel()
	brokertest.RunWith(t, 1, broker.Config{KafkaVersion: "3.9"}, func(c *brokertest.Cluster) {
		c.Must(queue.NewClient(c.Client(kgo.ClientID(waitwire.ClientID))).Create(c.Context(), queue.Spec{Name: "jobs", DeadLetterTopic: "dlq.failed"}))
		described, err := queue.NewClient(c.Kafka).Describe(c.Context(), "jobs")
		c.Equal(err != nil, "true")
		c.Equal(described.DeadLetterTopic, "dlq.failed")
	})
}
