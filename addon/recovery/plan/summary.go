package plan

// This file sums up the losses of a plan for a reader. Consent still applies to each Loss.

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"sluice/addon/bucket/backup"
	"sluice/internal/units"
	"sluice/protocol/ext/owntopic"
)

// shownPartitions is the number of a topic's partitions that its line lists.
const shownPartitions = 3

// shownGroups is the number of groups that get a line. Their losses follow from those of their topics.
const shownGroups = 3

// A partitionLoss is a Loss in one partition.
type partitionLoss struct {
	topic string
	what  string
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

// LossSummary says what is lost after the whole plan. The losses of a topic's partitions share a line,
// and the internal topics come last.
func (p *Plan) LossSummary() []string {
	var others, groups []string
	byTopic := map[string][]partitionLoss{}
	for _, loss := range p.Losses() {
		part, noted := p.partitions[loss]
		switch source := p.reported[loss.Text]; {
		case source.Kind == backup.InPartition:
			where := fmt.Sprint("partition ", source.Partition)
			byTopic[source.Topic] = append(byTopic[source.Topic], partitionLoss{source.Topic, source.Text, where})
		case noted:
			byTopic[part.topic] = append(byTopic[part.topic], part)
		case source.Kind == backup.OfGroup:
			groups = append(groups, loss.Text)
		default:
			others = append(others, loss.Text)
		}
	}
	var lines, internal []string
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		if holds := owntopic.Find(topic).Holds; holds != "" {
			internal = append(internal, fmt.Sprintf("topic %s (%s): %s", topic, holds, sumUp(byTopic[topic])))
		} else {
			lines = append(lines, fmt.Sprintf("topic %s: %s", topic, sumUp(byTopic[topic])))
		}
	}
	return slices.Concat(lines, others, units.FirstOf(groups, shownGroups), internal)
}

// sumUp joins the losses of one topic. Of those that differ only in their numbers, it shows the first.
func sumUp(losses []partitionLoss) string {
	var firsts []partitionLoss
	figures := regexp.MustCompile(`\S*\d\S*`)
	counts, places := map[string]int{}, map[string][]string{} // by what, without and with its figures
	for _, loss := range losses {
		kind := figures.ReplaceAllString(loss.what, "")
		if counts[kind] == 0 {
			firsts = append(firsts, loss)
		}
		counts[kind]++
		places[loss.what] = append(places[loss.what], loss.where)
	}
	var parts []string
	for _, first := range firsts {
		where := units.Some(places[first.what], shownPartitions)
		if owntopic.Is(first.topic) {
			where = units.Count(len(places[first.what]), "partition")
		}
		if similar := counts[figures.ReplaceAllString(first.what, "")] - len(places[first.what]); similar > 0 {
			where += fmt.Sprintf(", and %d more of that kind", similar)
		}
		parts = append(parts, first.what+", in "+where)
	}
	return strings.Join(parts, "; ")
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
