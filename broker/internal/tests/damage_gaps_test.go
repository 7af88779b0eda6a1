package tests

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/storage/checkpoint"
)

// This file tests losses that follow an accepted gap. Segments begin at multiples of 10.

// deleteSegment removes the indexes too, so that only the gap shows the loss.
func (c *lossCluster) deleteSegment(id int32, base int) {
	for _, suffix := range []string{"log", "index", "timeindex"} {
		c.Must(c.Disk(id).RemoveAll(fmt.Sprintf("/data/t-0/%020d.%s", base, suffix)))
	}
}

// expectSegments checks that node 1 leads, and serves exactly the segments with these base offsets.
func (c *lossCluster) expectSegments(bases ...int64) {
	c.Helper()
	var got, want []int64
	for _, base := range bases {
		for i := range int64(10) {
			want = append(want, base+i)
		}
	}
	c.electPreferred()
	c.expectLeader(1)
	c.withClient(func(ctx context.Context, cl *kgo.Client) {
		for ctx.Err() == nil && !slices.Contains(got, want[len(want)-1]) {
			cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, r.Offset) })
		}
	}, kgo.ConsumeTopics("t"))
	if !slices.Equal(got, want) {
		c.Errorf("read offsets %v, want the segments %v", got, bases)
	}
}

func TestAcceptedGap_LaterLossIsFetchedAgain(t *testing.T) {
	t.Parallel()
	for name, second := range map[string]int{"first": 0, "before": 10, "next": 30, "after": 40} {
		t.Run(name, func(t *testing.T) {
			runLossCluster(t, "1", []int32{1, 2, 3}, func(c *lossCluster) {
				for range 3 {
					c.writeSegment()
				}
				c.shutDown(3, 2, 1)
				for _, id := range c.IDs() {
					c.deleteSegment(id, 20)
				}
				c.startApart(1, 2, 3)
				c.expectSegments(0, 10, 30, 40, 50)
				c.shutDown(3, 2, 1)
				c.deleteSegment(1, second)
				c.startApart(1, 2, 3)
				c.expectError(fmt.Sprintf("%020d.log is missing", second))
				c.expectSegments(0, 10, 30, 40, 50)
			})
		})
	}
}

func TestAcceptedGap_OnlyReplica(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "1", []int32{1}, func(c *lossCluster) {
		for range 3 {
			c.writeSegment()
		}
		restartWithout := func(bases ...int) {
			c.shutDown(1)
			for _, base := range bases {
				c.deleteSegment(1, base)
			}
			c.startApart(1)
		}
		restartWithout(10, 40)
		c.electUnclean()
		restartWithout()
		c.expectSegments(0, 20, 30, 50)
		restartWithout(20)
		c.expectLeader(-1)
		c.expectError("offsets 20 to 29 are gone")
		c.electUnclean()
		restartWithout()
		c.expectSegments(0, 30, 50)
	})
}

// Node 1 accepts a gap, and later fetches those records from node 2. The acceptance ends with that.
func TestAcceptedGap_EndsWhenItIsFilled(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "1", []int32{1, 2}, func(c *lossCluster) {
		c.writeSegment()
		c.shutDown(2, 1)
		c.deleteSegment(1, 10)
		c.startApart(1)
		c.electUnclean()
		c.startApart(2)
		c.shutDown(1)
		c.deleteSegment(1, 0)
		c.startApart(1)
		c.expectSegments(0, 10, 20, 30)
		if _, err := c.Disk(1).Stat(recoveryFile); err == nil {
			t.Error("the restored replica still has", recoveryFile)
		}
	})
}

const recoveryFile = "/data/t-0/sluice-recovery"

// acceptedByOffset is what format version 2 wrote after accepting a gap in a log that ended at 40.
const acceptedByOffset = `{"accepted_to":40}` + "\n"

func TestAcceptedGap_OffsetOfVersion2(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		replicas []int32
		lacking  []int32 // the nodes without the second segment
		want     []int64
	}{
		"only replica":      {[]int32{1}, []int32{1}, []int64{0, 20, 30}},
		"all lack it":       {[]int32{1, 2, 3}, []int32{1, 2, 3}, []int64{0, 20, 30}},
		"the peers have it": {[]int32{1, 2, 3}, []int32{1}, []int64{0, 10, 20, 30}},
		"the gap is gone":   {[]int32{1}, nil, []int64{0, 10, 20, 30}},
	} {
		t.Run(name, func(t *testing.T) {
			runLossCluster(t, "1", test.replicas, func(c *lossCluster) {
				c.writeSegment()
				c.shutDown(3, 2, 1)
				for _, id := range test.lacking {
					c.deleteSegment(id, 10)
				}
				c.Must(checkpoint.WriteFile(c.Disk(1), recoveryFile, []byte(acceptedByOffset)))
				c.startApart(1, 2, 3)
				c.expectSegments(test.want...)

				c.shutDown(1)
				c.deleteSegment(1, 20)
				c.startApart(1)
				if len(test.replicas) > 1 {
					c.expectSegments(test.want...)
					return
				}
				c.expectLeader(-1)
				c.expectError("offsets 20 to 29 are gone")
			})
		})
	}
}

// lagCheckpoints makes it look as if node 1 was killed before it had checkpointed the segment at 20.
func (c *lossCluster) lagCheckpoints() {
	c.Must(c.Disk(1).RemoveAll("/data/" + checkpoint.CleanShutdownFile))
	for _, name := range []string{checkpoint.RecoveryPointFile, checkpoint.HighWatermarkFile} {
		c.Must(checkpoint.WriteFile(c.Disk(1), "/data/"+name, []byte("0\n1\nt 0 20\n")))
	}
}

// crashWithDamage damages a batch of node 1 that has left the journal, whose replay would repair it.
func (c *lossCluster) crashWithDamage(offset int64) {
	awaitFirstPass()
	c.flipInBatch(1, offset, valueAt)
	c.Halt(1, 2, 3)
	c.lagCheckpoints()
	c.startApart(1, 2, 3)
}

func TestDamageAfterAKill_CostsOnlyTheDamagedBatch(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "1", []int32{1}, func(c *lossCluster) {
		c.crashWithDamage(23)
		c.expectLeader(-1)
		c.expectError("offsets 23 to 23 are gone")
		c.electUnclean()
		c.writeSegment()
		c.Halt(1)
		c.lagCheckpoints()
		c.startApart(1)
		c.expectLeader(1)
		var got []int64
		c.withClient(func(ctx context.Context, cl *kgo.Client) {
			for ctx.Err() == nil && !slices.Contains(got, 39) {
				cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, r.Offset) })
			}
		}, kgo.ConsumeTopics("t"))
		c.Equal(fmt.Sprint(len(got), slices.Contains(got, 23)), "39 false")
	})
}

func TestDamageAfterAKill_IsFetchedAgain(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
		c.crashWithDamage(23)
		c.expectError("the records after it stay")
		c.writeSegment()
		c.electPreferred()
		c.expectRecords(40)
	})
}

func TestDamageAfterAKill_ToAMarkerIsReported(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "1", []int32{1}, func(c *lossCluster) {
		c.withClient(func(ctx context.Context, cl *kgo.Client) {
			for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
				c.Must(cl.BeginTransaction())
				c.Must(cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
				c.Must(cl.EndTransaction(ctx, commit))
			}
		}, kgo.TransactionalID("billing"))
		c.Equal(c.Internals(1).Replicas().TooDamagedToOpen(), "[]")
		c.crashWithDamage(31)
		c.expectError("run `sluice repair`")
		c.Equal(c.Internals(1).Replicas().TooDamagedToOpen(), "[t-0]")
	})
}
