package groups

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/offsets"
)

// Topics returns the sorted topics that the group has offsets in, is assigned or subscribes to.
func (g *Group) Topics() []string {
	var topics []string
	for _, p := range g.Partitions {
		topics = append(topics, p.Topic)
	}
	for _, m := range g.Members {
		topics = append(topics, m.Subscription...)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// ReadLag looks up the logs of the groups' topics, and calls SetLag for each group.
func ReadLag(ctx context.Context, cl *kgo.Client, all ...*Group) {
	var topics []string
	for _, g := range all {
		topics = append(topics, g.Topics()...)
	}
	slices.Sort(topics)
	logs := offsets.Read(ctx, cl, slices.Compact(topics))
	for _, g := range all {
		g.SetLag(logs)
	}
}

// SetLag computes the lag from the logs of the group's topics. It stays Unknown where logs has no
// entry.
//
// A partition's lag is the number of offsets that the group has yet to read: those from the
// committed offset to the high watermark, without any below the log start offset. Every partition
// of the group's topics counts, and one without a commit counts in full.
//
// A share group finishes records out of order, so only its coordinator can count what is left. It
// has no lag in a partition until its first fetch there determines the start offset.
func (g *Group) SetLag(logs map[string]offsets.Topic) {
	if g.Type != Share {
		all := kadm.TopicsSet{}
		for _, topic := range g.Topics() {
			for partition := range logs[topic].Partitions {
				all.Add(topic, partition)
			}
		}
		g.include(all)
	}
	g.setListedLag(logs)
}

// setListedLag is SetLag for the partitions that the group already has.
func (g *Group) setListedLag(logs map[string]offsets.Topic) {
	for i := range g.Partitions {
		p := &g.Partitions[i]
		log, listed := logs[p.Topic].Partitions[p.Partition]
		p.Err = cmp.Or(p.Err, logs[p.Topic].Err, log.Err)
		if !listed || p.Err != nil {
			continue
		}
		p.Start = log.Start
		p.End = log.End
		// Kafka 4.1 reports a share group's start offsets without their lag.
		if g.Type != Share || p.Lag == Unknown && p.Committed != Unknown {
			p.Lag = p.Unread()
		}
	}
}

// Next returns the first offset that the group has not read and that the log still has.
func (p Partition) Next() int64 { return max(p.Committed, p.Start) }

// Unread returns the number of offsets from Next to the end, which must be known.
func (p Partition) Unread() int64 { return max(0, p.End-p.Next()) }

// Lag returns the sum of the partitions' known lags, or Unknown if none is known.
func (g *Group) Lag() int64 {
	total := int64(Unknown)
	for _, p := range g.Partitions {
		total = AddLag(total, p.Lag)
	}
	return total
}

// AddLag adds two lags, of which either can be Unknown. The sum is Unknown only if both are.
func AddLag(a, b int64) int64 {
	if a < 0 || b < 0 {
		return max(a, b)
	}
	return a + b
}
