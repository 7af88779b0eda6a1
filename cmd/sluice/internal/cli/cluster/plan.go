package cluster

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"sluice/internal/strictjson"
	"sluice/internal/textfile"
)

// maxPlanBytes leaves room for several hundred thousand partitions.
const maxPlanBytes = 256 << 20

// planLimits keep a decoded plan about as small as its text may be.
var planLimits = strictjson.Limits{Depth: 32, Length: 1_000_000, Values: 10_000_000}

// planEntry is one partition of a plan file. Pointers distinguish a missing or null value from 0.
type planEntry struct {
	placement
	Partition *int32   `json:"partition"`
	Replicas  []*int32 `json:"replicas"`
	LogDirs   []string `json:"log_dirs"`
}

// readPlan reads a file of Kafka's reassign-partitions tool. An empty name yields an empty plan.
func readPlan(name string) (r reassignment, err error) {
	r.Version = 1
	if name == "" {
		return r, nil
	}
	content, err := readPlanText(name)
	if err != nil {
		return r, fmt.Errorf("cannot read the plan: %w", err)
	}
	var plan struct {
		Version    int         `json:"version"`
		Partitions []planEntry `json:"partitions"`
	}
	if err := strictjson.Unmarshal(content, &plan); err != nil {
		return r, fmt.Errorf("%s is not a valid plan: %w", name, err)
	}
	if plan.Version != 1 || plan.Partitions == nil {
		return r, fmt.Errorf(`%s is no plan: want {"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2,3]}]}`, name)
	}
	seen := map[placementKey]bool{}
	for i, entry := range plan.Partitions {
		p, err := entry.target()
		key := placementKey{p.Topic, p.Partition}
		switch {
		case err != nil:
			return r, fmt.Errorf("%s: entry %d: %w", name, i+1, err)
		case len(p.Replicas) == 0:
			return r, fmt.Errorf("%s gives %s, partition %d, no replicas", name, p.Topic, p.Partition)
		case slices.ContainsFunc(entry.LogDirs, func(dir string) bool { return dir != "any" }):
			return r, fmt.Errorf("%s names log directories, which this command does not choose: take log_dirs out", name)
		case seen[key]:
			return r, fmt.Errorf("%s has %s, partition %d, twice", name, p.Topic, p.Partition)
		}
		seen[key] = true
		r.Partitions = append(r.Partitions, p)
	}
	return r, nil
}

func readPlanText(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // only read
	text, err := io.ReadAll(planLimits.Reader(textfile.NewBoundedReader(file, maxPlanBytes)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

func (e planEntry) target() (placement, error) {
	switch {
	case e.Topic == "":
		return placement{}, errors.New(`"topic" is missing`)
	case e.Partition == nil:
		return placement{}, errors.New(`"partition" is missing`)
	case slices.Contains(e.Replicas, nil):
		return placement{}, errors.New(`"replicas" contains null`)
	}
	p := placement{Topic: e.Topic, Partition: *e.Partition}
	for _, id := range e.Replicas {
		p.Replicas = append(p.Replicas, *id)
	}
	return p, nil
}
