package plan

import (
	"fmt"
	"strings"
	"testing"

	"sluice/addon/bucket/backup"
	"sluice/protocol/ext/owntopic"
)

func TestLossSummary(t *testing.T) {
	c := &Cluster{}
	for _, topic := range []string{owntopic.Offsets, owntopic.Catalog} {
		for index := range int32(50) {
			c.Offline = append(c.Offline, Election{Topic: topic, Partition: index, Leader: 1, Risk: "lost"})
		}
	}
	c.Offline = append(c.Offline, Election{"my-orders", 0, 1, 3, "lost"}, Election{"my-orders", 1, 1, 0, "lost"})
	if lines := ForCluster(c).LossSummary(); len(lines) != 3 || strings.Contains(lines[1], "bucket") {
		t.Errorf("without a bucket: %q", lines)
	}

	c.Bucket.Repair = &backup.Report{
		State: &backup.Entry{}, Topics: []backup.TopicReport{{Name: "my-orders", Ends: []int64{0, 10}}}, LossDetails: []backup.Loss{backup.OtherLoss.Loss("something else")},
		Missing: []backup.Missing{{Kind: backup.MissingRecords, Topic: "my-orders", Partition: 1}},
	}
	const want = `topic my-orders: any later records and open transactions, in partition 0 from offset 3 on, partition 1 from offset 10 on
something else
topic __consumer_offsets (the members and committed offsets of all groups): the changes since the bucket's state, in 50 partitions
topic __remote_log_metadata (the list of remote segments, without which tiered records cannot be read): nothing that the bucket still has, in 50 partitions`
	p := ForCluster(c)
	if got := strings.Join(p.LossSummary(), "\n"); got != want || len(p.Losses()) != 103 {
		t.Errorf("%d losses:\n%s", len(p.Losses()), got)
	}
}

func TestLossSummary_JoinsTheBucketsLosses(t *testing.T) {
	r := &backup.Report{Missing: []backup.Missing{{Kind: backup.MissingGroups}}}
	for index := range 50 {
		r.Add(backup.LossIn("orders", int32(index), "offsets 0 to %d have expired", 9+index))
	}
	r.Add(backup.LossIn("orders", 7, "its copy is skipped").AsDamage())
	const want = "[topic orders: offsets 0 to 9 have expired, in partition 0, and 49 more of that kind; its copy is skipped, in partition 7]"
	if got := fmt.Sprint(ForCluster(&Cluster{Bucket: Bucket{Repair: r}}).LossSummary()); got != want {
		t.Error(got)
	}
}

func TestLossSummary_JoinsTransactionsAndGroups(t *testing.T) {
	r := &backup.Report{Missing: []backup.Missing{{Kind: backup.MissingGroups}}}
	c := &Cluster{Bucket: Bucket{Repair: r}}
	for index := range 50 {
		r.Add(backup.OfGroup.Loss("group g%d was ahead", index))
		c.Hanging = append(c.Hanging, Transaction{fmt.Sprint("orders-", index), 7, 5})
	}
	lines := ForCluster(c).LossSummary()
	if len(lines) != 5 || !strings.HasPrefix(lines[0], "topic orders: ") || lines[4] != "and 47 more" {
		t.Errorf("%d lines, from %q to %q", len(lines), lines[0], lines[len(lines)-1])
	}
}
