package auto

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/topicpartition"
	"sluice/replication/balance"
	"sluice/replication/metadata"
)

// LogDirs are the brokers' responses to DescribeLogDirs for all partitions.
type LogDirs map[int32]*kmsg.DescribeLogDirsResponse

// Serving returns the active brokers as the planner names them. The first one is in charge.
func Serving(image *metadata.Image) (ids []int32) {
	for _, id := range image.ActiveBrokers() {
		ids = append(ids, int32(id))
	}
	return ids
}

// clusterOf returns the planner's view, in which no broker is Gone yet.
func clusterOf(image *metadata.Image, dirs LogDirs) (c balance.Cluster) {
	serving := Serving(image)
	for registered := range image.Brokers() {
		b := balance.Broker{ID: int32(registered.ID), Rack: registered.Rack, State: balance.Down, Cordoned: isCordoned(registered)}
		if slices.Contains(serving, b.ID) {
			b.SetDisks(dirs[b.ID])
		}
		c.Brokers = append(c.Brokers, b)
	}
	for t := range image.Topics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			c.Partitions = append(c.Partitions, balance.Partition{
				ID: topicpartition.Of(t.Name, int32(i)), HasLeader: p.Leader != metadata.NoBroker,
				Replicas: ids(p.Replicas), ISR: ids(p.ISR), Adding: ids(p.Adding), Removing: ids(p.Removing),
			})
		}
	}
	return c
}

func isCordoned(b *metadata.Broker) bool {
	for _, dir := range b.Directories {
		if !slices.Contains(b.CordonedDirectories, dir) {
			return false
		}
	}
	return len(b.Directories) > 0
}

func ids(brokers []metadata.BrokerID) []int32 {
	plain := make([]int32, len(brokers))
	for i, id := range brokers {
		plain[i] = int32(id)
	}
	return plain
}

// partitionIn returns nil if the partition does not exist.
func partitionIn(image *metadata.Image, id topicpartition.Name) *metadata.Partition {
	t, found := image.Topic(id.Topic)
	if !found || int(id.Partition) >= len(t.Partitions) {
		return nil
	}
	return &t.Partitions[id.Partition]
}
