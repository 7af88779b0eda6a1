package stopcheck

import (
	"fmt"
	"slices"
	"strings"
)

// maxListed is the number of partitions that String names.
const maxListed = 10

// Verdict is the result of a check.
type Verdict struct {
	Nodes []int32 `json:"nodes"`
	Safe  bool    `json:"safe"` // there is no shortfall, and no restart would fail
	// Quorum is nil if the quorum keeps its majority.
	Quorum     *Shortfall           `json:"quorum"`
	Partitions []PartitionShortfall `json:"partitions"` // by topic and partition
	Restarts   []RestartFailure     `json:"restarts,omitempty"`
	// RestartUnchecked means that the user may not read what the check of restarts needs.
	RestartUnchecked bool `json:"restartUnchecked,omitempty"`
}

// Shortfall says how a stop would leave too few replicas or voters.
type Shortfall struct {
	Needed    int     `json:"needed"`    // the minimum ISR, or the majority
	Remaining []int32 `json:"remaining"` // the other members that are in sync and alive
	Missing   []int32 `json:"missing"`   // the other members that are down or behind
	// Unavoidable is set if there are too few other members, whatever their state.
	Unavoidable bool `json:"unavoidable"`
}

// PartitionShortfall is a partition that would fall below its minimum ISR.
type PartitionShortfall struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Shortfall
}

// Unavoidable reports whether no amount of waiting prevents one of the shortfalls.
func (v Verdict) Unavoidable() bool {
	return v.Quorum != nil && v.Quorum.Unavoidable ||
		slices.ContainsFunc(v.Partitions, func(p PartitionShortfall) bool { return p.Unavoidable })
}

// Summary returns the verdict in one line.
func (v Verdict) Summary() string {
	if v.Safe {
		return named("node", v.Nodes) + " can stop"
	}
	var reasons []string
	if v.Quorum != nil {
		reasons = append(reasons, "the metadata quorum would lose its majority")
	}
	if len(v.Partitions) == 1 {
		reasons = append(reasons, "1 partition would be below its minimum ISR")
	} else if len(v.Partitions) > 1 {
		reasons = append(reasons, fmt.Sprintf("%d partitions would be below their minimum ISR", len(v.Partitions)))
	}
	if len(v.Restarts) > 0 {
		reasons = append(reasons, "a restart would fail")
	}
	return named("node", v.Nodes) + " cannot stop: " + strings.Join(reasons, ", and ")
}

// String returns the summary, and a line for each of the first shortfalls.
func (v Verdict) String() string {
	lines := []string{v.Summary()}
	for _, r := range v.Restarts {
		lines = append(lines, fmt.Sprintf("  node %d might not return: %s", r.Node, r.Cause))
	}
	if v.Quorum != nil {
		lines = append(lines, "  the quorum "+v.Quorum.explain("voter"))
	}
	for _, p := range v.Partitions[:min(len(v.Partitions), maxListed)] {
		lines = append(lines, fmt.Sprintf("  %s-%d %s", p.Topic, p.Partition, p.explain("replica")))
	}
	if rest := len(v.Partitions) - maxListed; rest > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", rest))
	}
	return strings.Join(lines, "\n")
}

func (s Shortfall) explain(member string) string {
	text := fmt.Sprintf("needs %d in sync and would have %d", s.Needed, len(s.Remaining))
	if len(s.Missing) > 0 {
		text += "; down or behind: " + named(member, s.Missing)
	}
	if s.Unavoidable {
		text += "; there are too few " + member + "s for this stop"
	}
	return text
}

// named returns "node 1" or "nodes 1, 2".
func named(noun string, ids []int32) string {
	if len(ids) > 1 {
		noun += "s"
	}
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = fmt.Sprint(id)
	}
	return noun + " " + strings.Join(texts, ", ")
}
