package restore

// A worker starts a queue that has no offsets at its first record, as soon as the partitions have leaders.
// So a queue gets its offsets before that, or it would repeat its finished jobs. Retention also
// starts then, and spares only the jobs of the queues that have offsets in the topic.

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

// shareOffsets returns the stored offsets of the share groups, by topic and then by group.
func (r *run) shareOffsets() map[string]map[string][]backup.Offset {
	offsets := map[string]map[string][]backup.Offset{}
	for _, g := range r.Store.Groups() {
		if !g.Share {
			continue
		}
		for _, o := range g.Offsets {
			if offsets[o.Topic] == nil {
				offsets[o.Topic] = map[string][]backup.Offset{}
			}
			offsets[o.Topic][g.Name] = append(offsets[o.Topic][g.Name], o)
		}
	}
	return offsets
}

// startQueue starts a share group on a topic, if it is a queue. It only logs a failure, because
// run.groups tries again and reports it.
func (r *run) startQueue(ctx context.Context, name string, t *backup.Recoverable, offsets []backup.Offset) {
	configs := r.Image().Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: name})
	if r.Config().Queue(configs) == nil {
		return
	}
	err := retryStep(ctx, func(ctx context.Context) error { return refuseIfActive(r.sendStart(ctx, name, t, offsets)) })
	if err != nil {
		r.Log.Warn("cannot restore a queue's offsets before its records", zap.String("queue", name), zap.Error(err))
	}
}

// sendStart keeps any offsets that the queue has in the topic.
func (r *run) sendStart(ctx context.Context, name string, t *backup.Recoverable, offsets []backup.Offset) error {
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: t.Name}
	for _, o := range offsets {
		topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: o.Partition, StartOffset: o.Offset})
	}
	queuewire.Put(&topic.UnknownTags, queuewire.Start{TopicID: t.ID})
	request := kmsg.AlterShareGroupOffsetsRequest{GroupID: name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}}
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
