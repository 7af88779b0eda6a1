package upgrade

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// A workload stores one kind of data with the release. The function that it returns runs after the
// upgrade and checks that the current build continues from that data.
type workload func(*cluster) func()

// workloads returns those that the release can run.
func (r release) workloads() []workload {
	all := []workload{topics, transactions, idempotence, groups, compaction}
	if r.first() {
		return all
	}
	all = append(all, queue, users, acls, quotas)
	if r.lacksServices() {
		return all
	}
	all = append(all, tiered, schemas, sqsQueues)
	if r.lacksMirrors() {
		return all
	}
	all = append(all, mirrors)
	if r.lacksHistory() {
		return all
	}
	all = append(all, compactionBounds)
	if !strings.HasPrefix(r.revision, "7b7b91e5") { // the one release that wrote a queue in several steps
		return all
	}
	return append(all, unfinishedQueue)
}

func topics(c *cluster) func() {
	const topic = "plain"
	ctx := c.t.Context()
	altered, err := c.admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "message.max.bytes", Value: new("900000")}})
	c.must(err)
	c.must(altered[0].Err)

	c.createTopic(topic, 2, "retention.ms=987654321")
	grown, err := c.admin.UpdatePartitions(ctx, 3, topic)
	c.must(err, grown.Error())
	for _, codec := range []kgo.CompressionCodec{
		kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		r := record(topic, "compressed", strings.Repeat("value", 100))
		r.Partition, r.Headers = 1, []kgo.RecordHeader{{Key: "header", Value: []byte("value")}}
		c.produce(c.newClient(kgo.ProducerBatchCompression(codec)), r)
	}
	c.produce(c.client, record(topic, "deleted", "1"), record(topic, "kept", "1"))
	c.roll(topic, "release")
	deleted, err := c.admin.DeleteRecords(ctx, kadm.Offsets{topic: {0: {Topic: topic, At: 1}}})
	c.must(err, deleted.Error())
	// A follower stores the new log start offset only with its next checkpoint.
	for _, node := range c.nodes.Nodes {
		c.eventually(func(context.Context) error {
			text, err := os.ReadFile(filepath.Join(node.DataDir, "log-start-offset-checkpoint"))
			if err == nil && !strings.Contains(string(text), topic+" 0 1\n") {
				return fmt.Errorf("log start offset is not checkpointed: %q", text)
			}
			return err
		})
	}

	c.createTopic("recreated", 1)
	c.produce(c.newClient(), record("recreated", "old", "1"))
	_, err = c.admin.DeleteTopic(ctx, "recreated")
	c.must(err)
	return func() {
		c.produce(c.client, record(topic, "new", "1"))
		c.wantCommitted(topic, "kept=1 new=1")
		c.createTopic("recreated", 1)
		c.produce(c.newClient(), record("recreated", "new", "1"))
		c.wantCommitted("recreated", "new=1")
	}
}

func compaction(c *cluster) func() {
	const topic = "compacted"
	c.createTopic(topic, 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01")
	tombstone := &kgo.Record{Topic: topic, Key: []byte("c")}
	c.produce(c.client, record(topic, "a", "1"), record(topic, "b", "1"), record(topic, "c", "1"),
		record(topic, "a", "2"), tombstone)
	c.roll(topic, "release")
	c.wantCommitted(topic, "b=1 a=2 c=")
	return func() {
		c.produce(c.client, record(topic, "b", "2"))
		c.roll(topic, "current")
		c.wantCommitted(topic, "a=2 c= b=2")
	}
}

// compactionBounds lets a tombstone expire. The current build must keep each replica's record of that:
// without a file that it can read, it would write one that covers the whole log.
func compactionBounds(c *cluster) func() {
	const topic = "expired"
	c.createTopic(topic, 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "delete.retention.ms=0")
	tombstone := &kgo.Record{Topic: topic, Key: []byte("a")}
	c.produce(c.client, record(topic, "a", "1"), record(topic, "b", "1"), tombstone)
	bound := func(node *sluicetest.Process, field string) (int64, error) {
		var bounds map[string]any
		content, err := os.ReadFile(filepath.Join(node.DataDir, topic+"-0", "sluice-compaction"))
		if err == nil {
			err = json.Unmarshal(content, &bounds)
		}
		offset, _ := bounds[field].(float64)
		return int64(offset), err
	}
	for _, field := range []string{"compacted_to", "removed_to"} { // the second compaction removes the tombstone
		c.roll(topic, field)
		for _, node := range c.nodes.Nodes {
			c.eventually(func(context.Context) error {
				if offset, err := bound(node, field); offset <= tombstone.Offset {
					return errors.Join(fmt.Errorf("%s is %d", field, offset), err)
				}
				return nil
			})
		}
	}
	last := record(topic, "c", "1")
	c.produce(c.client, last)
	c.wantCommitted(topic, "b=1 c=1")
	return func() {
		c.wantCommitted(topic, "b=1 c=1")
		for _, node := range c.nodes.Nodes {
			if offset, err := bound(node, "removed_to"); offset <= tombstone.Offset || offset > last.Offset {
				c.t.Errorf("removed_to is %d (%v), want %d to %d", offset, err, tombstone.Offset+1, last.Offset)
			}
		}
	}
}

func transactions(c *cluster) func() {
	const topic = "transactional"
	ctx := c.t.Context()
	c.createTopic(topic, 1)
	begin := func(id, value string) *kgo.Client {
		client := c.newClient(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
		c.must(client.BeginTransaction())
		c.produce(client, record(topic, id, value))
		return client
	}
	// One aborted transaction is in a closed segment and one in the active segment.
	c.must(begin("aborted", "1").EndTransaction(ctx, kgo.TryAbort))
	c.roll(topic, "release")
	c.must(begin("aborted", "2").EndTransaction(ctx, kgo.TryAbort))
	c.must(begin("committed", "1").EndTransaction(ctx, kgo.TryCommit))
	open := begin("open", "1")
	begin("abandoned", "1")
	c.wantCommitted(topic, "committed=1")
	return func() {
		c.wantCommitted(topic, "committed=1")
		c.produce(open, record(topic, "open", "2"))
		c.must(open.EndTransaction(ctx, kgo.TryCommit))
		// A new producer with the same transactional ID aborts the abandoned transaction.
		c.must(begin("abandoned", "2").EndTransaction(ctx, kgo.TryCommit))
		c.wantCommitted(topic, "committed=1 open=1 open=2 abandoned=2")
	}
}

func idempotence(c *cluster) func() {
	const topic = "idempotent"
	c.createTopic(topic, 1)
	id, _, err := c.newClient().ProducerID(c.t.Context())
	c.must(err)
	send := func(sequence int32, want error) {
		c.eventually(func(ctx context.Context) error {
			if err := c.produceBatch(ctx, topic, batch(id, sequence)); !errors.Is(err, want) {
				return fmt.Errorf("sequence %d: got %v, want %v", sequence, err, want)
			}
			return nil
		})
	}
	send(0, nil)
	send(1, nil)
	return func() {
		send(5, kerr.OutOfOrderSequenceNumber)
		send(1, nil) // A retry is acknowledged and not appended.
		send(0, nil) // So is that of an earlier batch, which a snapshot before format version 7 lacks.
		send(2, nil)
		c.wantCommitted(topic, "sequence=0 sequence=1 sequence=2")
		if next, _, err := c.newClient().ProducerID(c.t.Context()); err != nil || next <= id {
			c.t.Errorf("new producer ID %d (%v), want one above %d", next, err, id)
		}
	}
}

// batch encodes one record with an explicit sequence number.
func batch(producerID int64, sequence int32) []byte {
	const lengthEnd, crcStart, crcEnd = 12, 17, 21
	r := kmsg.Record{Key: []byte("sequence"), Value: fmt.Append(nil, sequence)}
	r.Length = int32(len(r.AppendTo(nil)) - 1)
	now := time.Now().UnixMilli()
	b := kmsg.RecordBatch{
		Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: producerID,
		FirstSequence: sequence, NumRecords: 1, Records: r.AppendTo(nil),
	}
	b.Length = int32(len(b.AppendTo(nil)) - lengthEnd)
	data := b.AppendTo(nil)
	binary.BigEndian.PutUint32(data[crcStart:], crc32.Checksum(data[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return data
}

func (c *cluster) produceBatch(ctx context.Context, topic string, batch []byte) error {
	details, err := c.admin.ListTopics(ctx, topic)
	if err := errors.Join(err, details.Error()); err != nil {
		return err
	}
	request := kmsg.NewPtrProduceRequest()
	request.Acks = -1
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: details[topic].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}
	response, err := request.RequestWith(ctx, c.client.Broker(int(details[topic].Partitions[0].Leader)))
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func groups(c *cluster) func() {
	const topic = "consumed"
	ctx := c.t.Context()
	c.createTopic(topic, 1)
	c.produce(c.client, record(topic, "first", "1"), record(topic, "second", "1"))
	consume := func(group, want string) {
		member := c.newClient(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
		defer member.Close()
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		fetches := member.PollRecords(ctx, 1)
		c.must(fetches.Err(), member.CommitUncommittedOffsets(ctx))
		if got := string(fetches.Records()[0].Key); got != want {
			c.t.Errorf("group %s consumed %q, want %q", group, got, want)
		}
	}
	consume("joined", "first")
	offsets := kadm.Offsets{topic: {0: {Topic: topic, At: 1, LeaderEpoch: -1, Metadata: "note"}}}
	c.must(c.admin.CommitAllOffsets(ctx, "manual", offsets), c.admin.CommitAllOffsets(ctx, "deleted", offsets))
	_, err := c.admin.DeleteGroup(ctx, "deleted")
	c.must(err)
	return func() {
		consume("joined", "second")
		consume("manual", "second")
		consume("deleted", "first")
	}
}
