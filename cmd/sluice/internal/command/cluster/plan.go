package cluster

import (
	"fmt"
	"io"
	"os"
	"slices"

	"sluice/client/reassign"
	"sluice/internal/strictjson"
	"sluice/internal/textfile"
)

// maxPlanBytes leaves room for several hundred thousand partitions.
const maxPlanBytes = 256 << 20

// planLimits keep a decoded plan about as small as its text may be.
var planLimits = strictjson.Limits{Depth: 32, Length: 1_000_000, Values: 10_000_000}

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
		Version    int              `json:"version"`
		Partitions []reassign.Entry `json:"partitions"`
	}
	if err := strictjson.Unmarshal(content, &plan); err != nil {
		return r, fmt.Errorf("%s is not a valid plan: %w", name, err)
	}
	if plan.Version != 1 || plan.Partitions == nil {
		return r, fmt.Errorf(`%s is no plan: want {"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2,3]}]}`, name)
	}
	if slices.ContainsFunc(plan.Partitions, func(e reassign.Entry) bool {
		return slices.ContainsFunc(e.LogDirs, func(dir string) bool { return dir != reassign.AnyDir })
	}) {
		return r, fmt.Errorf("%s names log directories, which this command does not choose: take log_dirs out", name)
	}
	for i := range plan.Partitions {
		plan.Partitions[i].LogDirs = nil // their number need not follow an edit of the replicas
	}
	r.Partitions, _, err = reassign.ParsePlan(plan.Partitions)
	if err != nil {
		return r, fmt.Errorf("%s: %w", name, err)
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
