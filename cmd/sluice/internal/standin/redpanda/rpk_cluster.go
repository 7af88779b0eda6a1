package redpanda

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/adminport"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/retry"
)

const watchInterval = 200 * time.Millisecond

// clusterHealth reports the readiness of one node. Like rpk it asks the admin port, so it needs no
// Kafka login.
func clusterHealth(ctx context.Context, in *invocation) error {
	watch := in.flags.BoolP("watch", "w", false, "print every change")
	untilHealthy := in.flags.BoolP("exit-when-healthy", "e", false, "wait until the node is healthy")
	c, err := in.parse()
	if err != nil {
		return err
	}
	var printed []string
	for range retry.Every(watchInterval).Loop(ctx) {
		_, problem := adminport.Ask(ctx, http.MethodGet, in.adminAddress(c), "/ready", timeout)
		if code := exit.Code(problem); code == exit.Unreachable || code == exit.Usage {
			return problem
		}
		// The reason goes to standard error, where it cannot match a search for "true".
		rows := []string{"Healthy:\ttrue", "Unhealthy reasons:\t[]"}
		if problem != nil {
			rows = []string{"Healthy:\tfalse", "Unhealthy reasons:\t[not_ready]"}
		}
		if !slices.Equal(rows, printed) {
			in.printHeading("CLUSTER HEALTH OVERVIEW")
			if err := in.printTable(rows...); err != nil {
				return err
			}
			printed = rows
		}
		if !*watch && !*untilHealthy || *untilHealthy && problem == nil {
			return problem
		}
	}
	return ctx.Err()
}

func clusterInfo(ctx context.Context, in *invocation) error {
	cluster := in.flags.BoolP("print-cluster", "c", false, "print the cluster's id")
	brokers := in.flags.BoolP("print-brokers", "b", false, "print the brokers")
	topics := in.flags.BoolP("print-topics", "t", false, "print the topics")
	internal := in.flags.BoolP("print-internal-topics", "i", false, "print internal topics too")
	c, err := in.parse()
	if err != nil {
		return err
	}
	m, err := in.metadata(ctx, c, in.flags.Args())
	if err != nil {
		return err
	}
	all := !*cluster && !*brokers && !*topics
	err = in.printSections([]section{
		{all || *cluster, "CLUSTER", []string{client.Text(m.ClusterID)}},
		{all || *brokers, "BROKERS", brokerRows(m)},
		{(all || *topics || *internal) && len(m.Topics) > 0, "TOPICS", topicRows(summarize(m, all || *internal))},
	})
	if err != nil {
		return err
	}
	if len(connect.LiveBrokers(m.Brokers, m.ControllerID)) == 0 {
		return errors.New("the cluster has no live broker")
	}
	return nil
}

// brokerRows marks the controller with a star.
func brokerRows(m *kmsg.MetadataResponse) []string {
	rows := []string{"ID\tHOST\tPORT"}
	for _, b := range m.Brokers {
		star := ""
		if b.NodeID == m.ControllerID {
			star = "*"
		}
		rows = append(rows, fmt.Sprintf("%d%s\t%s\t%d", b.NodeID, star, b.Host, b.Port))
	}
	return rows
}

// metadata describes the named topics, or all. It creates none.
func (in *invocation) metadata(ctx context.Context, c connection, topics []string) (*kmsg.MetadataResponse, error) {
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := in.request(ctx, c, request)
	if err != nil {
		return nil, err
	}
	return response.(*kmsg.MetadataResponse), nil
}
