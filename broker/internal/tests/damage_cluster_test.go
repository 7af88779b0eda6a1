package tests

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/storage/vfs"
)

// This file holds the cluster and the data of the damage matrix.

const (
	damageRounds = 8
	// deletedBelow is the log start offset of the topic "events", inside its first segment.
	deletedBelow = 2
)

// damageTopics have one partition each. "table" is compacted, and "last" is created last.
var damageTopics = []string{"events", "table", "last"}

// damageCluster writes and reads the data of the damage matrix.
type damageCluster struct{ *brokertest.Separate }

func newDamageCluster(t *testing.T, disks []*vfs.Mem) damageCluster {
	return damageCluster{brokertest.NewReplicated(t, disks)}
}

// controller returns the index of the active controller.
func (c damageCluster) controller() int {
	return slices.IndexFunc(c.IDs(), func(id int32) bool { return c.Internals(id).Controller().Active() })
}

// damageFixture is a stopped cluster.
type damageFixture struct {
	disks       []*vfs.Mem
	older       [][]*vfs.Mem // the disks at earlier times
	stoppedAt   time.Time
	controller  int      // index of the active controller; the last node leads the partitions
	facts       []string // what clients saw before the stop
	lostSegment string   // the log file that an earlier fault took, or ""
	holder      int      // with lostSegment: the node that has accepted that gap or fetched it again
}

// buildDamageFixtures runs the workload once, and returns its state after each kind of stop:
// clean, unclean (killed while idle) and abrupt (killed before the next checkpoint).
func buildDamageFixtures(t *testing.T, nodes int) map[string]*damageFixture {
	fixtures := map[string]*damageFixture{}
	synctest.Test(t, func(t *testing.T) {
		f := damageFixture{disks: brokertest.NewDisks(nodes)}
		c := newDamageCluster(t, f.disks)
		c.StartNodes()
		c.CreateTopic("events", 1, "cleanup.policy=delete")
		c.CreateTopic("table", 1, "cleanup.policy=compact")
		var acknowledged []string
		for round := range damageRounds {
			time.Sleep(10 * time.Second)
			if round == 1 || round == 3 { // new leader epochs, and older copies of what a stop writes
				c.StopNodes()
				f.older = append(f.older, brokertest.CloneDisks(c.Disks))
				c.StartNodes()
			}
			if round == 4 && nodes > 1 {
				c.Must(c.Lead(int32(nodes)))
			}
			acknowledged = append(acknowledged, c.writeRound(round)...)
			f.older = append(f.older, brokertest.CloneDisks(c.Disks))
		}
		c.CreateTopic("last", 1, "cleanup.policy=delete")
		acknowledged = append(acknowledged, c.WriteKeys(c.Client(), "last", "only")...)
		c.WriteKeys(c.transaction("open"), "events", "uncommitted")
		f.controller = c.controller()
		abrupt := f
		abrupt.disks, abrupt.stoppedAt = brokertest.CloneDisks(c.Disks), time.Now()
		time.Sleep(6 * time.Second) // until the high watermarks are checkpointed
		f.facts = c.facts()
		for _, fact := range append(acknowledged[deletedBelow:], fmt.Sprintf("committed offset %d <nil>", damageRounds-1)) {
			if !slices.Contains(f.facts, fact) {
				t.Fatalf("%q is not among %q", fact, f.facts)
			}
		}
		if all := fmt.Sprint(f.facts); strings.Contains(all, "aborted") || strings.Contains(all, "uncommitted") {
			t.Fatal("read_committed returned", all)
		}
		killed := f
		killed.disks, killed.stoppedAt = brokertest.CloneDisks(c.Disks), time.Now()
		c.StopNodes()
		f.stoppedAt = time.Now()
		abrupt.facts = f.facts
		fixtures["clean"], fixtures["unclean"], fixtures["abrupt"] = &f, &killed, &abrupt
	})
	fixtures["accepted"] = fixtures["clean"].afterLoss(t, 0)
	if nodes > 1 {
		fixtures["restored"] = fixtures["clean"].afterLoss(t, nodes-1)
	}
	return fixtures
}

const eventsLedger = brokertest.DataDir + "/events-0/sluice-recovery"

// afterLoss returns the cluster after the nodes from index first on have lost a segment of "events",
// have got over it, and were stopped again. If all lose it, one of them accepts the gap.
func (f *damageFixture) afterLoss(t *testing.T, first int) *damageFixture {
	next, last := *f, len(f.disks)-1
	next.disks = brokertest.CloneDisks(f.disks)
	segments := filesByType(brokertest.ReadDisk(t, f.disks[last], brokertest.DataDir))["events-0:earlier.log"]
	next.lostSegment = segments[len(segments)/2]
	next.holder = last
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(f.stoppedAt) + time.Second)
		c := newDamageCluster(t, next.disks)
		for _, disk := range c.Disks[first:] {
			c.Must(disk.Remove(next.lostSegment))
		}
		c.StartNodes()
		time.Sleep(10 * time.Second)
		if last == 0 {
			_, err := kadm.NewClient(c.Client()).ElectLeaders(t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"events": {0: {}}})
			c.Must(err)
		}
		time.Sleep(30 * time.Second)
		if last > 0 {
			c.Must(c.Lead(int32(last + 1)))
		}
		next.facts = c.facts()
		missing, _ := f.compare(next.facts)
		if (missing != nil) != (first == 0) || !slices.ContainsFunc(next.facts, func(fact string) bool { return strings.HasPrefix(fact, "record events") }) {
			t.Fatalf("without %s from node %d on, clients miss %q\n%s", next.lostSegment, first+1, missing, c.Warnings())
		}
		next.controller = c.controller()
		c.StopNodes()
		next.stoppedAt = time.Now()
	})
	for i, disk := range next.disks {
		if _, err := disk.Stat(eventsLedger); err == nil {
			next.holder = i
		}
	}
	return &next
}

func (c damageCluster) transaction(id string) *kgo.Client {
	client := c.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
	c.Must(client.BeginTransaction())
	return client
}

// writeRound writes idempotent records, a committed and an aborted transaction, and a group offset.
func (c damageCluster) writeRound(round int) (facts []string) {
	ctx, plain, committed, aborted := c.Context(), c.Client(), c.transaction("one"), c.transaction("two")
	for _, topic := range damageTopics[:2] {
		facts = append(facts, c.WriteKeys(plain, topic, fmt.Sprint("a", round), fmt.Sprint("b", round))...)
		c.WriteKeys(aborted, topic, "aborted")
		facts = append(facts, c.WriteKeys(committed, topic, fmt.Sprint("c", round))...)
	}
	c.Must(aborted.EndTransaction(ctx, kgo.TryAbort))
	c.Must(committed.EndTransaction(ctx, kgo.TryCommit))
	var offsets kadm.Offsets
	offsets.AddOffset("events", 0, int64(round), -1)
	c.Must(kadm.NewClient(plain).CommitAllOffsets(ctx, "group", offsets))
	if round == deletedBelow {
		deleted, err := kadm.NewClient(plain).DeleteRecords(ctx, offsets)
		c.Must(errors.Join(err, deleted.Error()))
	}
	return facts
}

// facts returns what clients see: committed records, offsets, and the state of groups and
// transactions. Errors are part of the result.
func (c damageCluster) facts() (facts []string) {
	ctx, cancel := context.WithTimeout(c.Context(), 30*time.Second)
	defer cancel()
	say := func(values ...any) { facts = append(facts, strings.TrimSpace(fmt.Sprintln(values...))) }
	client := c.Client()
	var times []int64
	for _, topic := range damageTopics {
		for _, r := range brokertest.FetchCommitted(ctx, client, topic) {
			say(brokertest.RecordFact(r))
			if r.Topic == "events" && r.Offset >= deletedBelow {
				times = append(times, r.Timestamp.UnixMilli())
			}
		}
	}
	admin := kadm.NewClient(client)
	offsets, err := admin.FetchOffsets(ctx, "group")
	say("committed offset", offsets["events"][0].At, err)
	transactions, err := admin.DescribeTransactions(ctx, "one", "two", "open")
	for _, x := range transactions.Sorted() {
		say("transaction", x.TxnID, x.State, x.ProducerID, x.ProducerEpoch, x.Err, err)
	}
	list := func(what string, listed kadm.ListedOffsets, err error) {
		listed.Each(func(o kadm.ListedOffset) { say(what, o.Topic, o.Offset, o.Err, err) })
	}
	listed, err := admin.ListEndOffsets(ctx, damageTopics...)
	list("end offset", listed, err)
	listed, err = admin.ListCommittedOffsets(ctx, damageTopics...)
	list("last stable offset", listed, err)
	for _, ms := range times {
		listed, err = admin.ListOffsetsAfterMilli(ctx, ms, "events")
		list(fmt.Sprint("offset for time ", ms, " in epoch ", listed["events"][0].LeaderEpoch), listed, err)
	}
	return facts
}
