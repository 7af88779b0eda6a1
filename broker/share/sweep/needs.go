package sweep

// What a sweep tells retention.

import (
	"maps"

	"sluice/broker/coordinator/group"
	"sluice/broker/share"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// beginNeeds returns the needs without any queue, in which From has the log end offsets. It precedes the
// list of the readers, so that the list has every queue for which those records were written.
func (s *Sweeper) beginNeeds(image *metadata.Image) *share.Needs {
	l := s.leader
	n := &share.Needs{
		Image: image, Config: l.Config(), Started: map[string]bool{}, Namesakes: map[string]bool{}, Topics: map[string]bool{},
		From: map[topicpartition.Key]int64{}, Last: map[topicpartition.Key]string{},
	}
	for t := range image.Topics() {
		for index, p := range t.Partitions {
			if p.Leader != l.NodeID {
				continue
			}
			if replica, err := l.Replicas.Get(t.Name, int32(index)); err == nil && replica.TopicID() == t.ID {
				if end, err := replica.Readable(partition.ReadQuery{LeaderEpoch: p.LeaderEpoch, Isolation: partition.ReadLogEnd}); err == nil {
					n.From[topicpartition.Key{TopicID: t.ID, Index: int32(index)}] = end
				}
			}
		}
	}
	return n
}

// addQueues adds the queues among the readers. They need all of a partition that last lacks.
func (s *Sweeper) addQueues(n *share.Needs, readers []group.Reader, last map[topicpartition.Key]position) {
	for _, r := range readers {
		if r.Share && s.leader.Config().IsQueue(s.leader.Image(), string(r.Group)) {
			n.Started[string(r.Group)], n.Topics[r.Topic] = true, true
			if string(r.Group) == r.Topic {
				n.Namesakes[r.Topic] = true
			}
		}
	}
	for key, end := range n.From {
		if t, _ := n.Image.TopicByID(key.TopicID); n.Topics[t.Name] {
			n.From[key], n.Last[key] = min(end, last[key].needed), string(last[key].Group)
		}
	}
}

// noteSomeNeeds lets the topics without a queue go on expiring while a coordinator is silent. Its queues
// stay as they were, but one that no sweep has seen may read any topic.
func (s *Sweeper) noteSomeNeeds(n *share.Needs, readers []group.Reader) {
	if s.needs != nil {
		maps.Copy(n.Started, s.needs.Started)
		maps.Copy(n.Namesakes, s.needs.Namesakes)
		maps.Copy(n.Topics, s.needs.Topics)
	}
	s.addQueues(n, readers, nil)
	for r := range n.Image.ConfigResources() {
		if r.Type == metadata.GroupResource && !n.Started[r.Name] && n.Config.IsQueue(n.Image, r.Name) {
			return
		}
	}
	s.publish(n)
}

func (s *Sweeper) publish(n *share.Needs) {
	s.needs = n
	s.leader.SetNeeds(n)
}
