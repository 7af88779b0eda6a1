package tests

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The server reads most of a fetch's records only when it sends them. A failure there must reach
// the scrubber, or the consumer reconnects to the same leader for hours (KAFKA-16304).
func TestFetch_UnreadableRecordsAreRepaired(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
		const first, count, valueBytes = 30, 4, 100_000
		time.Sleep(100 * time.Millisecond) // for a new segment
		c.withClient(func(ctx context.Context, cl *kgo.Client) {
			at := time.Now()
			for range count {
				c.Must(cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Timestamp: at, Value: make([]byte, valueBytes)}).FirstErr())
			}
		}, kgo.ProducerBatchCompression(kgo.NoCompression()))
		c.writeSegment()
		awaitFirstPass() // the next one is hours away

		f, err := c.Disk(1).OpenFile("/data/t-0/00000000000000000030.log", os.O_RDWR, 0)
		c.Must(err)
		c.Must(errors.Join(f.Truncate((count-1)*valueBytes), f.Close()))

		c.withClient(func(ctx context.Context, cl *kgo.Client) {
			for read := 0; read < count; read += cl.PollFetches(ctx).NumRecords() {
				if ctx.Err() != nil {
					c.Fatalf("read %d of %d records", read, count)
				}
			}
		}, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(first)}}))
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if stats := c.Internals(1).Scrubber().Stats(); stats.Repairs == 0 || len(stats.Damaged) > 0 {
			c.Errorf("the first leader has not repaired its segment: %+v", stats)
		}
	})
}
