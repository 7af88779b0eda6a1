package api

// The encoded sizes that responses are expected to have. They err on the large side.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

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

func describeConfigsBytes(_ *Handlers, request *kmsg.DescribeConfigsRequest) (bytes int64) {
	const topicConfigs, nodeConfigs, documentationBytes = 48, 512, 256
	each := int64(elementBytes)
	if request.IncludeSynonyms {
		each += elementBytes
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
	return min(bytes, maxResponseBytes)
}

// describeLogDirsBytes ignores the partitions that the request names, because the handler lists all
// replicas first.
func describeLogDirsBytes(h *Handlers, _ *kmsg.DescribeLogDirsRequest) int64 {
	const replicaBytes = 24
	return replicaBytes * h.countPartitions(func(p *metadata.Partition) bool { return slices.Contains(p.Replicas, h.NodeID) })
}

func electLeadersBytes(h *Handlers, request *kmsg.ElectLeadersRequest) int64 {
	if request.Topics != nil {
		return 0 // it grows with the request
	}
	return elementBytes * h.countPartitions(func(p *metadata.Partition) bool { return len(p.Replicas) == 0 || p.Leader != p.Replicas[0] })
}

func listPartitionReassignmentsBytes(h *Handlers, request *kmsg.ListPartitionReassignmentsRequest) int64 {
	if request.Topics != nil {
		return 0 // it grows with the request
	}
	return elementBytes * h.countPartitions(func(p *metadata.Partition) bool { return len(p.Adding)+len(p.Removing) > 0 })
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
