package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/backend"
	"sluice/broker/delayed"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
)

// DeleteRecords, versions 0 to 2.
//
//	2  flexible
//
// Advances the log start offset; -1 means the high watermark. The response waits for all live
// replicas and returns the low watermark, their smallest log start offset. Offsets above the high
// watermark, internal topics and compact-only topics (POLICY_VIOLATION) are rejected.
//
// Differences from Apache Kafka: the log start offset is on every live replica's disk before the response.
// Kafka checkpoints it once a minute, so deleted records can reappear after a crash. _schemas and
// __remote_log_metadata are protected (POLICY_VIOLATION).
//
// KIPs: 107.

func (h *Handlers) deleteRecords(c *pipeline.Context, request *kmsg.DeleteRecordsRequest) pipeline.Reply {
	d := &deletion{context: c, response: kmsg.NewPtrDeleteRecordsResponse()}
	topics := dedupeDeletions(request)
	d.response.Topics = make([]kmsg.DeleteRecordsResponseTopic, len(topics))
	for i := range topics {
		asked, answered := &topics[i], &d.response.Topics[i]
		answered.Topic = asked.Topic
		answered.Partitions = make([]kmsg.DeleteRecordsResponseTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			q, a := &asked.Partitions[j], &answered.Partitions[j]
			a.Default()
			a.Partition, a.LowWatermark = q.Partition, record.NoOffset
			if err := h.deleteRecordsOf(d, asked.Topic, q, a); err != nil {
				a.ErrorCode = c.Code(err)
			}
		}
	}
	d.saveStarts()
	if len(d.waiting) == 0 {
		return pipeline.Respond(d.response)
	}
	reply, complete := c.Pending()
	d.complete = complete
	keys := make([]delayed.Key, len(d.waiting))
	for i := range d.waiting {
		keys[i] = delayed.Key(d.waiting[i].replica.Serial())
	}
	h.Waiting.Park(c, d, keys, pipeline.Milliseconds(request.TimeoutMillis))
	return reply
}

// dedupeDeletions keeps the last entry of each repeated partition and drops empty topics.
func dedupeDeletions(request *kmsg.DeleteRecordsRequest) []kmsg.DeleteRecordsRequestTopic {
	type place struct{ topic, partition int }
	var topics []kmsg.DeleteRecordsRequestTopic
	topicAt, at := map[string]int{}, map[topicpartition.Name]place{}
	for i := range request.Topics {
		t := &request.Topics[i]
		for _, p := range t.Partitions {
			key := topicpartition.Of(t.Topic, p.Partition)
			if known, ok := at[key]; ok {
				topics[known.topic].Partitions[known.partition] = p
				continue
			}
			n, ok := topicAt[t.Topic]
			if !ok {
				n = len(topics)
				topicAt[t.Topic] = n
				topics = append(topics, kmsg.DeleteRecordsRequestTopic{Topic: t.Topic})
			}
			at[key] = place{n, len(topics[n].Partitions)}
			topics[n].Partitions = append(topics[n].Partitions, p)
		}
	}
	return topics
}

func (h *Handlers) deleteRecordsOf(d *deletion, topic string, q *kmsg.DeleteRecordsRequestTopicPartition, a *kmsg.DeleteRecordsResponseTopicPartition) error {
	if err := d.context.Require(acl.Delete, acl.Topic, topic); err != nil {
		return err
	}
	replica, err := h.Replicas.Get(topic, q.Partition)
	if err != nil {
		return err
	}
	if owntopic.IsCoordinated(topic) {
		return kerr.InvalidTopicException
	}
	if owntopic.Protected(topic, h.TopicOverrides(topic)) {
		return kerr.PolicyViolation
	}
	low, wanted, err := replica.DeleteRecords(q.Offset)
	if err != nil {
		return err
	}
	a.LowWatermark = low
	d.context.AuditChange(acl.Topic, topic, "deleted the records of partition %d before offset %d", q.Partition, wanted)
	d.waiting = append(d.waiting, deleting{replica: replica, wanted: wanted, answer: a, settled: low >= wanted})
	return nil
}

// deletion is a DeleteRecords request that waits for the low watermark.
type deletion struct {
	context  *pipeline.Context
	response *kmsg.DeleteRecordsResponse
	waiting  []deleting
	complete func(kmsg.Response)
}

// saveStarts fails each deletion that a crash could undo, and keeps those that must wait for followers.
func (d *deletion) saveStarts() {
	for i := range d.waiting {
		w := &d.waiting[i]
		if err := w.replica.SaveLogStart(); err != nil {
			d.fail(w, err)
		}
	}
	d.waiting = slices.DeleteFunc(d.waiting, func(w deleting) bool { return w.settled })
}

func (d *deletion) fail(w *deleting, err error) {
	w.answer.LowWatermark, w.answer.ErrorCode, w.settled = record.NoOffset, d.context.Code(err), true
}

type deleting struct {
	replica backend.Replica
	wanted  int64
	answer  *kmsg.DeleteRecordsResponseTopicPartition
	settled bool
}

// Ready implements delayed.Operation.
func (d *deletion) Ready(delayed.Key) bool {
	open := 0
	for i := range d.waiting {
		w := &d.waiting[i]
		if w.settled {
			continue
		}
		low, err := w.replica.LowWatermark()
		switch {
		case err != nil:
			d.fail(w, err)
		case low >= w.wanted:
			w.answer.LowWatermark, w.settled = low, true
		default:
			open++
		}
	}
	return open == 0
}

// Finish implements delayed.Operation.
func (d *deletion) Finish(delayed.Outcome) {
	for i := range d.waiting {
		if w := &d.waiting[i]; !w.settled {
			w.answer.ErrorCode = kerr.RequestTimedOut.Code
		}
	}
	d.complete(d.response)
}
