package tests

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/share/delivery"
)

// shareGroup is topic t and share group g, which starts at the earliest offset.
type shareGroup struct {
	*brokertest.Cluster
	topic  [16]byte
	epochs map[string]int32
}

func shareConfig() broker.Config {
	return broker.Config{Overrides: map[string]string{
		"offsets.topic.num.partitions":            "1",
		"group.share.min.record.lock.duration.ms": "1000", "errors.deadletterqueue.auto.create.topics.enable": "true",
		"share.coordinator.snapshot.update.records.per.snapshot": "3", "share.coordinator.state.topic.prune.interval.ms": "50",
	}}
}

// newQueue gives the topic a partition and a replica for each node.
func newQueue(c *brokertest.Cluster, configs ...string) *shareGroup {
	return newQueueOn(c, len(c.Nodes), configs...)
}

// newQueueOn is newQueue for a cluster in which only so many nodes run.
func newQueueOn(c *brokertest.Cluster, nodes int, configs ...string) *shareGroup {
	q := &shareGroup{Cluster: c, epochs: map[string]int32{}}
	q.configure(append(configs, "share.auto.offset.reset=earliest")...)
	topic, err := q.Admin.CreateTopic(c.Context(), int32(nodes), int16(nodes), nil, "t")
	q.Must(err)
	q.topic = topic.ID
	brokertest.Until(c.T, "an assignment", func(context.Context) (bool, error) {
		resp, err := q.beat(0) // the coordinator may not exist yet
		return err == nil && resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0, err
	})
	_, err = q.beat(-1)
	q.Must(err)
	return q
}

func (q *shareGroup) beat(epoch int32) (*kmsg.ShareGroupHeartbeatResponse, error) {
	req := kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}}
	return req.RequestWith(q.Context(), q.Kafka)
}

func (q *shareGroup) configure(configs ...string) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g"}
	for _, c := range configs {
		name, value, _ := strings.Cut(c, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	resp, err := req.RequestWith(q.Context(), q.Kafka)
	q.Must(err)
	q.Must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

func (q *shareGroup) produce(cl *kgo.Client, n int) {
	var records []*kgo.Record
	for i := range n {
		records = append(records, &kgo.Record{Topic: "t", Key: fmt.Append(nil, i), Value: fmt.Append(nil, i)})
	}
	q.Must(cl.ProduceSync(q.Context(), records...).FirstErr())
}

type shareAck = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func acked(first, last int64, types ...int8) shareAck {
	return shareAck{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// fetch checks a ShareFetch response: its errors, then its grants as FIRST-LASTxDELIVERIES.
func (q *shareGroup) fetch(member string, records int32, want string, acks ...shareAck) {
	q.Helper()
	req := kmsg.ShareFetchRequest{
		GroupID: new("g"), MemberID: &member, ShareSessionEpoch: q.epochs[member], MaxBytes: 1 << 20, MaxRecords: records, ShareAcquireMode: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: q.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: acks}}}},
	}
	if want != "" {
		req.MaxWaitMillis = 9000
	}
	resp, err := req.RequestWith(q.Context(), q.Kafka.Broker(1))
	q.Must(err)
	q.epochs[member]++
	var got []string
	note := func(code int16) {
		if code != 0 {
			got = append(got, kerr.TypedErrorForCode(code).Message)
		}
	}
	note(resp.ErrorCode)
	for _, topic := range resp.Topics {
		note(topic.Partitions[0].ErrorCode)
		note(topic.Partitions[0].AcknowledgeErrorCode)
		for _, r := range topic.Partitions[0].AcquiredRecords {
			got = append(got, fmt.Sprintf("%d-%dx%d", r.FirstOffset, r.LastOffset, r.DeliveryCount))
		}
	}
	if strings.Join(got, " ") != want {
		q.Fatalf("%s got %q, want %q", member, got, want)
	}
}

func (q *shareGroup) closeSession(member string) {
	q.epochs[member] = -1
	q.fetch(member, 0, "")
}

func offsetOfT(at int64) kadm.Offsets { return kadm.Offsets{"t": {0: {Topic: "t", At: at}}} }

func TestV24_ShareGroups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(brokertest.Start(t, 1, shareConfig()))
		q.produce(q.Kafka, 2500)
		q.fetch("a", 4, "0-3x1")
		q.fetch("b", 4, "4-7x1")
		q.fetch("a", 2, "1-1x2 8-8x1", acked(0, 2, delivery.Accept, delivery.Release, delivery.Reject))
		q.epochs["a"], q.epochs["stranger"] = 0, 1
		q.fetch("stranger", 1, "SHARE_SESSION_NOT_FOUND")
		q.fetch("a", 1, "INVALID_REQUEST", acked(1, 1, delivery.Accept))
		q.fetch("a", 1, "INVALID_SHARE_SESSION_EPOCH")
		q.fetch("a", 0, "INVALID_REQUEST", acked(3, 3, delivery.Accept), acked(1, 1, delivery.Accept))
		q.fetch("a", 0, "INVALID_RECORD_STATE", acked(3, 3, delivery.Accept), acked(3, 3, delivery.Release))
		q.fetch("a", 0, "INVALID_RECORD_STATE", acked(3, 4, delivery.Accept))
		q.fetch("a", 5000, "9-2000x1")
		q.fetch("b", 1, "")

		q.closeSession("b") // counts as a delivery
		q.configure("share.record.lock.duration.ms=1000")
		q.fetch("b", 10, "4-7x2")
		q.configure("share.record.lock.duration.ms=60000")
		q.fetch("a", 10, "4-7x3")
		q.fetch("b", 0, "INVALID_RECORD_STATE", acked(4, 7, delivery.Accept))
		q.fetch("a", 10, "4-5x4", acked(4, 7, delivery.Release))
		q.fetch("a", 10, "4-4x5", acked(4, 5, delivery.Release))
		q.fetch("a", 10, "5-5x5", acked(4, 4, delivery.Release))

		_, err := q.Admin.DeleteRecords(t.Context(), offsetOfT(2400))
		q.Must(err)
		q.fetch("b", 10, "2400-2409x1")
		brokertest.Until(t, "pruned state", func(ctx context.Context) (pruned bool, err error) {
			starts, err := q.Admin.ListStartOffsets(ctx, "__share_group_state")
			starts.Each(func(o kadm.ListedOffset) { pruned = pruned || o.Offset > 0 })
			return pruned, err
		})
	})
}

func TestShareGroups_ReadCommittedSkipsAbortedRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, 1, shareConfig())
		q, producer := newQueue(b, "share.isolation.level=read_committed"), b.Client(kgo.TransactionalID("x"))
		for _, outcome := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
			q.Must(producer.BeginTransaction())
			q.produce(producer, 3)
			q.Must(producer.EndTransaction(t.Context(), outcome))
		}
		q.Must(producer.BeginTransaction())
		q.produce(producer, 3)
		q.fetch("a", 100, "3-7x1 11-11x1") // with the markers, which clients acknowledge as gaps
	})
}

func TestShareGroups_DeadLetters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, 1, shareConfig())
		q := newQueue(b, "share.delivery.count.limit=2", "errors.deadletterqueue.topic.name=dlq.t", "errors.deadletterqueue.copy.record.enable=true")
		q.produce(q.Kafka, 3)
		q.fetch("a", 3, "0-2x1")
		q.fetch("a", 3, "1-1x2", acked(0, 1, delivery.Reject, delivery.Release))
		q.fetch("a", 0, "", acked(1, 1, delivery.Release))
		q.awaitLag(1)
		var got []string
		reader := b.Client(kgo.ConsumeTopics("dlq.t"))
		brokertest.Until(t, "dead letters", func(ctx context.Context) (bool, error) {
			reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				got = append(got, strings.ReplaceAll(fmt.Sprintf("%s=%s %s", r.Key, r.Value, r.Headers), "__dlq.errors", ""))
			})
			return len(got) >= 2, nil
		})
		if !slices.Equal(got, []string{
			"0=0 [{.topic t} {.partition 0} {.offset 0} {.group g} {.delivery.count 1} {.message Offset rejected by client.}]",
			"1=1 [{.topic t} {.partition 0} {.offset 1} {.group g} {.delivery.count 2} {.message Offset delivery count exceeded the threshold.}]",
		}) {
			t.Errorf("dead letters %q", got)
		}

		_, err := q.Admin.CreateTopic(t.Context(), 1, 1, nil, "dlq.closed")
		q.Must(err)
		q.configure("errors.deadletterqueue.topic.name=dlq.closed")
		q.fetch("a", 0, "", acked(2, 2, delivery.Reject))
		q.awaitLag(0)
		if ends, err := q.Admin.ListEndOffsets(t.Context(), "dlq.closed"); err != nil || ends["dlq.closed"][0].Offset != 0 {
			t.Errorf("a topic that did not opt in has %v, %v", ends, err)
		}
	})
}

// A leader that has crashed starts with an old high watermark, until its follower fetches again.
func TestShareGroups_DeadLetterHasItsCopyAfterACrash(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := brokertest.NewOnDisks(t, brokertest.NewDisks(2), 1)
		s.Configure(map[string]string{
			"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "1",
			"share.coordinator.state.topic.replication.factor": "1", "share.coordinator.state.topic.num.partitions": "1",
			"min.insync.replicas": "2", "unclean.leader.election.enable": "true", "replica.high.watermark.checkpoint.interval.ms": "3600000",
		})
		s.StartNodes(1) // It gets both coordinators.
		q := newQueueOn(s.Cluster, 1, "errors.deadletterqueue.topic.name=dlq.t", "errors.deadletterqueue.copy.record.enable=true")
		s.StartNodes(2)
		s.Must(s.Admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {1, 2}}}))
		s.CreateAssigned("dlq.t", [][]int32{{2}}, "errors.deadletterqueue.group.enable=true")
		s.Pass(10 * time.Second)
		q.produce(q.Kafka, 1)
		q.fetch("a", 1, "0-0x1")

		s.StopNode(2) // The dead letter must wait for it.
		q.fetch("a", 0, "", acked(0, 0, delivery.Reject))
		s.Crash(1)
		s.StartNodes(1)
		s.Pass(10 * time.Second)
		q.fetch("b", 1, "") // loads the share partition
		s.Pass(time.Second)
		s.StartNodes(2)
		s.Pass(time.Minute)

		var got []string
		for _, r := range s.CommittedRecords("dlq.t") {
			got = append(got, fmt.Sprintf("%s=%s", r.Key, r.Value))
		}
		s.Equal(got, "[0=0]")
	})
}

func TestShareGroups_DeadLetterRetriesTheReadOfItsCopy(t *testing.T) {
	t.Parallel()
	for unreadable, want := range map[time.Duration]string{2 * time.Second: "[0=0 0=0]", time.Minute: "[0=0 =]"} {
		synctest.Test(t, func(t *testing.T) {
			s := brokertest.NewOnDisks(t, brokertest.NewDisks(1), 1)
			s.Configure(map[string]string{
				"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "1",
				"share.coordinator.state.topic.replication.factor": "1", "share.coordinator.state.topic.num.partitions": "1",
			})
			s.StartNodes(1)
			q := newQueueOn(s.Cluster, 1, "errors.deadletterqueue.topic.name=dlq.t", "errors.deadletterqueue.copy.record.enable=true")
			s.CreateAssigned("dlq.t", [][]int32{{1}}, "errors.deadletterqueue.group.enable=true")
			q.produce(q.Kafka, 1)
			q.produce(q.Kafka, 1)
			q.fetch("a", 2, "0-1x1")

			segment, err := s.Disks[0].OpenFile(brokertest.DataDir+"/t-0/00000000000000000000.log", os.O_RDWR, 0)
			s.Must(err)
			size, err := segment.Size()
			s.Must(err)
			s.Must(segment.WriteAt([]byte{0xff}, size-1)) // the second record's number of headers
			q.fetch("a", 0, "", acked(0, 1, delivery.Reject))
			s.Pass(unreadable)
			s.Must(segment.WriteAt([]byte{0}, size-1))
			s.Must(segment.Close())
			s.Pass(time.Minute)

			var got []string
			for _, r := range s.CommittedRecords("dlq.t") {
				got = append(got, fmt.Sprintf("%s=%s", r.Key, r.Value))
			}
			s.Equal(got, want)
		})
	}
}

func (q *shareGroup) awaitLag(want int64) {
	q.Helper()
	brokertest.Until(q.T, fmt.Sprint("lag ", want), func(ctx context.Context) (bool, error) {
		req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}
		resp, err := req.RequestWith(ctx, q.Kafka)
		if err != nil || len(resp.Groups[0].Topics) == 0 {
			return false, err
		}
		differs := func(p kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition) bool { return p.Lag != want }
		return !slices.ContainsFunc(resp.Groups[0].Topics[0].Partitions, differs), nil
	})
}

func TestShareGroups_StartOver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, 1, shareConfig())
		q := newQueue(b)
		drain := func(want string, first int64) {
			t.Helper()
			q.fetch("a", 5, want)
			q.fetch("a", 0, "", acked(first, 4, delivery.Accept))
			q.closeSession("a")
		}
		q.produce(q.Kafka, 5)
		drain("0-4x1", 0)
		_, err := q.Admin.AlterShareGroupOffsets(t.Context(), "g", offsetOfT(2))
		q.Must(err)
		drain("2-4x1", 2)
		_, err = q.Admin.DeleteGroup(t.Context(), "g")
		q.Must(err)
		q.fetch("a", 5, "UNKNOWN_SERVER_ERROR")
		for _, wipe := range []func() error{
			func() error { return b.Nodes[0].Reset(t.Context()) },
			func() error { _, err := q.Admin.DeleteTopic(t.Context(), "t"); return err },
		} {
			q.Must(wipe())
			q.fetch("a", 5, "UNKNOWN_TOPIC_ID")
			b.Kafka = b.Client() // one that does not know the old topic
			b.Admin = kadm.NewClient(b.Kafka)
			q = newQueue(b)
			q.produce(q.Kafka, 5)
			drain("0-4x1", 0)
		}
	})
}

// Each node leads one partition of the topic and one of the share state.
func TestShareGroups_SurviveALeaderChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := brokertest.Start(t, 3, shareConfig())
		q := newQueue(cluster)
		ctx, cancel := context.WithCancel(t.Context())
		var workers sync.WaitGroup
		defer workers.Wait()
		defer cancel()
		var mu sync.Mutex
		deliveries, finished := map[[2]int64]int{}, map[[2]int64]int{}
		for range 4 {
			cl := cluster.Client(kgo.ShareGroup("g"), kgo.ConsumeTopics("t"), kgo.ShareMaxRecords(20), kgo.ShareMaxRecordsStrict(),
				kgo.FetchMaxWait(100*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond))
			workers.Go(func() {
				for ctx.Err() == nil {
					cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
						mu.Lock()
						defer mu.Unlock()
						at := [2]int64{int64(r.Partition), r.Offset}
						if deliveries[at]++; finished[at] > 0 {
							t.Errorf("%v was delivered after its acknowledgement", at)
						}
						r.Ack(kgo.AckAccept)
					})
				}
			})
		}
		for round := 1; round <= 3; round++ {
			if q.produce(q.Kafka, 600); round == 2 {
				stop(t, cluster.Nodes[0])
				q.Kafka = cluster.Client()
			}
			q.awaitLag(0)
			mu.Lock()
			if finished = maps.Clone(deliveries); len(finished) != 600*round {
				t.Errorf("%d records delivered after round %d", len(finished), round)
			}
			mu.Unlock()
		}
	})
}
