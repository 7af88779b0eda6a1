package cluster

import (
	"cmp"
	"maps"
	"slices"

	"sluice/addon/console/call"
	"sluice/addon/console/report"
	"sluice/broker/metrics/telemetry"
)

type clientList struct {
	Clients     []report.Client  `json:"clients"`
	Pushes      []telemetry.Push `json:"pushes" doc:"The last metrics of each client that matches a subscription."`
	Unreachable []int32          `json:"unreachable"`
}

func clients(c *call.Call, _ call.Empty) (clientList, error) {
	if err := c.RequireClusterDescribe(); err != nil {
		return clientList{}, err
	}
	all, unreachable := report.Collect(c, report.ReportQuery{Clients: true})
	set, latest := report.ClientSet{}, map[string]telemetry.Push{}
	for _, r := range all {
		for _, push := range r.Pushes { // a client may have moved to another broker
			if push.PushedMs > latest[push.Instance].PushedMs {
				latest[push.Instance] = push
			}
		}
		for _, client := range r.Clients {
			set.Add(client)
		}
	}
	pushes := slices.SortedFunc(maps.Values(latest), func(a, b telemetry.Push) int { return cmp.Compare(a.Instance, b.Instance) })
	return clientList{set.Sorted(), pushes, unreachable}, nil
}
