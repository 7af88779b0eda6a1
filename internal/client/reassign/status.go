package reassign

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/client"
	"sluice/internal/client/balance"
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
	id := int(c.Brokers[at].ID)
	request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(id), ConfigNames: []string{balance.StatusConfig},
	}}}
	response, err := request.RequestWith(ctx, cl.Broker(id))
	if err != nil {
		return status, client.Failed(attempt, err, "")
	}
	for _, r := range response.Resources {
		if err := client.Refused(attempt, r.ErrorCode, r.ErrorMessage); err != nil {
			return status, err
		}
		for _, config := range r.Configs {
			if config.Name != balance.StatusConfig || client.Text(config.Value) == "" {
				continue
			}
			if err := json.Unmarshal([]byte(*config.Value), &status); err != nil {
				return status, client.Failed(attempt, err, "")
			}
		}
	}
	status.MarkGone(c)
	return status, nil
}
