package tests

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/replication/metadata"
)

// flipInBatch changes one byte of the batch at offset, in place.
func (c *lossCluster) flipInBatch(id int32, offset, at int64) {
	r, err := c.Internals(id).Replicas().Get("t", 0)
	c.Must(err)
	in := r.Tiered().Log.Extent(offset).Segment // a read would count as a check of the batch
	batch, _, err := in.Find(offset)
	c.Must(err)
	f, err := c.Disk(id).OpenFile(in.LogPath(), os.O_RDWR, 0)
	c.Must(err)
	b := []byte{0}
	_, readErr := f.ReadAt(b, batch.Position+at)
	_, err = f.WriteAt([]byte{b[0] ^ 0x10}, batch.Position+at)
	c.Must(errors.Join(readErr, err, f.Close()))
}

// awaitFirstPass advances the fake time of the bubble past the scrubber's first pass.
func awaitFirstPass() {
	time.Sleep(20 * time.Second)
	synctest.Wait()
}

func (c *lossCluster) scrubbedPartition() metadata.Partition {
	topic, _ := c.Internals(1).Image().Topic("t")
	return topic.Partitions[0]
}

func (c *lossCluster) expectRepaired(ids ...int32) {
	c.Helper()
	for _, id := range ids {
		if stats := c.Internals(id).Scrubber().Stats(); stats.Repairs == 0 || len(stats.Damaged) > 0 {
			c.Errorf("node %d: %+v", id, stats)
		}
	}
	if p := c.scrubbedPartition(); len(p.ISR) != 3 || slices.Contains(p.Directories, metadata.DirectoryLost) {
		c.Errorf("not all replicas are back: %+v", p)
	}
	c.expectRecords(c.written)
}

const valueAt = 67 // in a batch of lossCluster

func TestScrubber_DamagedLeaderResignsAndRepairsItself(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
		c.flipInBatch(1, 13, valueAt)
		awaitFirstPass()
		c.expectLeader(2)
		c.expectRepaired(1)
	})
}

func TestScrubber_EveryReplicaDamagedInOneSegment(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
		for _, id := range c.IDs() { // each of the three offsets has one healthy copy
			c.flipInBatch(id, int64(12+id), valueAt)
			c.flipInBatch(id, int64(13+id%3), valueAt)
		}
		awaitFirstPass()
		c.expectRepaired(1, 2, 3)
	})
}

func TestScrubber_NoHealthyCopyLeavesThePartitionWritable(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
		for _, id := range c.IDs() {
			c.flipInBatch(id, 13, valueAt)
		}
		awaitFirstPass()
		epoch := c.scrubbedPartition().LeaderEpoch
		c.writeSegment()
		time.Sleep(time.Minute)
		if p := c.scrubbedPartition(); p.LeaderEpoch != epoch {
			c.Errorf("leadership keeps moving: %+v", p)
		}
		for _, id := range c.IDs() {
			if d := c.Internals(id).Scrubber().Stats().Damaged; len(d) != 1 || d[0].FirstOffset != 13 || d[0].LastOffset != 13 {
				c.Errorf("damaged: %+v", d)
			}
			const key = "sluice.scrub.report"
			if report := c.Internals(id).Reports().Describe([]string{key})[key]; report != `{"damaged":1,"firstDamaged":["t-0"],"diverged":0}` {
				c.Errorf("doctor gets %s", report)
			}
		}
	})
}

func TestScrubber_ReassignmentThatMeetsDamageCompletes(t *testing.T) {
	t.Parallel()
	fields := map[string]int64{"base offset": 6, "low base offset byte": 7, "length": 10, "leader epoch": 14, "magic": 16, "value": valueAt}
	for i, field := range slices.Sorted(maps.Keys(fields)) {
		at := fields[field]
		for _, offset := range brokertest.Sample[int64](i, 10, 13, 19) {
			t.Run(fmt.Sprint(field, " ", offset), func(t *testing.T) {
				runLossCluster(t, "1", []int32{1, 2}, func(c *lossCluster) {
					awaitFirstPass() // the next one is hours away
					c.flipInBatch(1, offset, at)
					c.withClient(func(ctx context.Context, cl *kgo.Client) {
						_, err := kadm.NewClient(cl).AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"t": {0: {1, 2, 3}}})
						c.Must(err)
					})
					time.Sleep(10 * time.Second)
					c.expectRepaired(1)
				})
			})
		}
	}
}
