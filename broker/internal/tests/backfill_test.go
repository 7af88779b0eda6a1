package tests

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
)

const day = 24 * time.Hour

func writeAged(c *brokertest.Cluster, topic, key string, age time.Duration) {
	r := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte("v"), Timestamp: time.Now().Add(-age)}
	c.Must(c.Client().ProduceSync(c.Context(), r).FirstErr())
}

func logStart(c *brokertest.Cluster, topic string) int64 {
	return c.SumOf(c.Admin.ListStartOffsets(c.Context(), topic))
}

func TestBackfill_StaysForAWeekUnlessARetentionIsSet(t *testing.T) {
	t.Parallel()
	for setting, start := range map[string]string{"num.partitions=1": "0", "log.retention.hours=168": "1"} {
		brokertest.Run(t, 1, func(c *brokertest.Cluster) {
			c.CreateTopic("inherits", 1)
			c.CreateTopic("own", 1, "retention.ms=604800000")
			writeAged(c, "inherits", "k", 8*day)
			writeAged(c, "own", "k", 8*day)
			c.Pass(6 * time.Minute)
			c.Equal(logStart(c, "own"), "1")
			c.Must(c.Controls.AdvanceClock(c.Context(), 6*day))
			c.Equal(logStart(c, "inherits"), start)
			c.Must(c.Controls.AdvanceClock(c.Context(), day))
			c.Equal(logStart(c, "inherits"), "1")
		}, setting)
	}
}

func TestBackfill_CompactionDoesNotStartTheWeekAgain(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1, "cleanup.policy=compact,delete", "segment.ms=1000", "min.cleanable.dirty.ratio=0", "min.compaction.lag.ms=0")
		for i, key := range []string{"a", "a", "b"} {
			writeAged(c, "t", key, 30*day-time.Duration(i)*time.Millisecond)
		}
		c.Pass(time.Hour)
		writeAged(c, "t", "c", 0)
		c.Pass(time.Minute)
		c.Equal(fmt.Sprint(len(c.CommittedRecords("t")), logStart(c, "t")), "3 0")
		c.Must(c.Controls.AdvanceClock(c.Context(), 7*day-30*time.Minute))
		c.Equal(logStart(c, "t"), "3")
	})
}
