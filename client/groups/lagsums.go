package groups

import (
	"maps"
	"slices"

	"sluice/client/offsets"
)

// TopicLag is a group's lag in one topic, or Unknown.
type TopicLag struct {
	Topic string
	Lag   int64
}

// LagSums computes the lag of many groups by topic. SetLag would give each group an entry for every
// partition of its topics, so that time and memory grow with the groups times the partitions.
type LagSums struct {
	logs  map[string]offsets.Topic
	whole map[string]unreadLogs // all partitions of each topic in logs
}

// unreadLogs sums up partitions in which a group has no commit.
type unreadLogs struct {
	known   int   // the partitions whose logs could be read
	offsets int64 // in those logs
}

// add counts a partition, or with the weight -1 takes it out again.
func (u *unreadLogs) add(t offsets.Topic, partition int32, weight int) {
	log, listed := t.Partitions[partition]
	if !listed || t.Err != nil || log.Err != nil {
		return
	}
	u.known += weight
	u.offsets += int64(weight) * Partition{Committed: Unknown, Start: log.Start, End: log.End}.Unread()
}

// NewLagSums takes the logs of the groups' topics.
func NewLagSums(logs map[string]offsets.Topic) LagSums {
	s := LagSums{logs: logs, whole: map[string]unreadLogs{}}
	for name, t := range logs {
		var all unreadLogs
		for partition := range t.Partitions {
			all.add(t, partition, 1)
		}
		s.whole[name] = all
	}
	return s
}

// Of returns the lags that SetLag would give a group, sorted by topic, and their sum. It does not
// change the group.
func (s LagSums) Of(g *Group) (topics []TopicLag, total int64) {
	listed := Group{Type: g.Type, Partitions: slices.Clone(g.Partitions)}
	listed.setListedLag(s.logs)
	lags, unlisted := map[string]int64{}, map[string]unreadLogs{}
	for _, topic := range g.Topics() {
		if g.Type != Share && len(s.logs[topic].Partitions) > 0 {
			lags[topic] = Unknown
			unlisted[topic] = s.whole[topic]
		}
	}
	for _, p := range listed.Partitions {
		if lag, has := lags[p.Topic]; has {
			p.Lag = AddLag(lag, p.Lag)
		}
		lags[p.Topic] = p.Lag
		if rest, has := unlisted[p.Topic]; has {
			rest.add(s.logs[p.Topic], p.Partition, -1)
			unlisted[p.Topic] = rest
		}
	}
	total = Unknown
	for _, topic := range slices.Sorted(maps.Keys(lags)) {
		lag := lags[topic]
		if rest := unlisted[topic]; rest.known > 0 {
			lag = AddLag(lag, rest.offsets)
		}
		topics = append(topics, TopicLag{topic, lag})
		total = AddLag(total, lag)
	}
	return topics, total
}
