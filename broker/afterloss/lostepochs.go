package afterloss

import (
	"slices"
	"sync"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// maxTakeoversPerPartition bounds LostEpochs and Offsets for a broker that crashes in a loop.
const maxTakeoversPerPartition = 8

// LostEpochs has the takeovers that the leaders have reported to this broker since its start. With them, its
// group coordinators recognize the position of a lost record, however late a member commits it. The zero
// value has none. It is safe for concurrent use.
type LostEpochs struct {
	mu sync.RWMutex
	// takeovers has each partition's newest ones, by ascending leader epoch. note adds them, and the
	// deletion of the topic removes them.
	takeovers map[uuid.UUID]map[int32][]losswire.Takeover
}

func (l *LostEpochs) note(topics []losswire.TopicTakeovers) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.takeovers == nil {
		l.takeovers = map[uuid.UUID]map[int32][]losswire.Takeover{}
	}
	for _, topic := range topics {
		if l.takeovers[topic.ID] == nil {
			l.takeovers[topic.ID] = map[int32][]losswire.Takeover{}
		}
		for _, t := range topic.Takeovers {
			known := l.takeovers[topic.ID][t.Partition]
			i, isKnown := slices.BinarySearchFunc(known, t, func(a, b losswire.Takeover) int { return int(a.LeaderEpoch - b.LeaderEpoch) })
			if t.LastEpoch < t.LeaderEpoch && !isKnown {
				known = slices.Insert(known, i, t)
				l.takeovers[topic.ID][t.Partition] = known[max(0, len(known)-maxTakeoversPerPartition):]
			}
		}
	}
}

func (l *LostEpochs) forget(topic uuid.UUID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.takeovers, topic)
}

// End implements group.Environment.LostEpochEnd.
func (l *LostEpochs) End(topic uuid.UUID, partition int32, epoch record.LeaderEpoch) (_ losswire.Takeover, found bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, t := range l.takeovers[topic][partition] {
		if t.MayHaveCut(epoch) {
			return t, true
		}
	}
	return losswire.Takeover{}, false
}
