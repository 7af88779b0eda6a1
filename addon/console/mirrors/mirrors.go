package mirrors

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"sluice/addon/console/call"
	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/protocol/ext/mirror"
)

type mirrorSummary struct {
	Name     string          `json:"name"`
	Identity string          `json:"identity" doc:"Changes with its source or its choice of topics."`
	State    string          `json:"state"`
	Source   []string        `json:"source"`
	Groups   int             `json:"groups"`
	Notes    []string        `json:"notes"` // also what a stop is waiting for
	Failures []mirrorFailure `json:"failures"`
	Topics   []mirroredTopic `json:"topics"`
	Paused   bool            `json:"paused"`
	Switched bool            `json:"switched" doc:"The whole mirror has switched over."`
	Audit    *mirrorAudit    `json:"audit,omitempty" doc:"Of the stop that is waiting, or of the last planned one."`
}

type mirrorFailure struct {
	State    string `json:"state"`
	Subject  string `json:"subject"`
	Detail   string `json:"detail"`
	NextStep string `json:"next_step"`
	Loss     string `json:"loss" doc:"The ID by which a resumption accepts it, or empty."`
}

type mirroredTopic struct {
	Name       string   `json:"name"`
	Partitions int      `json:"partitions"`
	States     []string `json:"states"` // of its partitions, each once
	Lag        int64    `json:"lag,string"`
	LagMs      int64    `json:"lag_ms"`
}

type mirrorList struct {
	Mirrors     []mirrorSummary `json:"mirrors"`
	Unreachable []int32         `json:"unreachable"`
}

func listMirrors(c *call.Call, _ call.Empty) (mirrorList, error) {
	ask := func(ctx context.Context, broker int32) ([]status.Report, error) {
		return mirrors.Ask(ctx, c.Client, broker)
	}
	byBroker, unreachable := call.Question[[]status.Report]{Key: c.UserKey("mirrors"), Ask: ask}.AskAll(c)
	if len(byBroker) == 0 && len(unreachable) > 0 { // most likely the user lacks the right, which the error names
		_, err := ask(c, unreachable[0])
		return mirrorList{Unreachable: unreachable}, call.Refusal(err)
	}
	list := mirrorList{Unreachable: unreachable}
	for _, m := range mirrors.Merge(slices.Concat(slices.Collect(maps.Values(byBroker))...)) {
		list.Mirrors = append(list.Mirrors, summarizeMirror(m))
	}
	return list, nil
}

// identityOf stands for an ID, which a mirror lacks. One that was deleted and created again may have the same name.
func identityOf(m mirrors.Mirror) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", [][]string{m.Seeds, m.Spec.Topics, m.Spec.Exclude})))
}

func summarizeMirror(m mirrors.Mirror) mirrorSummary {
	s := mirrorSummary{Name: m.Name, Identity: identityOf(m), State: string(m.State), Source: m.Seeds, Groups: m.Groups, Notes: slices.Concat(m.Notes, m.Waiting)}
	s.Paused, s.Switched = m.Goal == mirror.Pause, m.Switch != nil
	if m.Audit != nil && len(m.Audit.Findings) > 0 {
		s.Audit = new(newMirrorAudit(*m.Audit))
	}
	for _, f := range m.Failures() {
		s.Failures = append(s.Failures, mirrorFailure{string(f.State), f.Subject, f.Detail, f.State.NextStep(m.Name), f.Loss})
	}
	for i, p := range m.Partitions {
		if i == 0 || m.Partitions[i-1].Topic != p.Topic {
			s.Topics = append(s.Topics, mirroredTopic{Name: p.Topic})
		}
		t := &s.Topics[len(s.Topics)-1]
		t.Partitions++
		t.Lag += p.LagRecords
		t.LagMs = max(t.LagMs, p.LagMs)
		if !slices.Contains(t.States, string(p.State)) {
			t.States = append(t.States, string(p.State))
		}
	}
	return s
}
