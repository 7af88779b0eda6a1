package reassign

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/replication/balance"
)

// AnyDir stands in a plan for a log directory that the broker chooses.
const AnyDir = "any"

// Entry is one partition of a plan file. Pointers distinguish a missing or null value from 0.
type Entry struct {
	balance.Placement
	Partition *int32   `json:"partition"`
	Replicas  []*int32 `json:"replicas"`
	LogDirs   []string `json:"log_dirs"`
}

// ParsePlan checks the entries of a plan file. It returns their placements, and the moves of the
// replicas for which they name a directory, both in the order of the file.
func ParsePlan(entries []Entry) (plan []balance.Placement, moves []Move, _ error) {
	seen := kadm.TopicsSet{}
	for i, entry := range entries {
		p, err := entry.target()
		switch {
		case err != nil:
			return nil, nil, fmt.Errorf("entry %d: %w", i+1, err)
		case len(p.Replicas) == 0:
			return nil, nil, fmt.Errorf("the plan gives %s, partition %d, no replicas", p.Topic, p.Partition)
		case seen.Lookup(p.Topic, p.Partition):
			return nil, nil, fmt.Errorf("the plan has %s, partition %d, twice", p.Topic, p.Partition)
		case len(entry.LogDirs) > 0 && len(entry.LogDirs) != len(p.Replicas):
			return nil, nil, fmt.Errorf(`entry %d: "log_dirs" needs one directory, or "any", for each replica`, i+1)
		}
		seen.Add(p.Topic, p.Partition)
		plan = append(plan, p)
		for at, dir := range entry.LogDirs {
			if dir != AnyDir {
				moves = append(moves, Move{Replica{p.Topic, p.Partition, p.Replicas[at]}, dir})
			}
		}
	}
	return plan, moves, nil
}

func (e Entry) target() (balance.Placement, error) {
	switch {
	case e.Topic == "":
		return balance.Placement{}, errors.New(`"topic" is missing`)
	case e.Partition == nil:
		return balance.Placement{}, errors.New(`"partition" is missing`)
	case slices.Contains(e.Replicas, nil):
		return balance.Placement{}, errors.New(`"replicas" contains null`)
	}
	p := balance.Placement{Topic: e.Topic, Partition: *e.Partition}
	for _, id := range e.Replicas {
		p.Replicas = append(p.Replicas, *id)
	}
	return p, nil
}
