package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
)

// brokerEndpoints is the endpoint type with which DescribeCluster lists brokers.
const brokerEndpoints = 1

func cluster(ctx context.Context, in *invocation) error {
	conn := in.connectionFlags("b", "c")
	conn.controllerFlag("C")
	in.alias("command-config", "config")
	fenced := in.flags.Bool("include-fenced-brokers", false, "also list the endpoints of fenced brokers")
	selected, err := in.selectCommand(map[string]action{
		"cluster-id": {}, "api-versions": {}, "list-endpoints": {flags: []string{"include-fenced-brokers"}},
	}, map[string]string{
		"unregister": "use `sluice cluster unregister`", "unregister-controller": "use `sluice cluster unregister`",
	})
	switch {
	case err != nil:
		return err
	case conn.controllers != "" && (*fenced || selected == "api-versions"):
		return errors.New("api-versions and --include-fenced-brokers need --bootstrap-server")
	case selected == "api-versions":
		return conn.admin(ctx, in.printAPIVersions)
	}
	return conn.quorum(ctx, func(ctx context.Context, c connect.VoterClient) error {
		described, err := describeCluster(ctx, c, kmsg.DescribeClusterRequest{EndpointType: conn.endpointType(), IncludeFencedBrokers: *fenced})
		switch {
		case err != nil:
		case selected == "cluster-id":
			in.printf("Cluster ID: %s\n", described.ClusterID)
		default:
			in.printEndpoints(described.Brokers, conn.controllers != "")
		}
		return err
	})
}

func describeCluster(ctx context.Context, c connect.VoterClient, request kmsg.DescribeClusterRequest) (*kmsg.DescribeClusterResponse, error) {
	response, err := request.RequestWith(ctx, c.Route)
	if err != nil {
		return nil, c.Explain(err)
	}
	return response, client.Refused("describe the cluster", response.ErrorCode, response.ErrorMessage)
}

func (in *invocation) printEndpoints(nodes []kmsg.DescribeClusterResponseBroker, controllers bool) {
	row := func(id, host, port, rack any, state, kind string) {
		in.printf("%-10v %-25v %-10v %-10v ", id, host, port, rack)
		if !controllers {
			in.printf("%-10s ", state)
		}
		in.printf("%-15s\n", kind)
	}
	row("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE")
	slices.SortFunc(nodes, func(a, b kmsg.DescribeClusterResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	for _, n := range nodes {
		state, kind := "unfenced", "broker"
		if n.IsFenced {
			state = "fenced"
		}
		if controllers {
			kind = "controller"
		}
		row(n.NodeID, n.Host, n.Port, orNull(n.Rack), state, kind)
	}
}

// cub is the kafka-ready command of Confluent's utility belt.
func cub(ctx context.Context, in *invocation) error {
	conn := in.connectionFlags("b", "c")
	in.alias("command-config", "config")
	in.alias("bootstrap-server", "bootstrap_broker_list")
	if _, err := in.subcommand("kafka-ready"); err != nil {
		return err
	}
	if err := in.parse("EXPECTED_BROKERS", "TIMEOUT_SECONDS"); err != nil {
		return err
	}
	expected, expectedErr := strconv.Atoi(in.flags.Arg(0))
	seconds, secondsErr := strconv.Atoi(in.flags.Arg(1))
	if err := cmp.Or(expectedErr, secondsErr); err != nil {
		return fmt.Errorf("the broker count and the timeout must be integers: %w", err)
	}
	conn.timeout = time.Duration(seconds) * time.Second
	ctx, cancel := context.WithTimeout(ctx, conn.timeout)
	defer cancel()
	return conn.admin(ctx, func(ctx context.Context, c *connect.Client) error {
		return untilAnswered(ctx, func(ctx context.Context) error {
			metadata, err := c.Admin.BrokerMetadata(ctx)
			metadata.Brokers = connect.LiveBrokers(metadata.Brokers, metadata.Controller)
			if err == nil && len(metadata.Brokers) < expected {
				err = fmt.Errorf("expected %d brokers but found only %d", expected, len(metadata.Brokers))
			}
			return err
		})
	})
}

func brokerAPIVersions(ctx context.Context, in *invocation) error {
	conn := in.connectionFlags("", "")
	if err := in.parse(); err != nil {
		return err
	}
	return conn.admin(ctx, in.printAPIVersions)
}

func (in *invocation) printAPIVersions(ctx context.Context, c *connect.Client) error {
	metadata, err := c.Admin.BrokerMetadata(ctx)
	if err != nil {
		return err
	}
	versions, err := c.Admin.ApiVersions(ctx)
	if err != nil {
		return err
	}
	for _, b := range connect.LiveBrokers(metadata.Brokers, metadata.Controller) {
		in.printf("%s (id: %d rack: %s isFenced: false) -> %s\n", address(b), b.NodeID, orNull(b.Rack), formatVersions(versions[b.NodeID]))
	}
	return nil
}

// kafkaAPINames converts franz-go's names of APIs to Kafka's.
var kafkaAPINames = strings.NewReplacer("ID", "Id", "ACL", "Acl", "SASL", "Sasl", "SCRAM", "Scram", "PartitionAssignments", "PartitionReassignments")

func formatVersions(versions kadm.BrokerApiVersions) string {
	if versions.Err != nil {
		return "ERROR: " + versions.Err.Error()
	}
	var lines []string
	versions.EachKeySorted(func(key, oldest, newest int16) {
		line := fmt.Sprintf("\t%s(%d): %d", kafkaAPINames.Replace(kmsg.NameForKey(key)), key, oldest)
		if newest > oldest {
			line += fmt.Sprintf(" to %d", newest)
		}
		if request := kmsg.RequestForKey(key); request != nil {
			line += fmt.Sprintf(" [usable: %d]", min(newest, request.MaxVersion()))
		}
		lines = append(lines, line)
	})
	return "(\n" + strings.Join(lines, ",\n") + "\n)"
}

func address(b kadm.BrokerDetail) string { return net.JoinHostPort(b.Host, fmt.Sprint(b.Port)) }

func orNull(text *string) string {
	if text == nil {
		return "null"
	}
	return *text
}
