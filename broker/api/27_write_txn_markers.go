package api

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/txnflow"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/losswire"
)

// WriteTxnMarkers, versions 1 to 2.
//
//	1: flexible. 2: transaction version (KIP-1228).
//
// A coordinator sends it to partition leaders to end a transaction. An administrator sends it to
// abort a hanging one (kafka-transactions abort). Offsets of groups take effect with the marker in
// their partition of __consumer_offsets.
//
// Differences from Apache Kafka: results are in the order of the request.

func (h *Handlers) writeTxnMarkers(c *pipeline.Context, request *kmsg.WriteTxnMarkersRequest) pipeline.Reply {
	response := request.ResponseKind().(*kmsg.WriteTxnMarkersResponse)
	response.Markers = make([]kmsg.WriteTxnMarkersResponseMarker, len(request.Markers))
	count := 0
	for i, m := range request.Markers {
		result := &response.Markers[i]
		result.ProducerID = m.ProducerID
		result.Topics = make([]kmsg.WriteTxnMarkersResponseMarkerTopic, len(m.Topics))
		for j, t := range m.Topics {
			result.Topics[j].Topic = t.Topic
			result.Topics[j].Partitions = make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(t.Partitions))
			count += len(t.Partitions)
		}
	}
	var denied *kerr.Error
	if !c.MayCluster(acl.Alter) && c.RequireCluster(acl.ClusterAction) != nil {
		denied = kerr.ClusterAuthorizationFailed
	}
	c.Release() // the request shares its memory with the fetches that it waits for
	reply, complete := c.Pending()
	all := newCountdown(count, func() {
		response.Markers = dedupeMarkerResults(response.Markers)
		complete(response)
	})
	for i, m := range request.Markers {
		marker := &txnflow.Marker{
			Producer:           producerOf(m.ProducerID, m.ProducerEpoch),
			CoordinatorEpoch:   m.CoordinatorEpoch,
			Commit:             m.Committed,
			TransactionVersion: int16(m.TransactionVersion),
		}
		for j, t := range m.Topics {
			for k, p := range t.Partitions {
				result := &response.Markers[i].Topics[j].Partitions[k]
				result.Partition = p
				if refused := cmp.Or(denied, refusedMarker(&m)); refused != nil {
					result.ErrorCode = refused.Code
					all.done()
					continue
				}
				h.markers.Write(marker, t.Topic, p, func(at *losswire.Position, err error) {
					if at != nil {
						losswire.PutPositions(&result.UnknownTags, *at)
					}
					result.ErrorCode = c.Code(err)
					all.done()
				})
			}
		}
	}
	return reply
}

// refusedMarker validates a marker independently of any partition. As in Kafka, a missing producer
// id, epoch or version fails, and an epoch below -1 is stale.
func refusedMarker(m *kmsg.WriteTxnMarkersRequestMarker) *kerr.Error {
	switch {
	case m.ProducerID == -1 || m.ProducerEpoch == -1 || m.TransactionVersion == -1:
		return kerr.UnknownServerError
	case m.ProducerEpoch < -1:
		return kerr.InvalidProducerEpoch
	case m.CoordinatorEpoch < -1:
		return kerr.TransactionCoordinatorFenced
	}
	return nil
}

// dedupeMarkerResults drops results without partitions and repeated results for a producer.
func dedupeMarkerResults(markers []kmsg.WriteTxnMarkersResponseMarker) []kmsg.WriteTxnMarkersResponseMarker {
	reported := make(map[int64]bool, len(markers))
	return slices.DeleteFunc(markers, func(m kmsg.WriteTxnMarkersResponseMarker) bool {
		hasPartitions := slices.ContainsFunc(m.Topics, func(t kmsg.WriteTxnMarkersResponseMarkerTopic) bool { return len(t.Partitions) > 0 })
		if !hasPartitions || reported[m.ProducerID] {
			return true
		}
		reported[m.ProducerID] = true
		return false
	})
}
