package tests

// The cases of package afterloss that concern transactions.

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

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
