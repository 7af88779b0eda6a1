package api

// The encoded sizes that responses are expected to have. They err on the large side.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

// metadataBytes counts the topics that exist, whether or not the client may describe them.
func metadataBytes(image *metadata.Image, request *kmsg.MetadataRequest) (bytes int64) {
	if asksForAllTopics(request) {
		for t := range image.Topics() {
			bytes += topicMetadataBytes(t)
		}
		return bytes
	}
	for i := range request.Topics {
		t, exists := image.TopicByID(request.Topics[i].TopicID)
		if name := request.Topics[i].Topic; !exists && name != nil {
			t, exists = image.Topic(*name)
		}
		if exists {
			bytes += topicMetadataBytes(t)
		}
	}
	return bytes
}

func topicMetadataBytes(t *metadata.Topic) int64 {
	const topicBytes, partitionBytes, replicaBytes = 32, 26, 8
	bytes := topicBytes + len(t.Name)
	if len(t.Partitions) > 0 {
		bytes += len(t.Partitions) * (partitionBytes + replicaBytes*len(t.Partitions[0].Replicas))
	}
	return int64(bytes)
}

func (h *Handlers) describeConfigsBytes(request *kmsg.DescribeConfigsRequest) (bytes int64) {
	const topicConfigs, nodeConfigs, documentationBytes = 48, 512, 256
	each := int64(pipeline.ElementBytes)
	if request.IncludeSynonyms {
		each += pipeline.ElementBytes
	}
	if request.IncludeDocumentation {
		each += documentationBytes
	}
	for i := range request.Resources {
		r := &request.Resources[i]
		configs := len(r.ConfigNames)
		if configs == 0 {
			configs = topicConfigs
			if r.ResourceType == kmsg.ConfigResourceTypeBroker {
				configs = nodeConfigs
			}
		}
		bytes += int64(configs) * each
	}
	return min(bytes, pipeline.MaxResponseBytes)
}

// describeLogDirsBytes ignores the partitions that the request names, because the handler lists all
// replicas first.
func (h *Handlers) describeLogDirsBytes(_ *kmsg.DescribeLogDirsRequest) int64 {
	const replicaBytes = 24
	return replicaBytes * h.countPartitions(func(p *metadata.Partition) bool { return slices.Contains(p.Replicas, h.NodeID) })
}

func (h *Handlers) electLeadersBytes(request *kmsg.ElectLeadersRequest) int64 {
	if request.Topics != nil {
		return 0 // it grows with the request
	}
	return pipeline.ElementBytes * h.countPartitions(func(p *metadata.Partition) bool { return len(p.Replicas) == 0 || p.Leader != p.Replicas[0] })
}

func (h *Handlers) listPartitionReassignmentsBytes(request *kmsg.ListPartitionReassignmentsRequest) int64 {
	if request.Topics != nil {
		return 0 // it grows with the request
	}
	return pipeline.ElementBytes * h.countPartitions(func(p *metadata.Partition) bool { return len(p.Adding)+len(p.Removing) > 0 })
}

func (h *Handlers) countPartitions(counts func(*metadata.Partition) bool) (n int64) {
	for t := range h.Controller.Image().Topics() {
		for i := range t.Partitions {
			if counts(&t.Partitions[i]) {
				n++
			}
		}
	}
	return n
}

func describedGroupBytes(g *kmsg.DescribeGroupsResponseGroup) int {
	n := pipeline.ElementBytes + len(g.Group)
	for i := range g.Members {
		m := &g.Members[i]
		n += 2*pipeline.ElementBytes + len(m.MemberID) + len(m.ClientID) + len(m.ClientHost) + len(m.ProtocolMetadata) + len(m.MemberAssignment) + pipeline.TextBytes(m.InstanceID)
	}
	return n
}

func fetchedOffsetsBytes(g *kmsg.OffsetFetchResponseGroup) int {
	n := pipeline.ElementBytes + len(g.Group)
	for i := range g.Topics {
		n += pipeline.ElementBytes + len(g.Topics[i].Topic)
		for j := range g.Topics[i].Partitions {
			n += pipeline.ElementBytes + pipeline.TextBytes(g.Topics[i].Partitions[j].Metadata)
		}
	}
	return n
}

func describedTransactionBytes(t *kmsg.DescribeTransactionsResponseTransactionState) int {
	const partitionBytes = 4
	n := pipeline.ElementBytes + len(t.TransactionalID)
	for i := range t.Topics {
		n += pipeline.ElementBytes + len(t.Topics[i].Topic) + partitionBytes*len(t.Topics[i].Partitions)
	}
	return n
}

func describedConfigBytes(c *kmsg.DescribeConfigsResponseResourceConfig) int {
	n := 2*pipeline.ElementBytes + len(c.Name) + pipeline.TextBytes(c.Value, c.Documentation)
	for i := range c.ConfigSynonyms {
		n += pipeline.ElementBytes + len(c.ConfigSynonyms[i].Name) + pipeline.TextBytes(c.ConfigSynonyms[i].Value)
	}
	return n
}
