package health

import (
	"cmp"
	"fmt"
	"slices"

	"sluice/protocol/ext/report"
)

func checkDamaged(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		if r := report.OfScrubber.In(b.Configs); r.Damaged > 0 {
			f.add(Error, "damaged-records", fmt.Sprintf("on broker %d, %s damaged records that are not repaired yet: %s",
				b.ID, counted(r.Damaged, "has", "have"), some(r.FirstDamaged)),
				"start the other replicas, from which the broker repairs them; if none has a healthy copy, see "+
					"docs/operate/recovery.md#a-damaged-segment-without-a-healthy-copy")
		}
	}
}

// checkDiverged reports each replica that has something that another replica has not, once.
func checkDiverged(c Cluster, f *findings) {
	var all []report.Divergence
	unlisted := 0
	for _, b := range c.Brokers {
		r := report.OfScrubber.In(b.Configs)
		all = append(all, r.FirstDiverged...)
		unlisted += r.Diverged - len(r.FirstDiverged)
	}
	byReplica := func(a, b report.Divergence) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Broker, b.Broker))
	}
	slices.SortStableFunc(all, byReplica)
	for _, d := range slices.CompactFunc(all, func(a, b report.Divergence) bool { return byReplica(a, b) == 0 }) {
		f.add(Error, "replicas-diverged", describeDivergence(d), repairDivergence(d))
	}
	if unlisted > 0 {
		f.add(Error, "replicas-diverged", fmt.Sprintf("the brokers have found %d more differences between replicas", unlisted),
			"repair the partitions above and run this check again; the brokers' logs name all of them")
	}
}

func describeDivergence(d report.Divergence) string {
	what := "still has a value at offset %d that broker %d has removed, so consumers can get a deleted key or an aborted record"
	if d.OpenTransaction {
		what = "has missed the end of the transaction at offset %d, which broker %d has seen, so read_committed consumers stop there when it leads"
	}
	return fmt.Sprintf("the replicas of %s-%d have different contents: broker %d "+what, d.Topic, d.Partition, d.Broker, d.Offset, d.Other)
}

func repairDivergence(d report.Divergence) string {
	repair := fmt.Sprintf("copy that replica again: with `sluice cluster reassign start --plan FILE`, take broker %d out of the partition's replicas, "+
		"and then add it back (docs/operate/recovery.md#replicas-with-different-contents)", d.Broker)
	if d.OpenTransaction {
		return repair
	}
	return repair + fmt.Sprintf("; if instead broker %d has lost records, as after an unclean election, copy its replica again", d.Other)
}
