package metadata

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// AssignReplicasToDirs records the log directories of a broker's replicas (KIP-858). The response
// is a *kmsg.AssignReplicasToDirsResponse.
func AssignReplicasToDirs(req *kmsg.AssignReplicasToDirsRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		if m.next.metadataVersion() < levelDirectories {
			return Result{}, reject(kerr.UnsupportedVersion, "Directory assignment is not supported yet.")
		}
		b, known := m.next.broker(BrokerID(req.BrokerID))
		if !known || b.Epoch != BrokerEpoch(req.BrokerEpoch) {
			return Result{}, withDefaultMessage(kerr.StaleBrokerEpoch)
		}
		resp := req.ResponseKind().(*kmsg.AssignReplicasToDirsResponse)
		var records []logrecord.ClusterRecord
		offline := map[topicpartition.Key]bool{}
		for _, in := range req.Directories {
			out := kmsg.AssignReplicasToDirsResponseDirectory{ID: in.ID}
			for _, topic := range in.Topics {
				answer := kmsg.AssignReplicasToDirsResponseDirectoryTopic{TopicID: topic.TopicID}
				for _, p := range topic.Partitions {
					r, code := m.assignDirectory(b, topic.TopicID, p.Partition, in.ID, losswire.IsIntact(&p.UnknownTags))
					if r != nil {
						records = append(records, r)
					}
					if code == nil && !b.Online(in.ID) {
						offline[topicpartition.Key{TopicID: topic.TopicID, Index: p.Partition}] = true
					}
					assigned := kmsg.AssignReplicasToDirsResponseDirectoryTopicPartition{Partition: p.Partition}
					if code != nil {
						assigned.ErrorCode = code.Code
					}
					answer.Partitions = append(answer.Partitions, assigned)
				}
				out.Topics = append(out.Topics, answer)
			}
			resp.Directories = append(resp.Directories, out)
		}
		if len(offline) > 0 {
			records = append(records, m.leaderChangesOf(leaderChange{remove: b.ID, add: NoBroker, unclean: NoBroker}, func(t *Topic, index int32) bool {
				return offline[topicpartition.Key{TopicID: t.ID, Index: index}]
			})...)
		}
		return Result{Records: records, Response: resp, Splittable: true}, nil
	}
}

func (m *Machine) assignDirectory(b *Broker, topic uuid.UUID, index int32, directory uuid.UUID, intact bool) (logrecord.ClusterRecord, *kerr.Error) {
	t, known := m.next.topicByID(topic)
	switch {
	case !known:
		return nil, kerr.UnknownTopicID
	case index < 0 || int(index) >= len(t.Partitions):
		return nil, kerr.UnknownTopicOrPartition
	case !slices.Contains(t.Partitions[index].Replicas, b.ID):
		return nil, kerr.NotLeaderForPartition // NOT_LEADER_OR_FOLLOWER
	}
	mayLead := m.mayLead(m.next.active)
	change := m.newPartitionChange(t, index, func(p Partition, id BrokerID) bool {
		// A replica whose directory was offline becomes electable again in an online one.
		return mayLead(p, id) || id == b.ID && m.next.active(id) && b.Online(directory)
	})
	hadOnlyDeclined := intact && change.directories[b.ID] == DirectoryLost
	if !b.Online(change.directories[b.ID]) && !hadOnlyDeclined {
		change.uncleanlyShutDown = b.ID // the log may have been recreated empty; Kafka keeps it in the ELR
	}
	change.directories[b.ID] = directory
	if r := change.build(); r != nil {
		return r, nil
	}
	return nil, nil
}

// AssignsDirectories reports whether metadata.version supports directory assignments.
func (i *Image) AssignsDirectories() bool { return i.metadataVersion() >= levelDirectories }

// CordonsDirectories reports whether metadata.version supports cordoned log directories (KIP-1066).
func (i *Image) CordonsDirectories() bool { return i.metadataVersion() >= levelCordoned }
