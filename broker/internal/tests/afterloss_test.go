package tests

// The cases of package afterloss, each beside the innocent event that resembles it.

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/broker/brokertest"
	"sluice/broker/security/ssl"
	"sluice/client"
	"sluice/client/queue"
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
)

const (
	transactionLog = "__transaction_state-0"
	groupLog       = "__consumer_offsets-0"
	shareLog       = "__share_group_state-0"
)

// lossy is a cluster in which each node has a replica of every partition, and each log one segment.
type lossy struct{ *brokertest.Separate }

func runLossy(t *testing.T, nodes int, test func(lossy)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := lossy{brokertest.NewReplicated(t, brokertest.NewDisks(nodes))}
		c.Configure(map[string]string{
			"share.coordinator.state.topic.num.partitions": "1", "share.coordinator.state.topic.replication.factor": fmt.Sprint(nodes),
			"share.coordinator.state.topic.min.isr": "1", "log.roll.ms": fmt.Sprint(math.MaxInt32),
		})
		c.ClientOptions = append(c.ClientOptions, kgo.MetadataMinAge(100*time.Millisecond), kgo.RetryTimeout(time.Minute))
		c.StartNodes()
		c.CreateTopic("t", 1)
		test(c)
	})
}

// moveLeader gives a topic's only partition another leader, and leaves the coordinators where they are.
func (c lossy) moveLeader(topic string) {
	c.Helper()
	partition := func() metadata.Partition {
		c.Pass(15 * time.Second)
		t, _ := c.Internals(1).Image().Topic(topic)
		return t.Partitions[0]
	}
	next := int32(partition().Leader)%3 + 1
	var assignments kadm.AlterPartitionAssignmentsReq
	assignments.Assign(topic, 0, []int32{next, next%3 + 1, (next+1)%3 + 1})
	c.Must(c.Admin.AlterPartitionAssignments(c.Context(), assignments))
	c.Must(c.Admin.ElectLeaders(c.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}}))
	c.Equal(partition().Leader, fmt.Sprint(next))
}

// lose is a power failure of all nodes, which costs one log its last batches.
func (c lossy) lose(partition string, batches int) {
	c.Helper()
	c.Crash(c.IDs()...)
	c.LoseBatches(partition, batches)
	c.StartNodes()
}

// slowChecks delays the leaders' questions to the transaction coordinators on other nodes.
type slowChecks struct{ net.Conn }

func (c slowChecks) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("transaction-checks")) {
		<-time.After(300 * time.Millisecond)
	}
	return c.Conn.Write(b)
}

// loseWhileWriting is lose, with work that begins as soon as the brokers serve. It thus overtakes the check.
func (c lossy) loseWhileWriting(partition string, batches int, work func()) {
	c.Helper()
	c.Route = func(dial ssl.Dialer) ssl.Dialer {
		return func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return slowChecks{conn}, nil
		}
	}
	c.Crash(c.IDs()...)
	c.LoseBatches(partition, batches)
	c.Must(c.TryStartNodes())
	work()
}

// producer returns a transactional client that writes to t.
func (c lossy) producer(id string, transactionVersion int, options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.TransactionalID(id), kgo.DefaultProduceTopic("t"), kgo.TransactionTimeout(10*time.Minute))
	if transactionVersion < 2 {
		options = append(options, kgo.MaxVersions(kversion.V3_7_0()))
	}
	return c.Client(options...)
}

func (c lossy) begin(producer *kgo.Client, value string) error {
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	return producer.ProduceSync(c.Context(), kgo.StringRecord(value)).FirstErr()
}

func (c lossy) transact(producer *kgo.Client, value string, end kgo.TransactionEndTry) error {
	if err := c.begin(producer, value); err != nil {
		return err
	}
	return producer.EndTransaction(c.Context(), end)
}

func (c lossy) wantCommitted(want string) {
	c.Helper()
	var values []string
	for _, r := range c.CommittedRecords("t") {
		values = append(values, string(r.Value))
	}
	c.Equal(strings.Join(values, " "), want)
}

// readAs reads t as a member of a group, and commits.
func (c lossy) readAs(group, want string, options ...kgo.Opt) {
	c.Helper()
	member := c.Client(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())...)
	defer member.Close()
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	var values []string
	for r := range member.PollFetches(ctx).RecordsAll() {
		values = append(values, string(r.Value))
	}
	c.Must(member.CommitUncommittedOffsets(ctx))
	c.Equal(strings.Join(values, " "), want)
}

func (c lossy) setOffset(group string, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, offset, -1)
	c.Must(c.Admin.CommitAllOffsets(c.Context(), group, offsets))
}

func (c lossy) offsetOf(group string) int64 {
	offsets, err := c.Admin.FetchOffsets(c.Context(), group)
	c.Must(err)
	return offsets["t"][0].At
}

// skipping returns the repair of each group that the brokers report to skip records.
func (c lossy) skipping() (repairs []string) {
	for _, id := range c.IDs() {
		configs, err := client.BrokerConfigs(c.Context(), c.Kafka.Broker(int(id)), "read the stale offsets", id, report.OfStaleOffsets.Name())
		c.Must(err)
		for _, stale := range report.OfStaleOffsets.In(configs).First {
			repairs = append(repairs, stale.Repair())
		}
	}
	return repairs
}

func (c lossy) sendEach(topic string, values ...string) {
	for _, value := range values {
		c.Send(topic, value)
	}
}

func (c lossy) logStart(topic string) int64 {
	c.Pass(time.Minute) // for the sweeps
	return c.SumOf(c.Admin.ListStartOffsets(c.Context(), topic))
}

// work takes the jobs that a new worker of a share group gets.
func (c lossy) work(group, topic, want string) {
	c.Helper()
	worker := c.Worker(group, topic)
	defer worker.Close()
	var values []string
	for range 15 {
		for _, r := range c.Poll(worker) {
			values = append(values, string(r.Value))
			r.Ack(kgo.AckAccept)
		}
	}
	c.Equal(strings.Join(values, " "), want)
}

func (c lossy) resetShare(group, topic string, offset int64) {
	c.Helper()
	response, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}},
	}}}).RequestWith(c.Context(), c.Kafka)
	c.Must(err)
	c.Must(kerr.ErrorForCode(response.ErrorCode))
	c.Must(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
}

func TestAfterLoss_ShareGroups(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(lossy){
		"a second restart hides no loss, and nothing unread is deleted": func(c lossy) {
			c.resetShare("g", "t", 0)
			c.sendEach("t", "a", "b", "c")
			c.work("g", "t", "a b c")
			c.lose("t-0", 2)
			c.sendEach("t", "d", "e", "f")
			c.lose("t-0", 0)
			c.Set(kmsg.ConfigResourceTypeTopic, "t", "sluice.delete.on.ack.enable", "true")
			c.Equal(c.logStart("t"), "1")
			c.work("g", "t", "d e f")
			c.lose("t-0", 0)
			c.work("g", "t", "")
		},
		"a queue that has started at the end, and run no job": func(c lossy) {
			c.sendEach("t", "a", "b", "c")
			c.CreateQueue(queue.Spec{Name: "q", Topic: "t"})
			c.Pass(10 * time.Second)
			c.lose("t-0", 2)
			c.sendEach("t", "d")
			c.work("q", "t", "d")
		},
		"a lost state runs the queue's own jobs": func(c lossy) {
			c.CreateQueue(queue.Spec{Name: "q", Partitions: 1})
			c.Send("q", "a")
			c.lose(shareLog, math.MaxInt)
			c.Send("q", "b")
			c.work("q", "q", "a b")
		},
		"a lost state runs no old record of another topic": func(c lossy) {
			c.Send("t", "history")
			c.CreateQueue(queue.Spec{Name: "q", Topic: "t"})
			c.resetShare("plain", "t", 1)
			c.lose(shareLog, math.MaxInt)
			c.Send("t", "new")
			c.work("q", "t", "new")
			c.work("plain", "t", "new")
		},
		"a lost group goes on where it was": func(c lossy) {
			for range 5 {
				c.resetShare("g", "t", 0)
			}
			c.Send("t", "a")
			c.work("g", "t", "a")
			c.lose(groupLog, math.MaxInt)
			c.Send("t", "b")
			c.work("g", "t", "b")
		},
		"a reset works although the group has lost epochs": func(c lossy) {
			c.Send("t", "a")
			for range 5 {
				c.resetShare("g", "t", 1)
			}
			c.lose(groupLog, 6)
			c.resetShare("g", "t", 0)
			c.work("g", "t", "a")
		},
	} {
		t.Run(name, func(t *testing.T) { runLossy(t, 1, test) })
	}
}

// The brokers have only CLUSTER_ACTION, so Kafka's lists of transactions and groups would be empty to them.
func TestAfterLoss_AnUncleanElectionNeedsNoRights(t *testing.T) {
	t.Parallel()
	brokertest.RunLeastPrivilege(t, nil, func(s *brokertest.Separate) {
		c := lossy{s}
		c.CreateAssigned("t", [][]int32{{1, 2}}, "min.insync.replicas=1")
		c.CreateQueue(queue.Spec{Name: "q", Topic: "t"})
		ended, live := c.producer("ended", 1), c.producer("live", 2)
		c.Must(c.begin(ended, "a"))
		c.Must(c.begin(live, "b"))
		c.StopNode(2)
		c.Must(ended.EndTransaction(c.Context(), kgo.TryCommit))
		c.Send("t", "lost")
		c.readAs("g", "a b lost")
		c.Pass(time.Second)
		c.StopNode(1)
		c.Must(c.TryStartNodes(2))
		c.Set(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
		c.Pass(10 * time.Second)
		c.sendEach("t", "c", "d", "e")
		c.Must(live.EndTransaction(c.Context(), kgo.TryCommit))
		c.wantCommitted("a b c d e")
		c.readAs("g", "c d e")
		c.work("q", "t", "a b c d e")
	})
}

func TestAfterLoss_NoFalseAlarm(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(lossy){
		"a kill of all nodes": func(c lossy) { c.lose("t-0", 0) },
		"a kill of each node": func(c lossy) {
			for _, id := range c.IDs() {
				c.Crash(id)
				c.Pass(10 * time.Second)
				c.StartNodes(id)
			}
		},
		"a rolling restart": func(c lossy) {
			for _, id := range c.IDs() {
				c.StopNode(id)
				c.StartNodes(id)
			}
		},
		"a failover while the coordinator is away": func(c lossy) {
			var alone kadm.AlterPartitionAssignmentsReq
			c.Must(c.Lead(1))
			alone.Assign("__transaction_state", 0, []int32{1})
			c.Must(c.Admin.AlterPartitionAssignments(c.Context(), alone))
			c.Pass(5 * time.Second)
			c.Crash(1)
			c.Pass(30 * time.Second)
			c.StartNodes(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runLossy(t, 3, func(c lossy) {
				c.CreateQueue(queue.Spec{Name: "q", Partitions: 1})
				c.Send("q", "finished")
				c.work("q", "q", "finished")
				c.resetShare("ahead", "q", 2) // beyond the end, on purpose
				c.work("ahead", "q", "")
				c.Send("t", "read")
				c.readAs("g", "read")
				zombie := c.producer("1", 1)
				c.Must(c.transact(zombie, "a", kgo.TryCommit))
				v1, v2 := c.producer("1", 1), c.producer("2", 2)
				for _, live := range []*kgo.Client{v1, v2} {
					c.Must(c.transact(live, "aborted", kgo.TryAbort))
					c.Must(c.begin(live, "b"))
				}
				id, epoch, err := v1.ProducerID(c.Context())
				c.Must(err)

				event(c)

				for _, live := range []*kgo.Client{v1, v2} {
					c.Must(live.ProduceSync(c.Context(), kgo.StringRecord("c")).FirstErr())
					c.Must(live.EndTransaction(c.Context(), kgo.TryCommit))
				}
				// A transaction that has begun at the new coordinator outlives the partition's leader.
				c.Must(c.begin(v1, "d"))
				c.moveLeader("t")
				c.Must(v1.EndTransaction(c.Context(), kgo.TryCommit))
				nextID, nextEpoch, err := c.producer("1", 1).ProducerID(c.Context())
				c.Equal(fmt.Sprint(nextID, nextEpoch, err), fmt.Sprint(id, epoch+1, nil))
				c.Contains(c.transact(zombie, "zombie", kgo.TryCommit), "PRODUCER_FENCED")
				c.wantCommitted("read a b b c c d")
				c.Equal(c.offsetOf("g"), "1")
				c.Equal(c.skipping(), "[]")
				c.sendEach("q", "second", "third")
				c.work("q", "q", "second third")
				c.work("ahead", "q", "third")
			})
		})
	}
}

// The coordinator has no record of the writes that a leader has accepted without asking it.
func TestAfterLoss_TurningVerificationOnFencesNobody(t *testing.T) {
	t.Parallel()
	for name, replaced := range map[string]bool{"a producer from before the restart": false, "its successor": true} {
		t.Run(name, func(t *testing.T) {
			runLossy(t, 3, func(c lossy) {
				const verification = "transaction.partition.verification.enable"
				c.Set(kmsg.ConfigResourceTypeBroker, "", verification, "false")
				producer := c.producer("a", 1)
				c.Must(c.transact(producer, "before", kgo.TryCommit))
				for _, id := range c.IDs() {
					c.StopNode(id)
					c.StartNodes(id)
				}
				if replaced {
					producer = c.producer("a", 1)
				}
				c.Must(c.begin(producer, "unverified"))
				c.Set(kmsg.ConfigResourceTypeBroker, "", verification, "true")
				c.moveLeader("t")
				c.Must(producer.EndTransaction(c.Context(), kgo.TryCommit))
				c.Must(c.transact(producer, "after", kgo.TryCommit))
				c.wantCommitted("before unverified after")
			})
		})
	}
}

// An application may commit any number.
func TestAfterLoss_ACleanRestartDoubtsNoOffset(t *testing.T) {
	runLossy(t, 1, func(c lossy) {
		c.setOffset("g", 1000)
		c.Pass(time.Second)
		c.StopNodes()
		c.StartNodes()
		c.Pass(time.Second)
		c.Equal(c.skipping(), "[]")
	})
}

// A new directory has no marker of a clean shutdown either.
func TestAfterLoss_AFirstRunDoubtsNoOffset(t *testing.T) {
	runLossy(t, 3, func(c lossy) {
		c.CreateAssigned("moves", [][]int32{{1, 2, 3}})
		var offsets kadm.Offsets
		offsets.AddOffset("moves", 0, 1000, -1)
		c.Must(c.Admin.CommitAllOffsets(c.Context(), "g", offsets))
		c.Pass(time.Second)
		c.StopNode(1)
		c.StartNodes(1)
		c.Pass(5 * time.Second)
		c.Equal(c.skipping(), "[]")
	})
}
