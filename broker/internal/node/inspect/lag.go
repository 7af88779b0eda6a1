package inspect

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/coordinator/group"
	"sluice/broker/metrics"
	"sluice/replication/metadata"
)

// requestTimeout bounds a request made for a scrape, so that a stalled peer cannot fail the scrape.
const requestTimeout = 2 * time.Second

type topicPartition struct {
	topic string
	index int32
}

// Commits returns the committed offsets of the groups that this broker coordinates.
func (n *Node) Commits() (commits []group.Committed) {
	walk(n, group.Topic, n.Groups, func(m *group.Machine) { commits = slices.AppendSeq(commits, m.Commits()) })
	return commits
}

func (n *Node) lags(yield func(metrics.Lag) bool) {
	commits := n.Commits()
	ends := n.highWatermarks(commits)
	for _, c := range commits {
		end, known := ends[topicPartition{c.Topic, c.Partition}]
		if !yield(metrics.Lag{Group: c.Group, Topic: c.Topic, Partition: c.Partition, Committed: c.Offset, Records: end - c.Offset, Unknown: !known}) {
			return
		}
	}
}

// highWatermarks asks the leaders of the committed partitions, one request each and in parallel.
// Where a leader does not respond, it uses this broker's replica if there is one.
func (n *Node) highWatermarks(commits []group.Committed) map[topicPartition]int64 {
	ends, seen := map[topicPartition]int64{}, map[topicPartition]bool{}
	remote := map[metadata.BrokerID]map[string][]int32{}
	image := n.Image()
	for _, c := range commits {
		key := topicPartition{c.Topic, c.Partition}
		t, exists := image.Topic(c.Topic)
		if seen[key] || !exists || c.Partition < 0 || int(c.Partition) >= len(t.Partitions) {
			continue
		}
		seen[key] = true
		if r, err := n.Replicas.Get(c.Topic, c.Partition); err == nil {
			ends[key] = r.HighWatermark()
		}
		if leader := t.Partitions[c.Partition].Leader; leader >= 0 && leader != n.ID {
			if remote[leader] == nil {
				remote[leader] = map[string][]int32{}
			}
			remote[leader][c.Topic] = append(remote[leader][c.Topic], c.Partition)
		}
	}

	var mu sync.Mutex
	var requests sync.WaitGroup
	for leader, partitions := range remote {
		requests.Go(func() {
			topics := n.listEndOffsets(leader, partitions)
			mu.Lock()
			defer mu.Unlock()
			for _, t := range topics {
				for _, p := range t.Partitions {
					if p.ErrorCode == 0 {
						ends[topicPartition{t.Topic, p.Partition}] = p.Offset
					}
				}
			}
		})
	}
	requests.Wait()
	return ends
}

func (n *Node) listEndOffsets(leader metadata.BrokerID, partitions map[string][]int32) []kmsg.ListOffsetsResponseTopic {
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = -1
	for topic, indexes := range partitions {
		t := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for _, index := range indexes {
			t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: index, CurrentLeaderEpoch: -1, Timestamp: -1})
		}
		request.Topics = append(request.Topics, t)
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	response, err := n.Peers.Request(ctx, leader, request)
	if err != nil {
		n.Log.Warn("group lag metrics are incomplete: ListOffsets failed", zap.Int32("leader", int32(leader)), zap.Error(err))
		return nil
	}
	return response.(*kmsg.ListOffsetsResponse).Topics
}
