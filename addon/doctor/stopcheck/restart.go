package stopcheck

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/client"
)

// RestartFailure says why a node would not start again, or would not rejoin the cluster.
type RestartFailure struct {
	Node  int32  `json:"node"`
	Cause string `json:"cause"`
}

// restartFailures finds nothing about a node without a report: it is down already, or runs Apache
// Kafka. votes are the voters that keep up.
func restartFailures(query Query, reports []health.Broker, votes []int32) (failures []RestartFailure) {
	for _, m := range (health.Cluster{Brokers: reports}).Members() {
		if !query.stops(m.ID) {
			continue
		}
		causes := slices.Clone(m.StartErrors)
		// A broker's connections stand in for those of a node that is only a controller.
		witness := reports[max(slices.IndexFunc(reports, func(b health.Broker) bool { return b.ID == m.ID }), 0)]
		for _, c := range witness.Contacts() {
			// Any running voter may be the leader when the node returns. The node's own address does not count,
			// because a restart is how it gets corrected.
			if c.OfVoter() && c.Fault() != "" && slices.Contains(votes, c.ID) && !query.stops(c.ID) {
				causes = append(causes, fmt.Sprintf("voter %d cannot be reached at %s: %s", c.ID, c.Address, c.Fault()))
			}
		}
		if cause := witness.RejectedByPeers(); cause != "" && witness.ID == m.ID {
			causes = append(causes, cause)
		}
		for _, cause := range causes {
			failures = append(failures, RestartFailure{m.ID, cause})
		}
	}
	return failures
}

// ReadReports is Cluster.Reports for a client of any Kafka cluster. The user needs DescribeConfigs on
// the cluster.
func ReadReports(ctx context.Context, c *kgo.Client, nodes []int32) (reports []health.Broker, _ error) {
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, c)
	if err != nil {
		return nil, client.Failed("list the brokers", err, "")
	}
	// Any one broker has the reports of the controllers.
	var stopping, others []int32
	for _, b := range metadata.Brokers {
		if slices.Contains(nodes, b.NodeID) {
			stopping = append(stopping, b.NodeID)
		} else {
			others = append(others, b.NodeID)
		}
	}
	for _, id := range slices.Concat(stopping, others) {
		if !slices.Contains(stopping, id) && (len(reports) > 0 || len(stopping) == len(nodes)) {
			break
		}
		asking, cancel := context.WithTimeout(ctx, pingTimeout)
		b, err := health.ReadBroker(asking, c.Broker(int(id)), id, health.Reading{Configs: true, Contacts: true})
		cancel()
		switch {
		case health.IsDenied(err):
			return nil, err
		case err == nil: // a broker that does not respond can be stopped for that very reason
			reports = append(reports, b)
		}
	}
	return reports, nil
}
