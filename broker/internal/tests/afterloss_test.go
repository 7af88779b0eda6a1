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

	"sluice/broker/ssl"
	"sluice/internal/addon/doctor/health"
	"sluice/internal/addon/queue"
	"sluice/internal/brokertest"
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

// lose is a power failure of all nodes, which costs one log its last batches.
func (c lossy) lose(partition string, batches int) {
	c.Helper()
	c.Crash(c.IDs()...)
	c.LoseBatches(partition, batches)
	c.StartNodes()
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

func forEachTransactionVersion(t *testing.T, nodes int, test func(c lossy, version int)) {
	t.Parallel()
	for version := 1; version <= 2; version++ {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) { runLossy(t, nodes, func(c lossy) { test(c, version) }) })
	}
}

func TestAfterLoss_ALostMarkerHasItsOutcome(t *testing.T) {
	forEachTransactionVersion(t, 1, func(c lossy, version int) {
		c.Must(c.transact(c.producer("a", version), "committed", kgo.TryCommit))
		c.lose("t-0", 1)
		c.Must(c.transact(c.producer("b", version), "aborted", kgo.TryAbort))
		c.lose("t-0", 1)
		// The last outcome is a commit, but not that of the open transaction.
		producer := c.producer("c", version)
		c.Must(c.transact(producer, "aborted-first", kgo.TryAbort))
		c.Must(c.transact(producer, "lost", kgo.TryCommit))
		c.lose("t-0", 3)
		c.Send("t", "new")
		c.wantCommitted("committed new")
	})
}

func TestAfterLoss_ALostTransactionIsAbortedAndCannotCommit(t *testing.T) {
	forEachTransactionVersion(t, 1, func(c lossy, version int) {
		producer := c.producer("a", version)
		c.Must(c.transact(producer, "first", kgo.TryCommit))
		c.Must(c.begin(producer, "forgotten"))
		c.lose(transactionLog, 1)
		c.Pass(time.Second)
		if err := producer.EndTransaction(c.Context(), kgo.TryCommit); err == nil {
			c.Fatal("the commit of an aborted transaction succeeds")
		}
		c.Must(c.transact(c.producer("a", version), "new", kgo.TryCommit))
		c.wantCommitted("first new")
	})
}

func TestAfterLoss_ALostMarkerOfOffsetsDoesNotBlockTheGroup(t *testing.T) {
	forEachTransactionVersion(t, 1, func(c lossy, version int) {
		c.Send("t", "in")
		options := []kgo.Opt{kgo.TransactionalID("a"), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t")}
		if version < 2 {
			options = append(options, kgo.MaxVersions(kversion.V3_7_0()))
		}
		session, err := kgo.NewGroupTransactSession(append(append(options, c.ClientOptions...), kgo.SeedBrokers(c.Addresses()...))...)
		c.Must(err)
		c.Cleanup(session.Close)
		c.Must(session.PollFetches(c.Context()).Err())
		c.Must(session.Begin())
		c.Must(session.End(c.Context(), kgo.TryCommit))
		c.lose(groupLog, 1)
		c.Pass(time.Second)
		offsets, err := c.Admin.FetchOffsets(kadm.RequireStable(c.Context()), "g")
		c.Must(err)
		c.Equal(offsets["t"][0].At, "1")
	})
}

func TestAfterLoss_LostEpochsCostNoRestartAndLetNoZombieWrite(t *testing.T) {
	forEachTransactionVersion(t, 1, func(c lossy, version int) {
		var zombie *kgo.Client
		for range 4 {
			zombie = c.producer("a", version)
			c.Must(c.transact(zombie, "old", kgo.TryCommit))
		}
		c.lose(transactionLog, 12) // each start has four records
		c.Pass(time.Second)
		// One of these would get the zombie's epoch.
		for range 3 {
			c.Must(c.transact(c.producer("a", version), "new", kgo.TryCommit))
		}
		if err := c.transact(zombie, "zombie", kgo.TryCommit); err == nil {
			c.Fatal("the zombie commits")
		}
		c.wantCommitted("old old old old new new new")
	})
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

// apart gives t a single replica on another node than the coordinator's.
func (c lossy) apart() {
	c.Must(c.transact(c.producer("other", 2), "-", kgo.TryAbort))
	states, _ := c.Internals(1).Image().Topic("__transaction_state")
	coordinator := int32(states.Partitions[0].Leader)
	for topic, replica := range map[string]int32{"__transaction_state": coordinator, "t": coordinator%3 + 1} {
		var assignments kadm.AlterPartitionAssignmentsReq
		assignments.Assign(topic, 0, []int32{replica})
		c.Must(c.Admin.AlterPartitionAssignments(c.Context(), assignments))
	}
	c.Pass(5 * time.Second)
}

func TestAfterLoss_TheNextTransactionDoesNotCommitAnAbortedOne(t *testing.T) {
	forEachTransactionVersion(t, 3, func(c lossy, version int) {
		c.apart()
		producer := c.producer("a", version)
		c.Must(c.transact(producer, "aborted", kgo.TryAbort))
		c.loseWhileWriting("t-0", 1, func() { c.Must(c.transact(producer, "new", kgo.TryCommit)) })
		c.wantCommitted("new")
	})
}

// Without the abort's record and its marker, the logs would be those of a live transaction.
func TestAfterLoss_APowerFailureDoesNotUndoAnAbort(t *testing.T) {
	runLossy(t, 1, func(c lossy) {
		producer := c.producer("a", 1)
		c.Must(c.transact(producer, "aborted", kgo.TryAbort))
		flushed := c.FlushedBatches(1, transactionLog)
		c.Crash(1)
		c.CutLog(1, transactionLog, func(batches int) int { return max(batches-2, flushed) })
		c.LoseBatches("t-0", 1)
		c.StartNodes()
		c.Must(c.transact(producer, "new", kgo.TryCommit))
		c.wantCommitted("new")

		flushed = c.FlushedBatches(1, transactionLog)
		c.Must(c.transact(producer, "commit", kgo.TryCommit))
		c.Must(c.transact(c.producer("b", 2), "version-2", kgo.TryAbort))
		c.Equal(c.FlushedBatches(1, transactionLog), fmt.Sprint(flushed))
	})
}

// The coordinator's log ends with the decision, so it writes the markers again.
func TestAfterLoss_ARepeatedCommitLeavesOutTheNextTransaction(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		for name, test := range map[string]struct {
			next, purged            bool // the producer has begun another transaction; the earlier ones are deleted
			lostStates, lostMarkers int
			want                    string
		}{
			"the next one is open":       {next: true, lostStates: 2, want: "first second new"},
			"only the next one is left":  {next: true, purged: true, lostStates: 2, want: "new"},
			"the marker was not written": {lostStates: 1, lostMarkers: 1, want: "first second new"},
		} {
			t.Run(fmt.Sprint(nodes, " nodes, ", name), func(t *testing.T) {
				runLossy(t, nodes, func(c lossy) {
					if nodes > 1 {
						c.apart()
					}
					producer := c.producer("a", 1)
					c.Must(c.transact(producer, "first", kgo.TryCommit))
					c.Must(c.transact(producer, "second", kgo.TryCommit))
					if test.purged {
						ends, err := c.Admin.ListEndOffsets(c.Context(), "t")
						c.Must(err)
						c.Must(c.Admin.DeleteRecords(c.Context(), ends.Offsets()))
					}
					if test.next {
						c.Must(c.begin(producer, "undecided"))
					}
					c.Pass(2 * time.Minute) // for the checkpoint of the log start offset
					c.Crash(c.IDs()...)
					c.LoseBatches(transactionLog, test.lostStates)
					c.LoseBatches("t-0", test.lostMarkers)
					c.StartNodes()
					c.Pass(5 * time.Second)
					c.Must(c.transact(c.producer("a", 1), "new", kgo.TryCommit))
					c.wantCommitted(test.want)
				})
			})
		}
	}
}

func TestAfterLoss_ARepeatedCommitLeavesOutTheNextTransactionsOffsets(t *testing.T) {
	runLossy(t, 1, func(c lossy) {
		id, epoch, err := c.producer("a", 1).ProducerID(c.Context())
		c.Must(err)
		client := c.Client(kgo.MaxVersions(kversion.V3_7_0()))
		add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: "a", ProducerID: id, ProducerEpoch: epoch, Group: "g"}
		sendOffset := func(offset int64) {
			c.Must(add.RequestWith(c.Context(), client))
			c.Must((&kmsg.TxnOffsetCommitRequest{
				TransactionalID: "a", ProducerID: id, ProducerEpoch: epoch, Group: "g", Generation: -1,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}},
			}).RequestWith(c.Context(), client))
		}
		c.sendEach("t", "a", "b")
		c.setOffset("g", 0)
		sendOffset(1)
		c.Must((&kmsg.EndTxnRequest{TransactionalID: "a", ProducerID: id, ProducerEpoch: epoch, Commit: true}).RequestWith(c.Context(), client))
		sendOffset(2)
		c.lose(transactionLog, 2)
		c.Pass(5 * time.Second)
		c.readAs("g", "b")
	})
}

// After a power failure of all nodes, the last leader is elected, and that may not be the one that has aborted.
func TestAfterLoss_ANewCoordinatorFlushesTheAbortsThatItInherits(t *testing.T) {
	runLossy(t, 3, func(c lossy) {
		leader := func() int32 {
			c.Pass(30 * time.Second)
			topics, err := c.Admin.ListTopicsWithInternal(c.Context(), "__transaction_state")
			c.Must(err)
			return topics["__transaction_state"].Partitions[0].Leader
		}
		c.Must(c.transact(c.producer("a", 1), "aborted", kgo.TryAbort))
		first := leader()
		flushed := c.FlushedBatches(first, transactionLog)
		c.Crash(first)
		if inherited := c.FlushedBatches(leader(), transactionLog); inherited < flushed {
			c.Fatalf("the new coordinator has flushed %d batches, and the old one %d", inherited, flushed)
		}
	})
}

func TestAfterLoss_ALiveTransactionDoesNotCommitAnEarlierAbortedOne(t *testing.T) {
	runLossy(t, 1, func(c lossy) {
		c.CreateTopic("other", 1)
		producer := c.producer("a", 1)
		c.Must(c.transact(producer, "aborted", kgo.TryAbort))
		c.Must(producer.BeginTransaction())
		c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "other"}).FirstErr())
		c.Must(producer.EndTransaction(c.Context(), kgo.TryAbort))
		c.Must(c.begin(producer, "lost"))
		c.lose("t-0", 2)
		c.Must(producer.EndTransaction(c.Context(), kgo.TryCommit))
		c.Send("t", "new")
		c.wantCommitted("new")
	})
}

// The new producer has the epoch and the sequences of the old one, so its batch looks like a retry.
func TestAfterLoss_AnEpochThatIsIssuedTwiceLosesNoNewRecord(t *testing.T) {
	runLossy(t, 3, func(c lossy) {
		c.apart()
		c.Must(c.transact(c.producer("a", 1), "first", kgo.TryCommit))
		c.Must(c.transact(c.producer("a", 1), "second", kgo.TryCommit))
		c.loseWhileWriting(transactionLog, 4, func() {
			if err := c.transact(c.producer("a", 1), "new", kgo.TryCommit); err != nil {
				c.Must(c.transact(c.producer("a", 1), "new", kgo.TryCommit))
			}
		})
		c.wantCommitted("first second new")
	})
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

// skipping returns what doctor says of groups that skip records.
func (c lossy) skipping() (texts []string) {
	cluster := health.Cluster{HasController: true}
	for _, id := range c.IDs() {
		b, err := health.ReadBroker(c.Context(), c.Kafka.Broker(int(id)), id, health.Reading{Configs: true})
		c.Must(err)
		cluster.Brokers = append(cluster.Brokers, b)
	}
	for _, f := range health.Check(cluster) {
		if f.Code == "group-skips-records" {
			texts = append(texts, fmt.Sprint(f))
		}
	}
	return texts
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
				nextID, nextEpoch, err := c.producer("1", 1).ProducerID(c.Context())
				c.Equal(fmt.Sprint(nextID, nextEpoch, err), fmt.Sprint(id, epoch+1, nil))
				c.Contains(c.transact(zombie, "zombie", kgo.TryCommit), "PRODUCER_FENCED")
				c.wantCommitted("read a b b c c")
				c.Equal(c.offsetOf("g"), "1")
				c.Equal(c.skipping(), "[]")
				c.sendEach("q", "second", "third")
				c.work("q", "q", "second third")
				c.work("ahead", "q", "third")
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
