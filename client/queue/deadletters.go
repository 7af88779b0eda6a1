package queue

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/protocol/ext/queuewire"
)

// redriveID names the consumer group that records how far a queue's dead letters have been
// redriven, and the transactional ID that moves them.
func redriveID(name string) string { return name + queuewire.RedriveSuffix }

// backlog is the part of a dead-letter topic that has been neither redriven nor purged.
type backlog struct {
	client       *Client
	queue, topic string
	from         kadm.Offsets // the next letter of each partition; moved by advance
	to           kadm.Offsets // exclusive; fixed, so that letters that die again do not prolong a redrive
	// settled has the letters that were taken out of turn, by partition, as ascending runs that do not
	// touch. settle adds to it. from never points into a run, and may have passed some.
	settled map[int32][]span
}

// deadLetterTopic returns the topic of a queue's backlog. A queue with a dead-letter queue has none.
func (c *Client) deadLetterTopic(ctx context.Context, name string) (string, error) {
	topic, isQueue, err := c.deadLetterTarget(ctx, name)
	if isQueue {
		return "", errInDeadLetterQueue(name, topic)
	}
	return topic, err
}

// deadLetterTarget returns a queue's dead-letter topic, and whether that is a dead-letter queue.
func (c *Client) deadLetterTarget(ctx context.Context, name string) (topic string, isQueue bool, err error) {
	configs, err := c.settings(ctx, name)
	if err != nil {
		return "", false, err
	}
	if configs[deadLetterTopicKey] == "" {
		return "", false, errWithoutDeadLetters(name, configs)
	}
	isQueue, err = c.hasDeadLetterQueue(ctx, name, configs)
	return configs[deadLetterTopicKey], isQueue, err
}

// deadLetters returns a queue's backlog, which is empty if the topic does not exist yet.
func (c *Client) deadLetters(ctx context.Context, name, topic string) (b backlog, err error) {
	b = backlog{client: c, queue: name, topic: topic, settled: map[int32][]span{}}
	b.from, err = listOffsets(ctx, topic, c.known.starts, c.admin.ListStartOffsets)
	if err != nil {
		b.from = nil
		return b, ignore(err, kerr.UnknownTopicOrPartition)
	}
	committed, err := client.OrAlone(ctx, c.known.redriven, redriveID(name), c.readCommitted)
	err = ignore(cmp.Or(err, committed.Error()), kerr.GroupIDNotFound)
	if err != nil {
		return b, refusal("fetch the offsets of group "+redriveID(name), err, nil)
	}
	for index, o := range b.from[topic] {
		b.settled[index], err = parseSettled(committed[topic][index].Metadata)
		if err != nil {
			return b, refusal("read the offsets of group "+redriveID(name), err, nil)
		}
		b.advance(index, max(o.At, committed[topic][index].At))
	}
	b.to, err = listOffsets(ctx, topic, c.known.ends, c.admin.ListEndOffsets)
	return b, err
}

// advance moves the start of a partition's backlog to offset, or past the settled letters there.
func (b backlog) advance(partition int32, offset int64) {
	offset = b.nextUnsettled(partition, offset)
	b.from[b.topic][partition] = kadm.Offset{Topic: b.topic, Partition: partition, At: offset, LeaderEpoch: -1}
}

func (b backlog) count() (n int64) {
	for index, end := range b.to[b.topic] {
		n += max(0, end.At-b.from[b.topic][index].At)
		for _, run := range b.settledAhead(index) {
			n -= max(0, min(run.to, end.At)-run.from)
		}
	}
	return n
}

// all yields the records, partition by partition. An error ends the sequence.
func (b backlog) all(ctx context.Context) iter.Seq2[*kgo.Record, error] {
	return func(yield func(*kgo.Record, error) bool) {
		for _, next := range b.from.Sorted() {
			log := cursor{client: b.client, topic: b.topic, partition: next.Partition}
			for {
				r, err := log.seek(ctx, next.At, b.to[b.topic][next.Partition].At)
				if r == nil && err == nil {
					break
				}
				if err != nil {
					yield(nil, err)
					return
				}
				if !b.isSettled(next.Partition, r.Offset) && !yield(r, nil) {
					return
				}
				next.At = b.nextUnsettled(next.Partition, r.Offset+1)
			}
		}
	}
}

// commit records the start of the backlog, outside a transaction.
func (b backlog) commit(ctx context.Context) error {
	id := redriveID(b.queue)
	return refusal("commit the offsets of group "+id, b.client.admin.CommitAllOffsets(ctx, id, b.progress()), nil)
}

// trim deletes the records before the backlog from a topic that only the queue uses. They would
// otherwise come back when the committed offsets expire.
func (b backlog) trim(ctx context.Context) error {
	if own, err := b.client.exclusiveTopics(ctx, b.queue, []string{b.topic}, b.client.topicsUsed); len(own) == 0 {
		return err
	}
	deleted, err := b.client.admin.DeleteRecords(ctx, b.from)
	return refusal("delete the processed records of "+b.topic, cmp.Or(err, deleted.Error()), nil)
}

// lastHeader returns the index of the last header with a key, or -1. The last one counts, because a
// dead letter can be the copy of another.
func lastHeader(r *kgo.Record, key string) int {
	for i, h := range slices.Backward(r.Headers) {
		if h.Key == key {
			return i
		}
	}
	return -1
}

func letterHeader(r *kgo.Record, name string) string {
	if i := lastHeader(r, queuewire.DeadLetterPrefix+name); i >= 0 {
		return string(r.Headers[i].Value)
	}
	return ""
}
