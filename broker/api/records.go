package api

// Produce and Fetch require all their dependencies, so that their paths have no checks for missing ones. A
// node may lack some, and this file has what stands in for those.

import (
	"cmp"
	"math"

	"sluice/broker/api/fetch"
	"sluice/broker/api/produce"
	"sluice/broker/backend"
	"sluice/broker/share"
	"sluice/broker/testhook/cleared"
	"sluice/internal/memory"
	"sluice/replication/metadata"
)

func (h *Handlers) newProduceHandler() *produce.Handler {
	return &produce.Handler{
		Image: h.currentImage, TopicConfig: h.TopicConfig, TopicLabel: h.TopicLabel, Traffic: h.Traffic,
		Replicas: h.Replicas, Waiting: h.Waiting, WaitingMemory: h.poolOrUnlimited(memory.WaitingProduces),
		ProducerChecks: h.ProducerChecks, OffsetChecks: h.OffsetChecks, Transactions: h.txns, Queues: &h.queues,
		QueueTopics:     queueTopics{h.Shares},
		SchemaValidator: cmp.Or(h.SchemaValidator, backend.NewSchemaValidator(backend.NoSchemas{})),
	}
}

func (h *Handlers) newFetchHandler() *fetch.Handler {
	return &fetch.Handler{
		NodeID: h.NodeID, Log: h.Log, NowMs: h.NowMs, Config: h.Config, Image: h.currentImage, TopicLabel: h.TopicLabel, Traffic: h.Traffic,
		Stopping: h.Stopping, Replicas: h.Replicas, Waiting: h.Waiting, WaitingMemory: h.poolOrUnlimited(memory.WaitingFetches),
		Sessions: h.Sessions, OffsetChecks: h.OffsetChecks, Cleared: cmp.Or(h.Cleared, new(cleared.Set)),
	}
}

func (h *Handlers) currentImage() *metadata.Image { return h.Controller.Image() }

func (h *Handlers) poolOrUnlimited(s memory.Share) *memory.Pool {
	return cmp.Or(h.Memory.Pool(s), memory.NewPool(math.MaxInt64))
}

// queueTopics has no queues if the leader is nil.
type queueTopics struct{ *share.Leader }

func (q queueTopics) IsQueue(group string) bool {
	return q.Leader != nil && q.QueueSettings(group) != nil
}
