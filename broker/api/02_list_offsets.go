package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/fetch"
	"sluice/broker/api/pipeline"
	"sluice/protocol/ext/electwire"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/replication/partition"
)

// ListOffsets, versions 0 to 11.
//
//	0   a list of offsets (legacy.go)
//	1   one offset with its timestamp
//	2   isolation level
//	4   current leader epoch, and the leader epoch of the offset (KIP-320)
//	5   OFFSET_NOT_AVAILABLE (older versions see LEADER_NOT_AVAILABLE in its place)
//	6   flexible
//	7   -3, the record with the largest timestamp (KIP-734)
//	8   -4, the first offset on the leader's own disk (KIP-405): without tiered storage the log start
//	9   -5, the last tiered offset (KIP-1005): without tiered storage none
//	10  timeout, for searches in tiered storage
//	11  -6, the first offset that waits to be tiered (KIP-1023): without tiered storage none
//
// A search by time finds the record, not its batch: the smallest offset with that timestamp or a
// later one, below the high watermark (with read_committed below the last stable offset). Without a
// match, offset and timestamp are -1 and there is no error.
//
// Differences from Apache Kafka: the debugging replica can ask for the tagged field of package electwire.

func (h *Handlers) listOffsets(c *pipeline.Context, request *kmsg.ListOffsetsRequest) pipeline.Reply {
	query := partition.OffsetQuery{Isolation: partition.ReadUncommitted, AnyReplica: request.ReplicaID == fetch.DebuggerID}
	switch {
	case request.IsolationLevel < int8(partition.ReadUncommitted) || request.IsolationLevel > int8(partition.ReadCommitted):
		return pipeline.Respond(refusedListOffsets(request))
	case request.ReplicaID != fetch.ConsumerID:
		query.Isolation = partition.ReadLogEnd
	case request.IsolationLevel == int8(partition.ReadCommitted):
		query.Isolation = partition.ReadCommitted
	}
	describesLogs := query.AnyReplica && asksForLogs(request)
	reported, twice := map[topicpartition.Name]bool{}, duplicatePartitions(request)
	var searches []func(waitMs int64) // those that may wait for tiered storage
	response := &kmsg.ListOffsetsResponse{Topics: make([]kmsg.ListOffsetsResponseTopic, 0, len(request.Topics))}
	for i := range request.Topics {
		asked := &request.Topics[i]
		answered := kmsg.ListOffsetsResponseTopic{Topic: asked.Topic, Partitions: make([]kmsg.ListOffsetsResponseTopicPartition, 0, len(asked.Partitions))}
		for j := range asked.Partitions {
			q := &asked.Partitions[j]
			key := topicpartition.Of(asked.Topic, q.Partition)
			if twice[key] && reported[key] {
				continue
			}
			reported[key] = true
			answered.Partitions = append(answered.Partitions, kmsg.NewListOffsetsResponseTopicPartition())
			a := &answered.Partitions[len(answered.Partitions)-1]
			a.Partition = q.Partition
			if describesLogs {
				h.describeLog(asked.Topic, a)
			}
			switch {
			case twice[key]:
				answerOffset(c, a, noOffset, kerr.InvalidRequest)
			// A follower of a tiered topic needs -4 and -5 at any metadata.version.
			case !servesTimestamp(q.Timestamp, c.Version) && (request.ReplicaID < 0 || !h.isTiered(asked.Topic)):
				answerOffset(c, a, noOffset, kerr.UnsupportedVersion)
			case h.mayBlock(c, asked.Topic, q.Timestamp):
				searches = append(searches, func(waitMs int64) {
					query := query
					query.WaitMs = waitMs
					h.listOffset(c, asked.Topic, q, query, a)
				})
			default:
				h.listOffset(c, asked.Topic, q, query, a)
			}
		}
		if len(answered.Partitions) > 0 {
			response.Topics = append(response.Topics, answered)
		}
	}
	if len(searches) > 0 {
		return h.searchRemote(c, request, response, searches)
	}
	return pipeline.Respond(response)
}

func asksForLogs(request *kmsg.ListOffsetsRequest) bool {
	_, asks := electwire.Get[electwire.Ask](&request.UnknownTags)
	return asks
}

// describeLog adds the replica's log to an answer, even one with an error: a log with a gap serves no
// read, but can be the best that is left.
func (h *Handlers) describeLog(topic string, a *kmsg.ListOffsetsResponseTopicPartition) {
	replica, err := h.Replicas.Get(topic, a.Partition)
	if err != nil {
		return
	}
	at := replica.WholePosition()
	electwire.Put(&a.UnknownTags, electwire.Log{
		LogStartOffset: at.LogStartOffset, LogEndOffset: at.LogEndOffset, HighWatermark: at.HighWatermark,
		LastEpoch: int32(at.LastEpoch), Incomplete: replica.Incomplete() != nil,
	})
}

// refusedListOffsets builds the response for an invalid isolation level.
func refusedListOffsets(request *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	response := &kmsg.ListOffsetsResponse{Topics: make([]kmsg.ListOffsetsResponseTopic, len(request.Topics))}
	for i := range request.Topics {
		asked, answered := &request.Topics[i], &response.Topics[i]
		answered.Topic = asked.Topic
		answered.Partitions = make([]kmsg.ListOffsetsResponseTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			a := &answered.Partitions[j]
			a.Default()
			a.Partition, a.ErrorCode = asked.Partitions[j].Partition, kerr.UnknownServerError.Code
		}
	}
	return response
}

var noOffset = partition.TimestampOffset{Offset: record.NoOffset, TimestampMs: record.NoTimestamp, LeaderEpoch: record.NoLeaderEpoch}

// listOffset fills in the answer for one partition.
func (h *Handlers) listOffset(c *pipeline.Context, topic string, q *kmsg.ListOffsetsRequestTopicPartition, query partition.OffsetQuery, a *kmsg.ListOffsetsResponseTopicPartition) {
	if c.Version == 0 {
		var err error
		a.OldStyleOffsets, err = h.listOffsetsV0(topic, q, query)
		answerOffset(c, a, noOffset, err)
		return
	}
	query.TimestampMs, query.LeaderEpoch = q.Timestamp, record.LeaderEpoch(q.CurrentLeaderEpoch)
	found := noOffset
	replica, err := h.Replicas.Get(topic, q.Partition)
	if err == nil {
		found, err = replica.ListOffset(query)
	}
	answerOffset(c, a, found, err)
}

func answerOffset(c *pipeline.Context, a *kmsg.ListOffsetsResponseTopicPartition, found partition.TimestampOffset, err error) {
	if err != nil {
		found = noOffset
	}
	a.ErrorCode = c.Code(err)
	if a.ErrorCode == kerr.OffsetNotAvailable.Code && c.Version < 5 {
		a.ErrorCode = kerr.LeaderNotAvailable.Code
	}
	a.Timestamp, a.Offset, a.LeaderEpoch = found.TimestampMs, found.Offset, int32(found.LeaderEpoch)
}

// duplicatePartitions finds the partitions that the request names more than once.
func duplicatePartitions(request *kmsg.ListOffsetsRequest) map[topicpartition.Name]bool {
	seen, twice := map[topicpartition.Name]bool{}, map[topicpartition.Name]bool(nil)
	for i := range request.Topics {
		t := &request.Topics[i]
		for j := range t.Partitions {
			key := topicpartition.Of(t.Topic, t.Partitions[j].Partition)
			if seen[key] {
				if twice == nil {
					twice = map[topicpartition.Name]bool{}
				}
				twice[key] = true
			}
			seen[key] = true
		}
	}
	return twice
}

// specialTimestamps maps each sentinel timestamp to the version that introduced it.
var specialTimestamps = map[int64]int16{latestTimestamp: 0, earliestTimestamp: 0, maxTimestamp: 7, -4: 8, -5: 9, -6: 11}

func servesTimestamp(timestampMs int64, version int16) bool {
	since, special := specialTimestamps[timestampMs]
	return timestampMs >= 0 || special && version >= since
}
