package tests

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/memnet"
	"sluice/client/offsets"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/protocol/record"
)

// mirrorLink is a mirror from one cluster to another. Its own Cluster is the destination.
type mirrorLink struct {
	*brokertest.Cluster
	source *brokertest.Cluster
	name   string
}

// runMirror starts two clusters on one network. configure may change their configs.
func runMirror(t *testing.T, nodes int, test func(mirrorLink), configure ...func(source, destination *broker.Config)) {
	synctest.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		source := broker.Config{Network: network, Listen: "old:9092", Overrides: map[string]string{}}
		destination := broker.Config{Network: network, Listen: "new:19092", Overrides: map[string]string{}}
		for _, f := range configure {
			f(&source, &destination)
		}
		test(mirrorLink{source: brokertest.Start(t, nodes, source), Cluster: brokertest.Start(t, nodes, destination), name: "old"})
	})
}

// back returns the link in the other direction.
func (l mirrorLink) back() mirrorLink { return mirrorLink{l.source, l.Cluster, "back"} }

func (l mirrorLink) create(patterns ...string) {
	l.Helper()
	l.createWith(definition.Source{}, mirror.Spec{Topics: patterns})
}

func (l mirrorLink) createWith(source definition.Source, spec mirror.Spec) {
	l.Helper()
	source.Seeds = l.source.Addresses()
	l.Must(mirrors.Create(l.Context(), l.Kafka, l.name, source, spec))
}

func (l mirrorLink) change(c mirrors.Change) {
	l.Helper()
	brokertest.Until(l.T, "the change of the mirror", func(ctx context.Context) (bool, error) {
		return true, mirrors.Alter(ctx, l.Kafka, mirrors.Mirror{Name: l.name}, c)
	})
	l.await("the change", c.Shows)
}

func (l mirrorLink) await(what string, done func(mirrors.Mirror) bool) mirrors.Mirror {
	l.Helper()
	ctx, cancel := context.WithTimeout(l.Context(), 3*time.Minute)
	defer cancel()
	m, err := mirrors.Await(ctx, l.Kafka, l.name, done)
	if err != nil {
		text, _ := json.MarshalIndent(m, "", " ")
		l.Fatalf("waiting for %s: %v\n%s", what, err, text)
	}
	return m
}

func (l mirrorLink) awaitState(state status.State) mirrors.Mirror {
	l.Helper()
	return l.await(string(state), func(m mirrors.Mirror) bool { return m.State == state && m.Settled() })
}

// awaitCopy waits until the copies of the topics end where the source's do.
func (l mirrorLink) awaitCopy(topics ...string) mirrors.Mirror {
	l.Helper()
	ends := logRanges(l.source, topics...)
	return l.await("the copy", func(m mirrors.Mirror) bool {
		reached := 0
		for _, p := range m.Partitions {
			if r, wanted := ends[p.Topic][p.Index]; wanted && p.State == status.Running && p.End == r.End {
				reached++
			}
		}
		for _, partitions := range ends {
			reached -= len(partitions)
		}
		return reached == 0
	})
}

func (l mirrorLink) pause() {
	l.Helper()
	l.change(mirrors.Change{Goal: mirror.Pause})
	l.awaitState(status.Paused)
}

func (l mirrorLink) resume() {
	l.Helper()
	l.change(mirrors.Change{Goal: mirror.Run})
}

func (l mirrorLink) stop(goal mirror.Goal) mirrors.Mirror {
	l.Helper()
	l.change(mirrors.Change{Goal: goal})
	return l.awaitState(status.Stopped)
}

func (l mirrorLink) accept(m mirrors.Mirror) {
	l.Helper()
	change := mirrors.Change{Goal: mirror.Run}
	for _, loss := range m.Losses() {
		change.Accepted = append(change.Accepted, loss.Loss)
	}
	l.change(change)
}

// writeError produces one record without idempotence, and returns the error.
func writeError(c *brokertest.Cluster, topic string) error {
	producer := c.Client(kgo.DisableIdempotentWrite())
	defer producer.Close()
	return producer.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Value: []byte("local")}).FirstErr()
}

func logRanges(c *brokertest.Cluster, topics ...string) (ranges offsets.Ranges) {
	c.Helper()
	selection := offsets.Selection{}
	for _, topic := range topics {
		selection[topic] = nil
	}
	brokertest.Until(c.T, "the offsets", func(ctx context.Context) (_ bool, err error) {
		ranges, err = offsets.Select(ctx, c.Kafka, selection, offsets.HighWatermark)
		return true, err
	})
	return ranges
}

// storedBatches returns a partition's committed batches.
func storedBatches(c *brokertest.Cluster, topic string, index int32) (batches []record.Batch) {
	c.Helper()
	r := logRanges(c, topic)[topic][index]
	brokertest.Until(c.T, "the batches", func(ctx context.Context) (bool, error) {
		described, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(ctx, c.Kafka)
		if err != nil {
			return false, err
		}
		t := described.Topics[0]
		for r.Start < r.End {
			part := kmsg.NewFetchRequestTopicPartition()
			part.Partition, part.FetchOffset, part.PartitionMaxBytes = index, r.Start, 1<<20
			request := kmsg.NewPtrFetchRequest()
			request.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: t.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
			leader := t.Partitions[slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == index })].Leader
			response, err := request.RequestWith(ctx, c.Kafka.Broker(int(leader)))
			if err != nil {
				return false, err
			}
			fetched := response.Topics[0].Partitions[0]
			if fetched.ErrorCode != 0 || len(fetched.RecordBatches) == 0 {
				return false, kerr.ErrorForCode(fetched.ErrorCode)
			}
			for b, rest, err := record.Split(fetched.RecordBatches); err == nil; b, rest, err = record.Split(rest) {
				batches = append(batches, b)
				r.Start = b.NextOffset()
			}
		}
		return true, nil
	})
	return batches
}

// recordsByOffset describes each record and marker of a partition completely.
func recordsByOffset(c *brokertest.Cluster, topic string, index int32) map[int64]string {
	c.Helper()
	all := map[int64]string{}
	for _, b := range storedBatches(c, topic, index) {
		for r, err := range b.Records(0) {
			c.Must(err)
			all[r.Offset] = fmt.Sprintf("%q:%q %v at %d by %d/%d, control %v", r.Key, r.Value, r.Headers, r.TimestampMs, b.ProducerID(), b.ProducerEpoch(), b.IsControl())
		}
	}
	return all
}

// sameRecords checks that both clusters have the same records at the same offsets.
func (l mirrorLink) sameRecords(topics ...string) {
	l.Helper()
	for topic, partitions := range logRanges(l.source, topics...) {
		for index := range partitions {
			if theirs, ours := recordsByOffset(l.source, topic, index), recordsByOffset(l.Cluster, topic, index); !maps.Equal(theirs, ours) {
				l.Fatalf("%s-%d differs:\nsource %v\ncopy   %v", topic, index, theirs, ours)
			}
		}
	}
}

// committedValues returns "OFFSET:VALUE" for what a read_committed consumer gets from a topic's first partition.
func committedValues(c *brokertest.Cluster, topic string) string {
	consumer := c.Client(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	defer consumer.Close()
	var values []string
	for records := c.Poll(consumer); len(records) > 0; records = c.Poll(consumer) {
		for _, r := range records {
			values = append(values, fmt.Sprintf("%d:%s", r.Offset, r.Value))
		}
	}
	return strings.Join(values, " ")
}

func commitOffset(c *brokertest.Cluster, group, topic string, offset int64) {
	c.Helper()
	var all kadm.Offsets
	all.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: -1, Metadata: fmt.Sprint("at ", offset)})
	c.Must(c.Admin.CommitAllOffsets(c.Context(), group, all))
}

// committedOffset returns a group's offset in a topic's first partition, or -1.
func committedOffset(c *brokertest.Cluster, group, topic string) int64 {
	c.Helper()
	var fetched kadm.OffsetResponses
	// After a node has stopped, the client may first ask that one.
	brokertest.Until(c.T, "the group's offsets", func(ctx context.Context) (_ bool, err error) {
		fetched, err = c.Admin.FetchOffsets(ctx, group)
		if errors.Is(err, kerr.GroupIDNotFound) {
			return true, nil
		}
		return true, err
	})
	if o, found := fetched.Lookup(topic, 0); found {
		return o.At
	}
	return -1
}

func topicConfig(c *brokertest.Cluster, topic, key string) string {
	described, err := c.Admin.DescribeTopicConfigs(c.Context(), topic)
	c.Must(err)
	for _, config := range described[0].Configs {
		if config.Key == key {
			return config.MaybeValue()
		}
	}
	return ""
}

func purgeBefore(c *brokertest.Cluster, topic string, offset int64) {
	c.Helper()
	var all kadm.Offsets
	all.Add(kadm.Offset{Topic: topic, At: offset})
	deleted, err := c.Admin.DeleteRecords(c.Context(), all)
	c.Must(err)
	c.Must(deleted.Error())
}

// openTransaction produces values in a transaction that it leaves open.
func openTransaction(c *brokertest.Cluster, id, topic string, values ...string) *kgo.Client {
	c.Helper()
	producer := c.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
	c.Must(producer.BeginTransaction())
	for _, value := range values {
		c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	}
	return producer
}

// sendEach gives each job a batch of its own.
func sendEach(c *brokertest.Cluster, topic string, jobs ...string) {
	c.Helper()
	for _, job := range jobs {
		c.Send(topic, job)
	}
}
