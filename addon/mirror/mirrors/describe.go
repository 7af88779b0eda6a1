// Package mirrors describes and changes the mirrors of a cluster (docs/operate/mirror.md). It changes their
// configs, and reads what each broker reports about them.
package mirrors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/status"
	"sluice/client"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/report"
	"sluice/protocol/topicpartition"
)

// The errors of the reading functions.
var (
	ErrUnsupported = errors.New("the cluster does not support mirrors")
	ErrNotFound    = errors.New("no such mirror")
)

const (
	describing = "describe the mirrors"
	// brokerTimeout is within a command's default, so that a silent broker does not hide the others' reports.
	brokerTimeout = 5 * time.Second
)

// Mirror is the reports of all brokers about one mirror.
type Mirror struct {
	Name string `json:"name"`
	// State is the most serious of the mirror's own and those of its problems and partitions.
	State    status.State `json:"state"`
	Goal     mirror.Goal  `json:"goal"`
	Seeds    []string     `json:"source"`
	Registry string       `json:"schemaRegistry,omitempty"`
	Spec     mirror.Spec  `json:"spec"`
	// LagRecords is the sum over the partitions, and LagMs their maximum.
	LagRecords int64 `json:"lagRecords"`
	LagMs      int64 `json:"lagMs"`
	status.Overview
	// Supervised is false while Overview is unknown, as just after a change.
	Supervised bool               `json:"supervised"`
	Partitions []status.Partition `json:"partitions"` // sorted
}

// List returns the cluster's mirrors, sorted by name. It needs DESCRIBE_CONFIGS on the cluster. A broker that
// does not respond leaves its partitions without a report.
func List(ctx context.Context, cl *kgo.Client) ([]Mirror, error) {
	answers, err := askAll(ctx, cl)
	if err != nil {
		return nil, err
	}
	var reports []status.Report
	var failures []error
	for _, a := range answers {
		reports = append(reports, a.reports...)
		failures = append(failures, a.err)
	}
	if !slices.Contains(failures, nil) {
		return nil, cmp.Or(cmp.Or(failures...), ErrUnsupported)
	}
	return Merge(reports), nil
}

// answer is the result of Ask.
type answer struct {
	broker  int32
	reports []status.Report
	err     error
}

// askAll asks the live brokers, all at once.
func askAll(ctx context.Context, cl *kgo.Client) ([]answer, error) {
	described, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, cl)
	if err != nil {
		return nil, client.Failed("list the brokers", err, "")
	}
	answers := make([]answer, len(described.Brokers))
	var asking sync.WaitGroup
	for i, b := range described.Brokers {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
			defer cancel()
			reports, err := Ask(ctx, cl, b.NodeID)
			answers[i] = answer{b.NodeID, reports, err}
		})
	}
	asking.Wait()
	return answers, nil
}

// Ask returns the reports of one broker.
func Ask(ctx context.Context, cl kmsg.Requestor, broker int32) ([]status.Report, error) {
	configs, err := client.BrokerConfigs(ctx, cl, describing, broker, status.OfMirrors.Name())
	if err != nil {
		return nil, err
	}
	reports, err := status.OfMirrors.Read(configs)
	if errors.Is(err, report.ErrAbsent) {
		return nil, ErrUnsupported
	}
	return reports, client.Failed(describing, err, "")
}

// Describe returns one mirror.
func Describe(ctx context.Context, cl *kgo.Client, name string) (Mirror, error) {
	all, err := List(ctx, cl)
	if err != nil {
		return Mirror{}, err
	}
	i := slices.IndexFunc(all, func(m Mirror) bool { return m.Name == name })
	if i < 0 {
		return Mirror{}, fmt.Errorf("%w: %s", ErrNotFound, name)
	}
	return all[i], nil
}

// Merge combines the reports of any brokers.
func Merge(reports []status.Report) []Mirror {
	byName := map[string][]status.Report{}
	for _, r := range reports {
		byName[r.Name] = append(byName[r.Name], r)
	}
	all := []Mirror{}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		all = append(all, merge(byName[name]))
	}
	return all
}

var unreported = status.Blocked.Because("no leader reports the partition")

func merge(reports []status.Report) Mirror {
	first := reports[max(0, slices.IndexFunc(reports, func(r status.Report) bool { return r.Overview != nil }))]
	m := Mirror{Name: first.Name, Goal: first.Goal, Seeds: first.Seeds, Registry: first.Registry, Spec: first.Spec, Partitions: []status.Partition{}}
	if first.Overview != nil {
		m.Overview, m.Supervised = *first.Overview, true
	}
	if m.Topics == nil {
		m.Topics = []status.Topic{}
	}
	// A stopped partition has epoch -1, so it shows only when no leader holds the topic read-only any more.
	latest := map[topicpartition.Name]status.Partition{}
	for _, r := range reports {
		for _, p := range r.Partitions {
			if other, seen := latest[topicpartition.Of(p.Topic, p.Index)]; !seen || p.LeaderEpoch > other.LeaderEpoch {
				latest[topicpartition.Of(p.Topic, p.Index)] = p
			}
		}
	}
	for _, t := range m.Topics {
		missing := unreported
		if m.Switch != nil || t.Switch != nil { // the leader has made it writable, which the supervisor has yet to see
			missing = status.Condition{State: status.Stopping}
		}
		for index := range t.Partitions {
			if _, seen := latest[topicpartition.Of(t.Name, index)]; !seen {
				latest[topicpartition.Of(t.Name, index)] = status.Partition{Topic: t.Name, Index: index, SourceEnd: -1, Condition: missing}
			}
		}
	}
	for _, p := range latest {
		m.Partitions = append(m.Partitions, p)
		if p.State != status.Stopped || m.Switch != nil {
			m.LagRecords += p.LagRecords
		}
		m.LagMs = max(m.LagMs, p.LagMs)
	}
	slices.SortFunc(m.Partitions, func(a, b status.Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
	})
	m.State = m.state()
	return m
}

func (m Mirror) state() status.State {
	all := func(states ...status.State) bool {
		return !slices.ContainsFunc(m.Partitions, func(p status.Partition) bool { return !slices.Contains(states, p.State) })
	}
	// A leader that has yet to learn of a pause goes on copying.
	copying := slices.ContainsFunc(m.Partitions, func(p status.Partition) bool { return p.State == status.Running || p.State == status.Starting })
	switch failures := m.Failures(); {
	case m.Stopped && m.Switch != nil && all(status.Stopped):
		return status.Stopped
	case len(failures) > 0:
		return failures[0].State
	case m.Switch != nil || m.Goal != mirror.Run && m.Goal != mirror.Pause || m.Spec.Stage != nil && m.Spec.Stage.Goal.Drains():
		return status.Stopping
	case m.Goal == mirror.Pause && !copying:
		return status.Paused
	case !m.Supervised || m.Busy || !all(status.Running, status.Stopping, status.Stopped): // some may switch over alone
		return status.Starting
	}
	return status.Running
}

// Settled reports whether the brokers have begun all that they can, so that a failure would show.
func (m Mirror) Settled() bool {
	return m.Supervised && !m.Busy && !slices.ContainsFunc(m.Partitions, func(p status.Partition) bool {
		return (p.State == status.Starting || p.Condition == unreported) && !m.inConflict(p.Topic)
	})
}

// inConflict reports whether a topic's partitions will not start until the operator stops a group.
func (m Mirror) inConflict(topic string) bool {
	return slices.ContainsFunc(m.Problems, func(p status.Problem) bool { return p.State == status.Conflict && p.Subject == "topic "+topic })
}

// Started is Settled for a mirror that was created some time ago. On a new cluster, its first requests create
// the coordinators' topics, and are blocked until those have loaded.
func (m Mirror) Started(age time.Duration) bool {
	const loadingTime = 30 * time.Second
	return m.Settled() && (m.State != status.Blocked || age >= loadingTime)
}

// Failures returns the problems and the failed partitions. Those that need an operator come first. Partitions
// of a topic with the same condition are one entry.
func (m Mirror) Failures() []status.Problem {
	failures := slices.Clone(m.Problems)
	type cause struct {
		topic string
		status.Condition
	}
	places := map[cause]int{}
	for _, p := range m.Partitions {
		explained := slices.ContainsFunc(m.Problems, func(whole status.Problem) bool {
			return whole.Subject == status.SourceSubject && whole.State == p.State
		})
		if !p.State.Failed() || explained {
			continue
		}
		if i, seen := places[cause{p.Topic, p.Condition}]; seen {
			failures[i].Subject = "topic " + p.Topic
			continue
		}
		places[cause{p.Topic, p.Condition}] = len(failures)
		failures = append(failures, status.Problem{Subject: fmt.Sprintf("%s-%d", p.Topic, p.Index), Condition: p.Condition})
	}
	rank := func(p status.Problem) int {
		switch {
		case p.State == status.Deleted: // it holds nothing up
			return 2
		case p.State.Passes():
			return 1
		}
		return 0
	}
	slices.SortStableFunc(failures, func(a, b status.Problem) int { return rank(a) - rank(b) })
	return failures
}
