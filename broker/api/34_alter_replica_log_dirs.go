package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
	"sluice/protocol/topicpartition"
	"sluice/replication/partition"
)

// AlterReplicaLogDirs, versions 1 to 2.
//
//	2  flexible
//
// Starts online moves of replicas between this broker's log directories; DescribeLogDirs shows the
// progress. Naming a replica's current directory cancels its move. For a replica that is not here,
// the broker remembers the directory until the replica is created, and returns
// REPLICA_NOT_AVAILABLE or UNKNOWN_TOPIC_OR_PARTITION. The last entry for a replica wins.
//
// Differences from Apache Kafka:
//   - A full directory gets KAFKA_STORAGE_ERROR immediately; Kafka starts the move and the
//     directory goes offline.
//   - An interrupted move resumes after a restart, and the original log serves until the copy is
//     complete; Kafka may promote the copy earlier, at startup.
//   - At most 10,000 directories are remembered.
//
// KIPs: 113, 858.

func (h *Handlers) alterReplicaLogDirs(c *pipeline.Context, request *kmsg.AlterReplicaLogDirsRequest) pipeline.Reply {
	order, wanted := requestedMoves(request)
	response := kmsg.NewPtrAlterReplicaLogDirsResponse()
	denied := c.RequireCluster(acl.Alter)
	at := map[string]int{}
	for _, asked := range order {
		i, known := at[asked.Topic]
		if !known {
			t := kmsg.AlterReplicaLogDirsResponseTopic{Topic: asked.Topic}
			i, response.Topics = len(response.Topics), append(response.Topics, t)
			at[asked.Topic] = i
		}
		p := kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: asked.Partition}
		if denied != nil {
			p.ErrorCode = c.Code(denied)
		} else if err := h.Replicas.MoveReplica(asked.Topic, asked.Partition, wanted[asked]); err != nil {
			p.ErrorCode = moveCode(c, err)
		} else {
			c.AuditChange(acl.Topic, asked.Topic, "started moving partition %d to %s", asked.Partition, wanted[asked])
		}
		response.Topics[i].Partitions = append(response.Topics[i].Partitions, p)
	}
	return pipeline.Respond(response)
}

// requestedMoves returns the distinct replicas of a request and the last directory given for
// each.
func requestedMoves(request *kmsg.AlterReplicaLogDirsRequest) (order []topicpartition.Name, wanted map[topicpartition.Name]string) {
	wanted = map[topicpartition.Name]string{}
	for _, dir := range request.Dirs {
		for _, topic := range dir.Topics {
			for _, index := range topic.Partitions {
				asked := topicpartition.Of(topic.Topic, index)
				if _, again := wanted[asked]; !again {
					order = append(order, asked)
				}
				wanted[asked] = dir.Dir
			}
		}
	}
	return order, wanted
}

// moveCode maps the error of a rejected move. This API has its own code for a missing replica.
func moveCode(c *pipeline.Context, err error) int16 {
	if elsewhere := (*partition.NotLeader)(nil); errors.As(err, &elsewhere) {
		return kerr.ReplicaNotAvailable.Code
	}
	return c.Code(err)
}
