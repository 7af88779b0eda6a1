package brokertest

import (
	"context"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/client/queue/jobtext"
)

// CreateTopic creates a topic with the default replication factor and configs of the form KEY=VALUE,
// and lets every broker learn of it.
func (c *Cluster) CreateTopic(name string, partitions int32, configs ...string) {
	c.Helper()
	values := map[string]*string{}
	for key, value := range jobtext.Pairs(configs...) {
		values[key] = &value
	}
	c.Must(c.Admin.CreateTopic(c.Context(), partitions, -1, values, name))
	c.Converge()
}

// CreateAssigned is CreateTopic with the replicas of each partition.
func (c *Cluster) CreateAssigned(name string, replicas [][]int32, configs ...string) {
	c.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i, brokers := range replicas {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: brokers})
	}
	for key, value := range jobtext.Pairs(configs...) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{topic}
	response, err := request.RequestWith(c.Context(), c.Kafka)
	c.Must(err)
	c.Must(kerr.ErrorForCode(response.Topics[0].ErrorCode))
	c.Converge()
}

// SumOf adds up the result of a call that lists offsets.
func (c *Cluster) SumOf(offsets kadm.ListedOffsets, err error) (sum int64) {
	c.Helper()
	c.Must(err)
	offsets.Each(func(o kadm.ListedOffset) { sum += o.Offset })
	return sum
}

// AddPartitions raises a topic's number of partitions, and lets every broker learn of it.
func (c *Cluster) AddPartitions(topic string, total int) {
	c.Helper()
	updated, err := c.Admin.UpdatePartitions(c.Context(), total, topic)
	c.Must(err)
	c.Must(updated.Error())
	c.Converge()
}

// Set sets a config of a group, a topic or, with the name "", all brokers.
func (c *Cluster) Set(kind kmsg.ConfigResourceType, name, key, value string) {
	c.Helper()
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	response, err := request.RequestWith(c.Context(), c.Kafka)
	c.Must(err)
	c.Must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
	c.Converge()
}

// Send produces jobtext.Records.
func (c *Cluster) Send(topic string, jobs ...string) {
	c.Helper()
	c.Must(c.Kafka.ProduceSync(c.Context(), jobtext.Records(topic, jobs...)...).FirstErr())
}

// SendTo is Send to one partition.
func (c *Cluster) SendTo(topic string, partition int32, jobs ...string) {
	c.Helper()
	records := jobtext.Records(topic, jobs...)
	for _, r := range records {
		r.Partition = partition
	}
	producer := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	c.Must(producer.ProduceSync(c.Context(), records...).FirstErr())
}

// CommittedRecords reads a topic with kgo's consumer.
func (c *Cluster) CommittedRecords(topic string) (records []*kgo.Record) {
	// A partition that joins late waits for the fetch in flight, so that must end before the poll does.
	consumer := c.Client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond))
	defer consumer.Close()
	for {
		ctx, cancel := context.WithTimeout(c.Context(), 3*time.Second)
		polled := consumer.PollFetches(ctx).Records()
		cancel()
		if len(polled) == 0 {
			return records
		}
		records = append(records, polled...)
	}
}

// Begin leaves a transaction open in partition 0 of a topic.
func (c *Cluster) Begin(id, topic string) *kgo.Client {
	producer := c.Client(kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	c.Must(producer.BeginTransaction())
	c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: topic}).FirstErr())
	return producer
}

// Hang opens a transaction that no coordinator knows, in partition 0. The brokers must have
// transaction.partition.verification.enable=false.
func (c *Cluster) Hang(topic string, producerID int64) {
	batch := kmsg.RecordBatch{
		Magic: 2, Attributes: 0x10, ProducerID: producerID, NumRecords: 1, Records: []byte{12, 0, 0, 0, 1, 1, 0},
		FirstTimestamp: time.Now().UnixMilli(), MaxTimestamp: time.Now().UnixMilli(),
	}
	encoded := batch.AppendTo(nil)
	batch.Length = int32(len(encoded) - 12)
	batch.CRC = int32(crc32.Checksum(encoded[21:], crc32.MakeTable(crc32.Castagnoli)))
	request := kmsg.NewPtrProduceRequest()
	request.Acks = -1
	request.TransactionID = new("ghost")
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.AppendTo(nil)}}}}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Produce), 11) // later versions add the partition to the transaction
	response, err := request.RequestWith(c.Context(), c.Client(kgo.MaxVersions(versions)))
	c.Must(err)
	c.Equal(response.Topics[0].Partitions[0].ErrorCode, "0")
}
