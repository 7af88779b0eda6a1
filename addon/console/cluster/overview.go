package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	grouppage "sluice/addon/console/groups"
	"sluice/addon/console/topics"
	"sluice/addon/doctor/health"
	"sluice/client/groups"
	"sluice/replication/metadata"
)

// maxBehind is the number of groups that the overview lists.
const maxBehind = 5

// overview sums up the topics and groups that the user may describe.
type overview struct {
	call.Concealed
	UnderReplicated int                      `json:"under_replicated"`
	Offline         int                      `json:"offline"`
	Lag             int64                    `json:"lag,string" doc:"Of all groups whose lag is known."`
	Behind          []grouppage.GroupSummary `json:"behind" doc:"The groups with the most lag."`
	Problems        []health.Finding         `json:"problems"`
	Unreachable     []int32                  `json:"unreachable"`
}

func showOverview(c *call.Call, _ call.Empty) (o overview, err error) {
	var list grouppage.GroupList
	var listing sync.WaitGroup
	var stalled []health.Finding
	listing.Go(func() {
		all, unreachable := grouppage.EveryGroup(c, true)
		list = grouppage.SummarizeGroups(c, all, unreachable)
		stalled = grouppage.StalledGroups(c, all, list.Groups)
	})
	facts, silent, err := healthFacts(c, false)
	listing.Wait()
	if err != nil {
		return o, err
	}
	o.Concealed = c.ConcealedIf(len(facts.Topics) == 0)
	o.Problems = slices.Concat(silent.findings(), health.Check(facts), stalled)
	for _, m := range facts.Topics {
		t := topics.NewTopic(c, m, nil)
		o.UnderReplicated += t.UnderReplicated
		o.Offline += t.Offline
	}
	o.Unreachable = list.Unreachable
	for _, g := range list.Groups {
		if g.Lag > 0 {
			o.Lag = groups.AddLag(o.Lag, g.Lag)
			o.Behind = append(o.Behind, g)
		}
	}
	slices.SortStableFunc(o.Behind, func(a, b grouppage.GroupSummary) int { return cmp.Compare(b.Lag, a.Lag) })
	o.Behind = o.Behind[:min(len(o.Behind), maxBehind)]
	return o, nil
}

// silence is who has not answered the questions of the checks in time.
type silence struct {
	controller bool
	brokers    []int32
}

// findings keeps a check without an answer from passing for one that has found nothing.
func (s silence) findings() (all []health.Finding) {
	if s.controller {
		all = append(all, health.Finding{
			Severity: health.Warning, Code: "controller-silent", Problem: "no controller has answered in time, so the cluster may have none",
			Change: "if this lasts, start the controllers: a majority of them must run and reach each other",
		})
	}
	for _, id := range s.brokers {
		all = append(all, health.Finding{
			Severity: health.Warning, Code: "broker-silent", Problem: fmt.Sprintf("broker %d has not answered in time, so its problems are missing here", id),
			Change: "if this lasts, check that it runs, and read its log",
		})
	}
	return all
}

// healthFacts gathers what the user may see. It asks for the user's rights first, which keeps
// denied requests out of the audit log. With thorough, it waits for the brokers to try their
// connections to the other nodes.
func healthFacts(c *call.Call, thorough bool) (facts health.Cluster, silent silence, err error) {
	may, err := c.ClusterRights()
	if err != nil {
		return facts, silent, err
	}
	facts.Topics, err = c.Metadata()
	if err != nil {
		return facts, silent, err
	}
	facts.HasController, facts.Now = true, time.Now()
	if may(kmsg.ACLOperationDescribe) {
		q, pending := describeQuorum(c)
		facts.Quorum, facts.HasController = q, q != nil || pending
		silent.controller = pending
	}
	// Without the fenced brokers, the replication factors in the configs would seem too high.
	if may(kmsg.ACLOperationDescribe) || may(kmsg.ACLOperationDescribeConfigs) {
		for b := range c.Node.Image.Brokers() {
			if b.Fenced {
				facts.Fenced = append(facts.Fenced, int32(b.ID))
			}
		}
	}
	reading := health.Reading{Configs: may(kmsg.ACLOperationDescribeConfigs), Contacts: thorough, Directories: may(kmsg.ACLOperationDescribe)}
	read, unreachable := call.Question[health.Broker]{
		Key: c.UserKey("health", reading), Optional: true,
		Ask: func(ctx context.Context, id int32) (health.Broker, error) {
			return health.ReadBroker(ctx, c.Client.Broker(int(id)), id, reading)
		},
	}.AskAll(c)
	for _, id := range c.Brokers {
		b := read[id]
		registered, _ := c.Node.Image.Broker(metadata.BrokerID(id))
		b.ID, b.Rack = id, registered.Rack
		facts.Brokers = append(facts.Brokers, b)
	}
	silent.brokers = unreachable
	return facts, silent, nil
}
