package produce

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/api/refusal"
	"sluice/broker/backend"
	"sluice/protocol/ext/report"
	"sluice/protocol/record"
	"sluice/replication/partition"
)

func newProduceResponse(request *kmsg.ProduceRequest) *kmsg.ProduceResponse {
	response := &kmsg.ProduceResponse{Topics: make([]kmsg.ProduceResponseTopic, len(request.Topics))}
	count := 0
	for i := range request.Topics {
		count += len(request.Topics[i].Partitions)
	}
	partitions := make([]kmsg.ProduceResponseTopicPartition, count)
	for i := range request.Topics {
		asked, answered := &request.Topics[i], &response.Topics[i]
		answered.Topic, answered.TopicID = asked.Topic, asked.TopicID
		answered.Partitions, partitions = partitions[:len(asked.Partitions)], partitions[len(asked.Partitions):]
		for j := range asked.Partitions {
			a := &answered.Partitions[j]
			a.Default()
			a.Partition = asked.Partitions[j].Partition
			a.BaseOffset, a.LogAppendTime, a.LogStartOffset = record.NoOffset, record.NoTimestamp, record.NoOffset
		}
	}
	return response
}

// refuseAll fails every partition with err, including the reason for invalid records.
func (p *produceCall) refuseAll(err error) {
	var invalid *record.Invalid
	saysWhy := errors.As(err, &invalid) && invalid.Kind == record.KindCorrupt
	for i := range p.response.Topics {
		topic := p.handler.TopicLabel(p.response.Topics[i].Topic, p.response.Topics[i].TopicID)
		for j := range p.response.Topics[i].Partitions {
			a := &p.response.Topics[i].Partitions[j]
			p.fail(topic, a, nil, err)
			if saysWhy {
				a.ErrorMessage = &invalid.Message
			}
		}
	}
}

// fail sets a partition's error, and reports it. replica may be nil.
func (p *produceCall) fail(topic string, a *kmsg.ProduceResponseTopicPartition, replica backend.Replica, err error) {
	p.failed = true
	p.reportRefusedRecords(topic, err)
	a.ErrorCode = p.context.Code(err)
	if replica != nil && includesLogStart(a.ErrorCode) {
		a.LogStartOffset = replica.LogStartOffset()
	}
	// Kafka returns details only for per-record and transaction errors.
	if invalid, ok := errors.AsType[*record.Invalid](err); ok && len(invalid.RecordErrors) > 0 {
		a.ErrorMessage = &invalid.Message
		a.ErrorRecords = make([]kmsg.ProduceResponseTopicPartitionErrorRecord, len(invalid.RecordErrors))
		for i := range invalid.RecordErrors {
			e := &invalid.RecordErrors[i]
			a.ErrorRecords[i].RelativeOffset, a.ErrorRecords[i].ErrorMessage = e.BatchIndex, &e.Message
		}
	}
	if detailed, ok := errors.AsType[*pipeline.WordedError](err); ok {
		a.ErrorMessage = new(detailed.Wording())
	}
	if readOnly, ok := errors.AsType[*partition.ReadOnly](err); ok {
		a.ErrorMessage = new(readOnly.Error())
	}
	if notLeader, ok := errors.AsType[*partition.NotLeader](err); ok && p.context.Version >= 10 {
		a.CurrentLeader.LeaderID, a.CurrentLeader.LeaderEpoch = int32(notLeader.LeaderID), int32(notLeader.LeaderEpoch)
		p.response.Brokers = p.appendLeaderEndpoint(p.response.Brokers, notLeader.LeaderID)
	}
}

// includesLogStart reports whether Kafka returns the log start offset with this error. It does unless
// the error concerns the partition, its size limit or its storage.
func includesLogStart(code int16) bool {
	switch code {
	case kerr.UnknownTopicOrPartition.Code, kerr.NotLeaderForPartition.Code, kerr.MessageTooLarge.Code, kerr.RecordListTooLarge.Code,
		kerr.CorruptMessage.Code, kerr.UnsupportedCompressionType.Code, kerr.KafkaStorageError.Code, kerr.InvalidRequiredAcks.Code, kerr.InvalidTopicException.Code,
		kerr.InvalidProducerIDMapping.Code:
		return false
	}
	return true
}

// appendLeaderEndpoint adds a leader's address to the list if it is known and not there yet.
func (p *produceCall) appendLeaderEndpoint(brokers []kmsg.ProduceResponseBroker, id partition.BrokerID) []kmsg.ProduceResponseBroker {
	for i := range brokers {
		if brokers[i].NodeID == int32(id) {
			return brokers
		}
	}
	endpoint, rack, ok := p.context.LeaderAddress(p.handler.Image(), id)
	if !ok {
		return brokers
	}
	return append(brokers, kmsg.ProduceResponseBroker{NodeID: int32(id), Host: endpoint.Host, Port: int32(endpoint.Port), Rack: rack})
}

func (p *produceCall) reply() pipeline.Reply {
	if p.request.Acks != 0 {
		return pipeline.Respond(p.response)
	}
	if p.failed {
		// The client reads no response, so it would go on sending to a broker that drops its records.
		return pipeline.Hangup("Produce with acks=0 failed")
	}
	return pipeline.NoReply()
}

// reportRefusedRecords reports one partition of a Produce request.
func (p *produceCall) reportRefusedRecords(topic string, err error) {
	p.context.ReportRefusal(refusal.Event{Kind: report.RefusedRecords, Topic: topic, Err: err, Unanswered: p.request.Acks == 0})
}
