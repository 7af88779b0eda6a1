package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/protocol/topicpartition"
	"sluice/replication/partition"
)

// DescribeLogDirs, versions 1 to 5.
//
//	2  flexible
//	3  top-level error
//	4  total and usable bytes (KIP-827)
//	5  whether a directory is cordoned (KIP-1066)
//
// Lists the broker's log directories with the requested replicas, or with all if topics is null.
//
// Differences from Apache Kafka: unknown volume sizes are -1.

func (h *Handlers) describeLogDirs(c *pipeline.Context, request *kmsg.DescribeLogDirsRequest) pipeline.Reply {
	response := kmsg.NewPtrDescribeLogDirsResponse()
	asked := requestedReplicas(request)
	for _, dir := range h.Replicas.LogDirs() {
		d := kmsg.NewDescribeLogDirsResponseDir()
		d.Dir = dir.Path
		if dir.Err != nil {
			d.ErrorCode = c.Code(dir.Err)
		} else {
			d.TotalBytes, d.UsableBytes, d.IsCordoned = dir.TotalBytes, dir.UsableBytes, dir.Cordoned
			d.Topics = describeReplicas(dir.Replicas, asked)
		}
		response.Dirs = append(response.Dirs, d)
	}
	return pipeline.Respond(response)
}

// requestedReplicas returns the partitions that the request names, or nil for all.
func requestedReplicas(request *kmsg.DescribeLogDirsRequest) map[topicpartition.Name]bool {
	if request.Topics == nil {
		return nil
	}
	asked := map[topicpartition.Name]bool{}
	for i := range request.Topics {
		for _, index := range request.Topics[i].Partitions {
			asked[topicpartition.Of(request.Topics[i].Topic, index)] = true
		}
	}
	return asked
}

// describeReplicas groups replicas, which are ordered by topic, under their topics.
func describeReplicas(replicas []partition.LogDirReplica, asked map[topicpartition.Name]bool) []kmsg.DescribeLogDirsResponseDirTopic {
	var topics []kmsg.DescribeLogDirsResponseDirTopic
	for _, r := range replicas {
		if asked != nil && !asked[topicpartition.Of(r.Topic, r.Partition)] {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != r.Topic {
			topics = append(topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: r.Topic})
		}
		p := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: r.Partition, Size: r.SizeBytes, OffsetLag: r.OffsetLag, IsFuture: r.IsFuture}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p)
	}
	return topics
}
