package console

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"

	"sluice/broker/metrics/telemetry"
	"sluice/broker/server"
)

type clientIdentity struct {
	ClientID  string `json:"client_id"`
	Principal string `json:"principal"`
	Host      string `json:"host"`
	Software  string `json:"software"`
	Listener  string `json:"listener"`
}

// client sums up the connections that share an identity.
type client struct {
	clientIdentity
	Connections int   `json:"connections"`
	SinceMs     int64 `json:"since_ms"`
	BytesIn     int64 `json:"bytes_in"`
	BytesOut    int64 `json:"bytes_out"`
	Throttled   bool  `json:"throttled"`
}

type clientSet map[clientIdentity]client

func (s clientSet) add(c client) {
	if known, ok := s[c.clientIdentity]; ok {
		c.Connections += known.Connections
		c.BytesIn += known.BytesIn
		c.BytesOut += known.BytesOut
		c.SinceMs = min(c.SinceMs, known.SinceMs)
		c.Throttled = c.Throttled || known.Throttled
	}
	s[c.clientIdentity] = c
}

func (s clientSet) sorted() []client {
	return slices.SortedFunc(maps.Values(s), func(a, b client) int {
		return cmp.Or(cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Host, b.Host), cmp.Compare(a.SinceMs, b.SinceMs))
	})
}

func clientsOf(connections []server.ConnSnapshot) []client {
	set := clientSet{}
	for _, c := range connections {
		host, _, _ := net.SplitHostPort(c.RemoteAddr.String()) // empty for an address without a host
		software := strings.TrimSpace(c.Software.Name + " " + c.Software.Version)
		set.add(client{
			clientIdentity: clientIdentity{c.ClientID, c.Principal, host, software, c.Listener},
			Connections:    1, SinceMs: c.OpenedAt.UnixMilli(), BytesIn: c.BytesIn, BytesOut: c.BytesOut, Throttled: c.Throttle > 0,
		})
	}
	return set.sorted()
}

type clientList struct {
	Clients     []client         `json:"clients"`
	Pushes      []telemetry.Push `json:"pushes" doc:"The last metrics of each client that matches a subscription."`
	Unreachable []int32          `json:"unreachable"`
}

func (c *call) clients(empty) (clientList, error) {
	if err := c.requireClusterDescribe(); err != nil {
		return clientList{}, err
	}
	all, unreachable := c.reports(reportQuery{Clients: true})
	set, latest := clientSet{}, map[string]telemetry.Push{}
	for _, r := range all {
		for _, push := range r.Pushes { // a client may have moved to another broker
			if push.PushedMs > latest[push.Instance].PushedMs {
				latest[push.Instance] = push
			}
		}
		for _, client := range r.Clients {
			set.add(client)
		}
	}
	pushes := slices.SortedFunc(maps.Values(latest), func(a, b telemetry.Push) int { return cmp.Compare(a.Instance, b.Instance) })
	return clientList{set.sorted(), pushes, unreachable}, nil
}
