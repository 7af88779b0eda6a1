package groups

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/offsets"
	"sluice/protocol/topicpartition"
)

// MinPeriod is the shortest period over which a group's progress means anything. Most consumers
// commit every five seconds.
const MinPeriod = 10 * time.Second

// Name returns the partition's name.
func (p Partition) Name() topicpartition.Name { return topicpartition.Of(p.Topic, p.Partition) }

// Evidence is what a front end knows about a group besides its description. Every part is optional:
// Kafka's APIs reveal less than a broker's own records.
type Evidence struct {
	// LastStable has the last stable offset of the partitions with an open transaction.
	LastStable map[topicpartition.Name]int64
	Leaderless map[topicpartition.Name]bool

	// Earlier has Committed, End and Lag of the group's partitions one Period ago.
	Earlier map[topicpartition.Name]Partition
	Period  time.Duration
	// Samples are all from after the last rebalance, oldest first. They may go back beyond Period.
	Samples []Sample

	Rebalances []Rebalance // of the last few minutes, oldest first
	Throttled  []string    // the client IDs that a quota throttles now
}

// Rebalance is a rebalance of a group.
type Rebalance struct {
	Ago   time.Duration
	Cause string // empty if unknown
}

// ReadEvidence looks up the last stable offsets of the topics in which the groups lag, whose lag must
// be set. It returns each group's evidence by its ID, and leaves out what it cannot read.
func ReadEvidence(ctx context.Context, cl *kgo.Client, all ...*Group) map[string]Evidence {
	lagging := kadm.TopicsSet{}
	for _, g := range all {
		lagging.Merge(g.lagging())
	}
	var stable kadm.ListedOffsets
	if len(lagging) > 0 { // kadm would list all topics
		stable, _ = kadm.NewClient(cl).ListCommittedOffsets(ctx, lagging.Topics()...) // partial after an error
	}
	evidence := map[string]Evidence{}
	for _, g := range all {
		evidence[g.ID] = g.evidence(stable)
	}
	return evidence
}

func (g *Group) lagging() kadm.TopicsSet {
	lagging := kadm.TopicsSet{}
	for _, p := range g.Partitions {
		if p.Lag > 0 {
			lagging.Add(p.Topic, p.Partition)
		}
	}
	return lagging
}

func (g *Group) evidence(lastStable kadm.ListedOffsets) Evidence {
	e := Evidence{LastStable: map[topicpartition.Name]int64{}, Leaderless: map[topicpartition.Name]bool{}}
	lagging := g.lagging()
	for _, p := range g.Partitions {
		if isLeaderless(p.Err) {
			e.Leaderless[p.Name()] = true
		}
		// The evidence must not depend on the other groups, whose topics lastStable has too.
		stable, found := lastStable.Lookup(p.Topic, p.Partition)
		if found && lagging[p.Topic] != nil && stable.Err == nil && stable.Offset < p.End {
			e.LastStable[p.Name()] = stable.Offset
		}
	}
	return e
}

func isLeaderless(err error) bool {
	return errors.As(err, new(*offsets.NoLeaderError)) || errors.Is(err, kerr.LeaderNotAvailable)
}

// CompareWith adds a description of the group from one period ago, whose lag must be set.
func (e *Evidence) CompareWith(earlier *Group, period time.Duration) {
	e.Period = period
	e.Earlier = earlier.byName()
}
