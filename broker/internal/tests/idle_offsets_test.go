package tests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/broker/brokertest"
)

func commitEverywhere(c *brokertest.Cluster, group, topic string, partitions int32, at int64, metadata string) {
	offsets := kadm.Offsets{}
	for p := range partitions {
		offsets.Add(kadm.Offset{Topic: topic, Partition: p, At: at, LeaderEpoch: -1, Metadata: metadata})
	}
	c.Must(c.Admin.CommitAllOffsets(c.Context(), group, offsets))
}

func groupsAfter(c *brokertest.Cluster, d time.Duration) []string {
	c.Must(c.Controls.AdvanceClock(c.Context(), d))
	groups, err := c.Admin.ListGroups(c.Context())
	c.Must(err)
	return groups.Groups()
}

func TestIdleOffsets_StayUntilTheirRecordsAreGone(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{
		"offsets.topic.num.partitions=3":  "[caught-up monthly]",
		"offsets.retention.minutes=10080": "[]",
	} {
		brokertest.Run(t, 3, func(c *brokertest.Cluster) {
			c.CreateTopic("ledger", 3, "retention.ms=-1")
			c.CreateAssigned("clicks", [][]int32{{1}, {2}, {3}}, "retention.ms=3600000")
			for p := range int32(3) {
				c.SendTo("ledger", p, "a", "b")
				c.SendTo("clicks", p, "a", "b")
			}
			commitEverywhere(c, "monthly", "ledger", 3, 1, "")
			commitEverywhere(c, "abandoned", "clicks", 3, 1, "")
			commitEverywhere(c, "caught-up", "clicks", 3, 2, "")
			c.Equal(groupsAfter(c, 6*day), "[abandoned caught-up monthly]")
			c.Equal(groupsAfter(c, 2*day), want)
		}, setting)
	}
}

func TestIdleOffsets_TheOldestGoBeyondTheirMemory(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 100, "retention.ms=-1")
		for i := range 3 { // two of them fit into 64 MiB
			for p := range 9 {
				commitEverywhere(c, fmt.Sprint("g", i, "-", p), "t", 100, 0, strings.Repeat("x", 30_000))
			}
			c.Must(c.Controls.AdvanceClock(c.Context(), time.Hour))
		}
		left := groupsAfter(c, 8*24*time.Hour)
		c.Equal(left[len(left)-18:][0], "g1-0")
		c.Equal(len(left), "22")
		c.Contains(c.Warnings(), "expired the offsets of an idle group")
	}, "offset.metadata.max.bytes=30000")
}
