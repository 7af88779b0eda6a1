package tests

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/protocol/ext/owntopic"
)

// smallBatches make ordinary operations exceed a batch.
var smallBatches = []string{
	"message.max.bytes=2000", "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	"default.replication.factor=3", "group.initial.rebalance.delay.ms=0",
}

// moveCoordinator makes another broker load partition 0 of a coordinator's topic from its own replica.
func moveCoordinator(c *brokertest.Cluster, topic string) {
	c.Helper()
	c.Converge()
	topics, err := c.Admin.ListTopicsWithInternal(c.Context(), topic)
	c.Must(err)
	c.Must(c.Controls.MoveLeader(c.Context(), topic, 0, topics[topic].Partitions[0].Leader%3+1))
	c.Converge()
}

// incompressible returns printable text that compression shrinks by less than half.
func incompressible(seed uint64, bytes int) string {
	random, text := rand.New(rand.NewPCG(seed, 0)), make([]byte, bytes)
	for i := range text {
		text[i] = byte('!' + random.IntN(94))
	}
	return string(text)
}

// syncAlone joins a classic group as its only member, and returns the request and the result of its SyncGroup.
func syncAlone(c *brokertest.Cluster, group, assignment string) (*kmsg.SyncGroupRequest, error) {
	c.Helper()
	join := kmsg.JoinGroupRequest{
		Group: group, InstanceID: new("only"), SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 60_000,
		ProtocolType: "custom", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
	}
	joined, err := join.RequestWith(c.Context(), c.Kafka)
	c.Must(err)
	c.Must(kerr.ErrorForCode(joined.ErrorCode))
	request := &kmsg.SyncGroupRequest{
		Group: group, Generation: joined.Generation, MemberID: joined.MemberID, InstanceID: join.InstanceID,
		ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: []byte(assignment)}},
	}
	synced, err := request.RequestWith(c.Context(), c.Kafka)
	c.Must(err)
	return request, kerr.ErrorForCode(synced.ErrorCode)
}

func TestLargeOperation_ClassicGroup(t *testing.T) {
	t.Parallel()
	for codec := range 5 {
		brokertest.Run(t, 3, func(c *brokertest.Cluster) {
			assignment := incompressible(1, 3<<20)
			request, err := syncAlone(c, "g", assignment)
			c.Must(err)
			moveCoordinator(c, owntopic.Offsets)
			request.GroupAssignment = nil
			synced, err := request.RequestWith(c.Context(), c.Kafka)
			c.Must(err)
			if string(synced.MemberAssignment) != assignment {
				c.Errorf("codec %d: the next coordinator gives %d bytes and error %d", codec, len(synced.MemberAssignment), synced.ErrorCode)
			}
			reader := c.Client(kgo.ConsumeTopics(owntopic.Offsets))
			c.Equal(reader.PollFetches(c.Context()).Records()[0].Attrs.CompressionType(), fmt.Sprint(codec))
		}, "offsets.topic.num.partitions=1", fmt.Sprint("offsets.topic.compression.codec=", codec))
	}
}

func TestLargeOperation_ConsumerAndShareGroups(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		var topics []string
		for i := range 12 {
			topics = append(topics, fmt.Sprint(strings.Repeat("t", 240), i))
			c.CreateTopic(topics[i], 1)
		}
		c.Set(kmsg.ConfigResourceTypeGroupConfig, "share", "share.auto.offset.reset", "earliest")
		c.Send(topics[0], "job")
		c.Take(c.Worker("share", topics[0], kgo.ConsumeTopics(topics...)), "job", kgo.AckAccept)

		request := kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: topics, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		response, err := request.RequestWith(c.Context(), c.Kafka)
		c.Must(err)
		c.Must(kerr.ErrorForCode(response.ErrorCode))
		moveCoordinator(c, owntopic.Offsets)
		groups, err := c.Admin.DescribeConsumerGroups(c.Context(), "g")
		c.Must(err)
		c.Equal(len(groups["g"].Members[0].TargetAssignment), "12")
	}, smallBatches...)
}

func TestShareState_HonoursTheCodec(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		c.Set(kmsg.ConfigResourceTypeGroupConfig, "share", "share.auto.offset.reset", "earliest")
		c.Send("t", "job")
		c.Take(c.Worker("share", "t"), "job", kgo.AckAccept)
		reader := c.Client(kgo.ConsumeTopics(owntopic.ShareState))
		c.Equal(reader.PollFetches(c.Context()).Records()[0].Attrs.CompressionType(), "4")
	}, "share.coordinator.state.topic.compression.codec=4")
}

// notedOffsets returns an offset with 1,000 bytes of metadata for each of the first partitions of topic t.
func notedOffsets(partitions int32, at int64) kadm.Offsets {
	var offsets kadm.Offsets
	for p := range partitions {
		offsets.Add(kadm.Offset{Topic: "t", Partition: p, At: at, LeaderEpoch: -1, Metadata: incompressible(uint64(p), 1000)})
	}
	return offsets
}

func TestLargeOperation_OffsetsSurviveCompaction(t *testing.T) {
	t.Parallel()
	configs := slices.Concat(smallBatches, []string{"log.roll.ms=1000", "log.cleaner.backoff.ms=1000", "log.cleaner.min.cleanable.ratio=0.01"})
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		group := strings.Repeat("g", 200) // so that the tombstones exceed a batch too
		c.CreateTopic("t", 20)
		want := notedOffsets(20, 1)
		c.Must(c.Admin.CommitAllOffsets(c.Context(), group, want))
		for range 2 { // these supersede half of the first batch, and roll its segment
			c.Pass(5 * time.Second)
			c.Must(c.Admin.CommitAllOffsets(c.Context(), group, notedOffsets(10, 2)))
		}
		notedOffsets(10, 2).Each(func(o kadm.Offset) { want["t"][o.Partition] = o })
		c.Pass(time.Minute)
		for range 3 {
			moveCoordinator(c, owntopic.Offsets)
			reader := c.Client(kgo.ConsumeTopics(owntopic.Offsets))
			firstBatch := slices.DeleteFunc(reader.PollFetches(c.Context()).Records(), func(r *kgo.Record) bool { return r.Offset >= 20 })
			c.Equal(len(firstBatch), "10")
			reader.Close()
			got, err := c.Admin.FetchOffsets(c.Context(), group)
			c.Must(err)
			for p, o := range want["t"] {
				if stored := got["t"][p]; stored.At != o.At || stored.Metadata != o.Metadata {
					c.Errorf("partition %d has offset %d, want %d with its metadata", p, stored.At, o.At)
				}
			}
		}
		c.Must(c.Admin.DeleteGroup(c.Context(), group))
		moveCoordinator(c, owntopic.Offsets)
		groups, err := c.Admin.ListGroups(c.Context())
		c.Must(err)
		c.Equal(len(groups), "0")
	}, configs...)
}

func TestLargeOperation_Transaction(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		producer := c.Client(kgo.TransactionalID("x"))
		c.Must(producer.BeginTransaction())
		var topic string
		commit := kmsg.TxnOffsetCommitRequest{TransactionalID: "x", Group: "g", Generation: -1}
		for i := range 12 {
			topic = fmt.Sprint(strings.Repeat("t", 240), i)
			created, err := c.Admin.CreateTopic(c.Context(), 1, -1, nil, topic)
			c.Must(err)
			c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr())
			commit.Topics = append(commit.Topics, kmsg.TxnOffsetCommitRequestTopic{
				Topic: topic, TopicID: created.ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}},
			})
		}
		var err error
		commit.ProducerID, commit.ProducerEpoch, err = producer.ProducerID(c.Context())
		c.Must(err)
		committed, err := commit.RequestWith(c.Context(), producer)
		c.Must(err)
		c.Must(kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode))
		moveCoordinator(c, owntopic.Offsets)
		moveCoordinator(c, owntopic.Transactions)
		c.Must(producer.EndTransaction(c.Context(), kgo.TryCommit))

		reader := c.Client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		c.Equal(reader.PollFetches(c.Context()).NumRecords(), "1")
		offsets, err := c.Admin.FetchOffsets(kadm.RequireStable(c.Context()), "g")
		c.Must(err)
		c.Equal(len(offsets), "12")
	}, smallBatches...)
}

// The smallest segment is 12 bytes smaller than the default max.message.bytes.
func TestExpiry_BatchesFitASmallSegment(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 20)
		for _, letter := range []string{"a", "b", "c"} { // the tombstones of each group take 600 kB
			c.Must(c.Admin.CommitAllOffsets(c.Context(), strings.Repeat(letter, 30_000), notedOffsets(20, 1)))
		}
		c.Pass(3 * time.Minute)
		groups, err := c.Admin.ListGroups(c.Context())
		c.Must(err)
		c.Equal(len(groups), "0")
	}, "offsets.topic.num.partitions=1", "offsets.topic.segment.bytes=1048576", "message.max.bytes=2000000",
		"offsets.retention.minutes=1", "offsets.retention.check.interval.ms=60000")
}
