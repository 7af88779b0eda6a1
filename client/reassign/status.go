package reassign

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/protocol/ext/report"
	"sluice/replication/balance"
)

// ReadBalancer returns the status of the broker in charge of balancing, and marks the brokers in c
// that it counts as gone. c must be from ReadCluster. Apache Kafka has no status, and gets the default
// policy. It requires DESCRIBE_CONFIGS on the cluster.
func ReadBalancer(ctx context.Context, cl *kgo.Client, c *balance.Cluster) (balance.Status, error) {
	const attempt = "read the settings for balancing"
	status := balance.Status{Policy: balance.DefaultPolicy()}
	at := slices.IndexFunc(c.Brokers, func(b balance.Broker) bool { return b.State == balance.Up })
	if at < 0 {
		return status, nil
	}
	id := c.Brokers[at].ID
	configs, err := client.BrokerConfigs(ctx, cl.Broker(int(id)), attempt, id, balance.StatusReport.Name())
	if err != nil {
		return status, err
	}
	switch reported, err := balance.StatusReport.Read(configs); {
	case err == nil:
		status = reported
	case !errors.Is(err, report.ErrAbsent):
		return status, client.Failed(attempt, err, "")
	}
	status.MarkGone(c)
	return status, nil
}
