package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/api/refusal"
	"sluice/protocol/ext/report"
)

// reportRefusedProducer reports a producer that gets no ID, and so never sends its records.
func reportRefusedProducer(c *pipeline.Context, err error) {
	c.ReportRefusal(refusal.Event{Kind: report.RefusedRecords, Err: err})
}

// reportRefusedTopic reports a topic that a Metadata request names. A producer holds its records back, and
// drops them after its timeout.
func (m *metadataBuilder) reportRefusedTopic(request *kmsg.MetadataRequest, topic string, code int16) {
	if m.context.IsOwnClient() && !allowsCreation(request) {
		return
	}
	err := kerr.ErrorForCode(code)
	if code == kerr.UnknownTopicOrPartition.Code && allowsCreation(request) {
		err = refusal.NotCreated{Enabled: m.autoCreate}
	}
	m.context.ReportRefusal(refusal.Event{Kind: report.RefusedTopic, Topic: topic, Err: err})
}

// reportRefusedOffsets reports the errors of a commit. An automatic or asynchronous one has no caller
// that would see them.
func reportRefusedOffsets(c *pipeline.Context, group string, response *kmsg.OffsetCommitResponse) {
	for i := range response.Topics {
		t := &response.Topics[i]
		for j := range t.Partitions {
			if code := t.Partitions[j].ErrorCode; code != 0 {
				topic := c.Node().TopicLabel(t.Topic, t.TopicID)
				c.ReportRefusal(refusal.Event{Kind: report.RefusedOffsets, Topic: topic, Group: group, Err: kerr.ErrorForCode(code)})
			}
		}
	}
}

// reportRefusedTxnOffsets reports the errors of a commit in a transaction.
func reportRefusedTxnOffsets(c *pipeline.Context, group string, response *kmsg.TxnOffsetCommitResponse) {
	for i := range response.Topics {
		t := &response.Topics[i]
		for j := range t.Partitions {
			if code := t.Partitions[j].ErrorCode; code != 0 {
				topic := c.Node().TopicLabel(t.Topic, t.TopicID)
				c.ReportRefusal(refusal.Event{Kind: report.RefusedOffsets, Topic: topic, Group: group, Err: kerr.ErrorForCode(code)})
			}
		}
	}
}

// reportRefusedAcks reports the errors of acknowledgements, which a consumer sees only in a callback.
func reportRefusedAcks(c *pipeline.Context, group string, parts *shareParts) {
	for id, p := range parts.byID {
		if p.ackErr != nil && p.hadAcks {
			c.ReportRefusal(refusal.Event{Kind: report.RefusedAcknowledgements, Topic: c.Node().TopicName(id.TopicID), Group: group, Err: p.ackErr})
		}
	}
}
