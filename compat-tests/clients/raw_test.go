package clients

// Requests for partition 0 of a topic, without a client library.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// produceBatch returns the error code.
func produceBatch(conn *sluicetest.Raw, topic string, transactionalID *string, batch []byte, version int16) int16 {
	q := &kmsg.ProduceRequest{TransactionID: transactionalID, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}}
	return sluicetest.Ask[*kmsg.ProduceResponse](conn, q, version).Topics[0].Partitions[0].ErrorCode
}

// newFetch returns a request that waits long enough for a download from tiered storage.
func newFetch(topic string, offset int64, maxBytes int32) *kmsg.FetchRequest {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.FetchOffset, asked.PartitionMaxBytes = offset, maxBytes
	q := kmsg.NewPtrFetchRequest()
	q.MinBytes, q.MaxWaitMillis = 1, 10_000
	q.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	return q
}

// The special timestamps of ListOffsets.
const latest, earliest, earliestLocal = -1, -2, -4

// listOffset returns -1 after an error.
func listOffset(conn *sluicetest.Raw, topic string, timestamp int64) int64 {
	q := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}}},
	}}
	return sluicetest.Ask[*kmsg.ListOffsetsResponse](conn, q, 8).Topics[0].Partitions[0].Offset
}
