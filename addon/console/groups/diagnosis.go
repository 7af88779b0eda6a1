package groups

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"sluice/addon/console/call"
	"sluice/addon/console/history"
	"sluice/addon/console/report"
	"sluice/addon/doctor/health"
	"sluice/client/groups"
	"sluice/protocol/topicpartition"
)

const (
	// trendPeriod is the longest period over which a group's rates are measured.
	trendPeriod = time.Minute
	// samplePeriod is long enough to show a whole interval of a group that commits once a trendPeriod.
	samplePeriod = 2 * trendPeriod
	// rebalancePeriod is how long a rebalance counts as recent.
	rebalancePeriod = 5 * time.Minute
	// maxDiagnosed is how many groups the overview diagnoses. Each takes a request to every broker.
	maxDiagnosed = 20
)

type diagnosis struct {
	Causes    []groups.Cause `json:"causes"`
	Produced  float64        `json:"produced" doc:"Records per second, or -1 until the group has been stable for 10 s."`
	Consumed  float64        `json:"consumed" doc:"Likewise, and -1 after an offset reset."`
	CatchUpMs int64          `json:"catch_up_ms" doc:"0 unless the group is behind and gaining."`
}

func diagnoseGroup(c *call.Call, q groupName) (diagnosis, error) {
	g, err := FindGroup(c, q.Group)
	if err != nil {
		return diagnosis{}, err
	}
	// Quotas belong to the cluster, so only a user who may describe that learns of throttling.
	seesClients, err := c.MayDescribeCluster()
	if err != nil {
		return diagnosis{}, err
	}
	topics := DescribableTopics(c, []*groups.Group{g})
	all, _ := report.Collect(c, report.ReportQuery{Topics: topics, Activity: seesClients && len(topics) > 0})
	g.SetLag(all.Logs(topics))
	d := diagnose(c, g, topics, all)
	shown := diagnosis{Causes: d.Causes, Produced: groups.Unknown, Consumed: groups.Unknown, CatchUpMs: d.CatchUp.Milliseconds()}
	if d.Rates != nil {
		shown.Produced = d.Rates.Produced
		shown.Consumed = d.Rates.Consumed
	}
	return shown, nil
}

// diagnose takes a group whose lag is set.
func diagnose(c *call.Call, g *groups.Group, topics []string, all report.Reports) groups.Diagnosis {
	evidence := evidence(c, g, topics, all)
	addTrend(&evidence, g, report.GroupPast(c, g, topics, report.GridUntilNow(1, int(samplePeriod/history.Interval))))
	return g.Diagnose(evidence)
}

// stallCauses are the causes of lag that keep running consumers from making any progress.
var stallCauses = []string{"stuck", "open-transaction", "repeated-rebalances"}

// StalledGroups diagnoses the groups that have members and the most lag in their summaries. It leaves
// out share groups, because a delay or a back-off looks the same.
func StalledGroups(c *call.Call, found []*groups.Group, summaries []GroupSummary) []health.Finding {
	lags := map[string]int64{}
	for _, s := range summaries {
		lags[s.Name] = s.Lag
	}
	behind := slices.DeleteFunc(slices.Clone(found), func(g *groups.Group) bool { return g.Type == groups.Share || len(g.Members) == 0 || lags[g.ID] <= 0 })
	if len(behind) == 0 {
		return nil
	}
	slices.SortFunc(behind, func(a, b *groups.Group) int {
		return cmp.Or(cmp.Compare(lags[b.ID], lags[a.ID]), cmp.Compare(a.ID, b.ID))
	})
	behind = behind[:min(len(behind), maxDiagnosed)]
	topics := DescribableTopics(c, behind)
	all, _ := report.Collect(c, report.ReportQuery{Topics: topics})
	findings := make([][]health.Finding, len(behind))
	var diagnosing sync.WaitGroup
	logs := all.Logs(topics)
	for i, g := range behind {
		g.SetLag(logs)
		own := slices.DeleteFunc(g.Topics(), func(topic string) bool { return !slices.Contains(topics, topic) })
		diagnosing.Go(func() {
			for _, cause := range diagnose(c, g, own, all).Causes {
				if slices.Contains(stallCauses, cause.Code) {
					findings[i] = append(findings[i], health.Finding{
						Severity: health.Warning, Code: "group-" + cause.Code, Problem: "group " + g.ID + ": " + clause(cause.Problem), Change: clause(cause.Advice),
					})
				}
			}
		})
	}
	diagnosing.Wait()
	return slices.Concat(findings...)
}

// clause gives a sentence the form of a finding's texts.
func clause(sentence string) string {
	return strings.ToLower(sentence[:1]) + strings.TrimSuffix(sentence[1:], ".")
}

// evidence returns the present state of the group's partitions in topics, and of its clients.
func evidence(c *call.Call, g *groups.Group, topics []string, all report.Reports) groups.Evidence {
	e := groups.Evidence{LastStable: map[topicpartition.Name]int64{}, Leaderless: map[topicpartition.Name]bool{}}
	for _, p := range g.Partitions {
		t, exists := c.Node.Image.Topic(p.Topic)
		if !exists || p.Partition < 0 || int(p.Partition) >= len(t.Partitions) || !slices.Contains(topics, p.Topic) {
			continue
		}
		leader := int32(t.Partitions[p.Partition].Leader)
		e.Leaderless[p.Name()] = leader < 0
		if log := all[leader].Logs[p.Topic][p.Partition]; log.Unstable > 0 {
			e.LastStable[p.Name()] = log.HighWatermark - log.Unstable
		}
	}
	for _, r := range all {
		for _, t := range r.Throttles {
			e.Throttled = append(e.Throttled, t.ClientID)
		}
	}
	return e
}

// addTrend adds the recent rebalances, and the group's positions since the last of them: rates
// from before a rebalance say little about the present members.
func addTrend(e *groups.Evidence, g *groups.Group, p report.Past) {
	var stableSince time.Time
	for _, r := range p.Results[g.Coordinator.NodeID].Rebalances {
		stableSince = time.UnixMilli(r.TimeMs)
		if ago := time.Since(stableSince); ago < rebalancePeriod {
			e.Rebalances = append(e.Rebalances, groups.Rebalance{Ago: ago, Cause: r.Cause})
		}
	}
	trendStart := p.Count - int(trendPeriod/history.Interval)
	now := time.Now()
	for i := range p.Count {
		at := p.At(i).Time()
		if !at.After(stableSince) {
			continue
		}
		s := groups.Sample{Ago: now.Sub(at), Partitions: p.Positions(g, i)}
		e.Samples = append(e.Samples, s)
		if i >= trendStart && len(e.Earlier) == 0 {
			e.Earlier = s.Partitions
			e.Period = s.Ago
		}
	}
}
