package plan

// This file sums up the losses of a plan for a reader. Consent still applies to each Loss.

import (
	"fmt"
	"strings"

	"sluice/internal/base/units"
	"sluice/internal/contract/owntopic"
)

// shownPartitions is the number of a topic's partitions that its line lists.
const shownPartitions = 3

// A partitionLoss is a Loss of the last records of one partition.
type partitionLoss struct {
	topic string
	what  string // the same for the partitions that share a line
	where string // such as "partition 0 from offset 5 on"
}

// inPartition notes a loss for LossSummary, and returns it. Its subject must be the partition's name.
// from is the first offset that is lost, or Unknown.
func (p *Plan) inPartition(loss Loss, what string, from int64) Loss {
	topic, index := splitPartition(loss.Of)
	where := "partition " + index
	if from != Unknown {
		where += fmt.Sprintf(" from offset %d on", from)
	}
	p.partitions[loss] = partitionLoss{topic, what, where}
	return loss
}

func splitPartition(name string) (topic, index string) {
	dash := strings.LastIndexByte(name, '-')
	return name[:max(dash, 0)], name[dash+1:]
}

// LossSummary says what is lost after the whole plan. The partitions of a topic that have the same loss
// share a line, and the internal topics come last.
func (p *Plan) LossSummary() (lines []string) {
	var order []partitionLoss // without where; any other loss has only what
	places := map[partitionLoss][]string{}
	for _, loss := range p.Losses() {
		part, isPartition := p.partitions[loss]
		line := partitionLoss{topic: part.topic, what: part.what}
		if !isPartition {
			line.what = loss.Text
		}
		if places[line] == nil {
			order = append(order, line)
		}
		places[line] = append(places[line], part.where)
	}
	var internal []string
	for _, line := range order {
		switch holds := owntopic.Find(line.topic).Holds; {
		case line.topic == "":
			lines = append(lines, line.what)
		case holds != "":
			internal = append(internal, fmt.Sprintf("topic %s (%s): %s, in %s", line.topic, holds, line.what, units.Count(len(places[line]), "partition")))
		default:
			lines = append(lines, fmt.Sprintf("topic %s: %s, in %s", line.topic, line.what, units.Some(places[line], shownPartitions)))
		}
	}
	return append(lines, internal...)
}

// afterRepair says what a partition without an in-sync replica has lost once the bucket has been used.
func (b *Bucket) afterRepair(topic string) string {
	if b.Repair != nil && b.Repair.State != nil {
		switch topic {
		case owntopic.Catalog:
			return "nothing that the bucket still has"
		case owntopic.Offsets, owntopic.ShareState, owntopic.Schemas:
			return "the changes since the bucket's state"
		}
	}
	return "any later records and open transactions"
}
