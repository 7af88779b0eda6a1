package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/acl"
	"sluice/replication/partition"
)

// AlterReplicaLogDirs, versions 1 to 2.
//
//	2  flexible
//
// Moves replicas of this broker to other log directories of it, while they serve. The answer says that moves have begun: DescribeLogDirs shows
// how far they are. A replica that is named with the directory that it is in goes nowhere, and stops if it was on its way. For a replica that
// is not here the directory is remembered until it is created, and the answer is an error all the same: REPLICA_NOT_AVAILABLE, or
// UNKNOWN_TOPIC_OR_PARTITION when there is no such partition. A replica that is named
// more than once goes where it is named last.
//
// Where we differ from Apache Kafka: a directory without space is KAFKA_STORAGE_ERROR at once; there the move begins, and the directory goes
// offline. A move that a stop has interrupted goes on from where it was, and the log that served counts until all is copied; there the copy
// may take its place at the start before that. Not more than 10,000 directories are remembered.
//
// KIPs: 113, 858.

func (h *Handlers) alterReplicaLogDirs(c *Context, request *kmsg.AlterReplicaLogDirsRequest) Reply {
	order, wanted := directoriesAsked(request)
	response := kmsg.NewPtrAlterReplicaLogDirsResponse()
	denied := c.requireCluster(acl.Alter)
	at := map[string]int{}
	for _, asked := range order {
		i, known := at[asked.topic]
		if !known {
			t := kmsg.NewAlterReplicaLogDirsResponseTopic()
			t.Topic = asked.topic
			i, response.Topics = len(response.Topics), append(response.Topics, t)
			at[asked.topic] = i
		}
		p := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
		p.Partition = asked.index
		if denied != nil {
			p.ErrorCode = c.code(denied)
		} else if err := h.Replicas.MoveReplica(asked.topic, asked.index, wanted[asked]); err != nil {
			p.ErrorCode = moveCode(c, err)
		} else {
			c.auditChange(acl.Topic, asked.topic, "started moving partition %d to %s", asked.index, wanted[asked])
		}
		response.Topics[i].Partitions = append(response.Topics[i].Partitions, p)
	}
	return Respond(response)
}

// directoriesAsked are the replicas of a request, each once, and the directory that each was last named with.
func directoriesAsked(request *kmsg.AlterReplicaLogDirsRequest) (order []topicPartition, wanted map[topicPartition]string) {
	wanted = map[topicPartition]string{}
	for _, dir := range request.Dirs {
		for _, topic := range dir.Topics {
			for _, index := range topic.Partitions {
				asked := topicPartition{topic.Topic, index}
				if _, again := wanted[asked]; !again {
					order = append(order, asked)
				}
				wanted[asked] = dir.Dir
			}
		}
	}
	return order, wanted
}

// moveCode is the code of a move that does not begin. That a partition has no replica here has another one than elsewhere.
func moveCode(c *Context, err error) int16 {
	if elsewhere := (*partition.NotLeader)(nil); errors.As(err, &elsewhere) {
		return kerr.ReplicaNotAvailable.Code
	}
	return c.code(err)
}
