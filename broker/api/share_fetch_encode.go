package api

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/fetch"
	"sluice/broker/api/pipeline"
	"sluice/broker/server"
	"sluice/protocol/kafkaerr"
)

// shareFetchBody encodes a ShareFetch response by hand, because kmsg would copy the records.
type shareFetchBody struct {
	encoded  []byte // since the last file range
	segments []server.Segment
	nodes    []kmsg.ShareFetchResponseNodeEndpoint
	failed   []int16 // error codes, for the metrics
}

// noTaggedFields ends every structure of the response.
const noTaggedFields = 0

func encodeShareFetch(c *pipeline.Context, parts *shareParts, lockMs int32) pipeline.Reply {
	dst := kbin.AppendInt32(make([]byte, 0, pipeline.MinResponseBytes), 0) // throttle time
	dst = kbin.AppendCompactNullableString(kbin.AppendInt16(dst, 0), nil)
	b := shareFetchBody{encoded: kbin.AppendCompactArrayLen(kbin.AppendInt32(dst, lockMs), len(parts.topics))}
	for _, topic := range parts.topics {
		b.encoded = kbin.AppendCompactArrayLen(append(b.encoded, topic[0].TopicID[:]...), len(topic))
		for _, p := range topic {
			b.addPartition(c, p)
		}
		b.encoded = append(b.encoded, noTaggedFields)
	}
	dst = kbin.AppendCompactArrayLen(b.encoded, len(b.nodes))
	for _, n := range b.nodes {
		dst = kbin.AppendCompactString(kbin.AppendInt32(dst, n.NodeID), n.Host)
		dst = append(kbin.AppendCompactNullableString(kbin.AppendInt32(dst, n.Port), n.Rack), noTaggedFields)
	}
	segments := append(b.segments, server.Segment{Bytes: append(dst, noTaggedFields)})
	return pipeline.RawWithFailures(segments, b.failed, func() {
		for _, p := range parts.byID {
			p.Close()
		}
	})
}

func (b *shareFetchBody) addPartition(c *pipeline.Context, p *sharePart) {
	dst := kbin.AppendInt32(b.encoded, p.Index)
	for _, err := range []error{p.Err, p.ackErr} {
		code := c.Code(err)
		dst = kbin.AppendCompactNullableString(kbin.AppendInt16(dst, code), kafkaerr.Message(err))
		if code != 0 {
			b.failed = append(b.failed, code)
		}
	}
	leader, epoch := leaderHint(c, p.Key, cmp.Or(p.Err, p.ackErr), &b.nodes)
	dst = append(kbin.AppendInt32(kbin.AppendInt32(dst, leader), epoch), noTaggedFields)
	dst = kbin.AppendUvarint(dst, uint32(p.Bytes())+1)
	if len(p.Excerpts) > 0 {
		b.segments = append(b.segments, server.Segment{Bytes: dst}, server.Segment{Bytes: p.Excerpts})
		dst = dst[len(dst):]
	} else if p.Records.Bytes > 0 {
		b.segments = append(b.segments, server.Segment{Bytes: dst}, fetch.SegmentOf(&p.Records))
		dst = dst[len(dst):]
	}
	dst = kbin.AppendCompactArrayLen(dst, len(p.Grants))
	for _, g := range p.Grants {
		dst = kbin.AppendInt64(kbin.AppendInt64(dst, g.First), g.Last)
		dst = append(kbin.AppendInt16(dst, g.Deliveries), noTaggedFields)
	}
	b.encoded = kbin.AppendUvarint(dst, noTaggedFields)
}
