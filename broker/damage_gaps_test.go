package broker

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
func (c *lossCluster) deleteSegment(node, base int) {
	for _, suffix := range []string{"log", "index", "timeindex"} {
		c.must(c.disks[node].RemoveAll(fmt.Sprintf("/data/t-0/%020d.%s", base, suffix)))
	}
}

// expectSegments checks that node 1 leads, and serves exactly the segments with these base offsets.
func (c *lossCluster) expectSegments(bases ...int64) {
	c.t.Helper()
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
		c.t.Errorf("read offsets %v, want the segments %v", got, bases)
	}
}

func TestAcceptedGap_LaterLossIsFetchedAgain(t *testing.T) {
	for name, second := range map[string]int{"first": 0, "before": 10, "next": 30, "after": 40} {
		t.Run(name, func(t *testing.T) {
			runLossCluster(t, "1", []int32{1, 2, 3}, func(c *lossCluster) {
				for range 3 {
					c.writeSegment()
				}
				c.shutDown(2, 1, 0)
				for i := range c.nodes {
					c.deleteSegment(i, 20)
				}
				c.startApart(0, 1, 2)
				c.expectSegments(0, 10, 30, 40, 50)
				c.shutDown(2, 1, 0)
				c.deleteSegment(0, second)
				c.startApart(0, 1, 2)
				c.expectError(fmt.Sprintf("%020d.log is missing", second))
				c.expectSegments(0, 10, 30, 40, 50)
			})
		})
	}
}

func TestAcceptedGap_OnlyReplica(t *testing.T) {
	runLossCluster(t, "1", []int32{1}, func(c *lossCluster) {
		for range 3 {
			c.writeSegment()
		}
		restartWithout := func(bases ...int) {
			c.shutDown(0)
			for _, base := range bases {
				c.deleteSegment(0, base)
			}
			c.startApart(0)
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
	runLossCluster(t, "1", []int32{1, 2}, func(c *lossCluster) {
		c.writeSegment()
		c.shutDown(1, 0)
		c.deleteSegment(0, 10)
		c.startApart(0)
		c.electUnclean()
		c.startApart(1)
		c.shutDown(0)
		c.deleteSegment(0, 0)
		c.startApart(0)
		c.expectSegments(0, 10, 20, 30)
		if _, err := c.disks[0].Stat(recoveryFile); err == nil {
			t.Error("the restored replica still has", recoveryFile)
		}
	})
}

const recoveryFile = "/data/t-0/sluice-recovery"

// acceptedByOffset is what format version 2 wrote after accepting a gap in a log that ended at 40.
const acceptedByOffset = `{"accepted_to":40}` + "\n"

func TestAcceptedGap_OffsetOfVersion2(t *testing.T) {
	for name, test := range map[string]struct {
		replicas []int32
		lacking  []int // the nodes without the second segment
		want     []int64
	}{
		"only replica":      {[]int32{1}, []int{0}, []int64{0, 20, 30}},
		"all lack it":       {[]int32{1, 2, 3}, []int{0, 1, 2}, []int64{0, 20, 30}},
		"the peers have it": {[]int32{1, 2, 3}, []int{0}, []int64{0, 10, 20, 30}},
		"the gap is gone":   {[]int32{1}, nil, []int64{0, 10, 20, 30}},
	} {
		t.Run(name, func(t *testing.T) {
			runLossCluster(t, "1", test.replicas, func(c *lossCluster) {
				c.writeSegment()
				c.shutDown(2, 1, 0)
				for _, i := range test.lacking {
					c.deleteSegment(i, 10)
				}
				c.must(checkpoint.WriteFile(c.disks[0], recoveryFile, []byte(acceptedByOffset)))
				c.startApart(0, 1, 2)
				c.expectSegments(test.want...)

				c.shutDown(0)
				c.deleteSegment(0, 20)
				c.startApart(0)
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
