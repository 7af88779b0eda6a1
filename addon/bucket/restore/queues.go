package restore

// A worker starts a queue that has no offsets at its first record, as soon as the partitions have leaders.
// So a queue gets its offsets before that, or it would repeat its finished jobs.

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/addon/bucket/backup"
	"sluice/protocol/ext/queuewire"
	"sluice/replication/metadata"
)

// namesakeOffsets returns the stored offsets of each share group in the topic with its name. That is the
// only topic on which a queue is started on demand.
func (r *run) namesakeOffsets() map[string][]backup.Offset {
	offsets := map[string][]backup.Offset{}
	for _, g := range r.Store.Groups() {
		for _, o := range g.Offsets {
			if g.Share && o.Topic == g.Name {
				offsets[g.Name] = append(offsets[g.Name], o)
			}
		}
	}
	return offsets
}

// startQueue starts the queue with a topic's name, if there is one. It only logs a failure, because
// run.groups tries again and reports it.
func (r *run) startQueue(ctx context.Context, t *backup.Recoverable, offsets []backup.Offset) {
	configs := r.Image().Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: t.Name})
	if len(offsets) == 0 || r.Config().Queue(configs) == nil {
		return
	}
	err := retryStep(ctx, func(ctx context.Context) error { return refuseIfActive(r.sendStart(ctx, t, offsets)) })
	if err != nil {
		r.Log.Warn("cannot restore a queue's offsets before its records", zap.String("queue", t.Name), zap.Error(err))
	}
}

// sendStart keeps any offsets that the queue has in the topic.
func (r *run) sendStart(ctx context.Context, t *backup.Recoverable, offsets []backup.Offset) error {
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: t.Name}
	for _, o := range offsets {
		topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: o.Partition, StartOffset: o.Offset})
	}
	queuewire.Put(&topic.UnknownTags, queuewire.Start{TopicID: t.ID})
	request := kmsg.AlterShareGroupOffsetsRequest{GroupID: t.Name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}}
	response, err := request.RequestWith(ctx, r.kafka)
	if err != nil {
		return err
	}
	code := response.ErrorCode
	for _, altered := range response.Topics {
		for _, p := range altered.Partitions {
			code = cmp.Or(code, p.ErrorCode)
		}
	}
	return kerr.ErrorForCode(code)
}
