package coordhost

import (
	"sluice/broker/coordinator"
	"sluice/protocol/compress"
)

// maxOperationBytes leaves room in the 100 MiB that a follower accepts as one fetch response.
const maxOperationBytes = 64 << 20

// batching returns the source of the batch settings for a coordinator's topic.
func (n Node) batching(topic string, codec compress.Codec) func() coordinator.Batching {
	b := n.Settings.Broker()
	byDefault := min(maxOperationBytes, b.SocketRequestMaxBytes)
	// The request budget follows the memory, which must hold the operation as a request, as state, as a record
	// and as a batch.
	if budget := b.QueuedMaxRequestBytes; budget > 0 {
		byDefault = int(min(int64(byDefault), budget/4))
	}
	return func() coordinator.Batching {
		t := n.Settings.Topic(topic)
		limit := max(byDefault, t.MaxMessageBytes)
		if t.SegmentBytes < limit { // no leader appends a batch that exceeds a segment
			return coordinator.Batching{Codec: codec, MaxOperationBytes: t.SegmentBytes, Setting: "segment.bytes"}
		}
		return coordinator.Batching{Codec: codec, MaxOperationBytes: limit, Setting: "max.message.bytes"}
	}
}
