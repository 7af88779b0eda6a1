package health

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
)

// scrubReport is the config in which a broker gives its ScrubReport, as JSON.
const scrubReport = "sluice.scrub.report"

// ScrubReport is what a broker's scrubber has found and not repaired. Its fields may be added to but not changed.
type ScrubReport struct {
	Damaged       int          `json:"damaged"` // partitions
	FirstDamaged  []string     `json:"firstDamaged,omitempty"`
	Diverged      int          `json:"diverged"` // partitions
	FirstDiverged []Divergence `json:"firstDiverged,omitempty"`
}

// scrubReport is empty if the broker is not Sluice, runs an older release, or could not be read.
func (b Broker) scrubReport() (r ScrubReport) {
	_ = json.Unmarshal([]byte(b.Configs[scrubReport]), &r)
	return r
}

func checkDamaged(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		if r := b.scrubReport(); r.Damaged > 0 {
			f.add(Error, "damaged-records", fmt.Sprintf("on broker %d, %s damaged records that are not repaired yet: %s",
				b.ID, counted(r.Damaged, "has", "have"), some(r.FirstDamaged)),
				"start the other replicas, from which the broker repairs them; if none has a healthy copy, see "+
					"docs/operate/recovery.md#a-damaged-segment-without-a-healthy-copy")
		}
	}
}

// Divergence is a difference between two replicas: Broker has a value or an open transaction at Offset,
// and Other has not.
type Divergence struct {
	Topic           string `json:"topic"`
	Partition       int32  `json:"partition"`
	Broker          int32  `json:"broker"`
	Other           int32  `json:"other"`
	Offset          int64  `json:"offset"`
	OpenTransaction bool   `json:"openTransaction,omitempty"`
}

// checkDiverged reports each replica that has something that another replica has not, once.
func checkDiverged(c Cluster, f *findings) {
	var all []Divergence
	unlisted := 0
	for _, b := range c.Brokers {
		r := b.scrubReport()
		all = append(all, r.FirstDiverged...)
		unlisted += r.Diverged - len(r.FirstDiverged)
	}
	byReplica := func(a, b Divergence) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Broker, b.Broker))
	}
	slices.SortStableFunc(all, byReplica)
	for _, d := range slices.CompactFunc(all, func(a, b Divergence) bool { return byReplica(a, b) == 0 }) {
		f.add(Error, "replicas-diverged", d.problem(), d.repair())
	}
	if unlisted > 0 {
		f.add(Error, "replicas-diverged", fmt.Sprintf("the brokers have found %d more differences between replicas", unlisted),
			"repair the partitions above and run this check again; the brokers' logs name all of them")
	}
}

func (d Divergence) problem() string {
	what := "still has a value at offset %d that broker %d has removed, so consumers can get a deleted key or an aborted record"
	if d.OpenTransaction {
		what = "has missed the end of the transaction at offset %d, which broker %d has seen, so read_committed consumers stop there when it leads"
	}
	return fmt.Sprintf("the replicas of %s-%d have different contents: broker %d "+what, d.Topic, d.Partition, d.Broker, d.Offset, d.Other)
}

func (d Divergence) repair() string {
	repair := fmt.Sprintf("copy that replica again: with `sluice cluster reassign start --plan FILE`, take broker %d out of the partition's replicas, "+
		"and then add it back (docs/operate/recovery.md#replicas-with-different-contents)", d.Broker)
	if d.OpenTransaction {
		return repair
	}
	return repair + fmt.Sprintf("; if instead broker %d has lost records, as after an unclean election, copy its replica again", d.Other)
}
