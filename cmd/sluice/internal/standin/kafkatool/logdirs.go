package kafkatool

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

// The JSON of kafka-log-dirs, with the fields in the order in which Kafka prints them.
type (
	logDirsReport struct {
		Brokers []brokerDirs `json:"brokers"`
		Version int          `json:"version"`
	}
	brokerDirs struct {
		Broker  int32    `json:"broker"`
		LogDirs []logDir `json:"logDirs"`
	}
	logDir struct {
		Partitions []logDirReplica `json:"partitions"`
		Error      *string         `json:"error"`
		LogDir     string          `json:"logDir"`
	}
	logDirReplica struct {
		Partition string `json:"partition"`
		Size      int64  `json:"size"`
		OffsetLag int64  `json:"offsetLag"`
		IsFuture  bool   `json:"isFuture"`
	}
)

func logDirs(ctx context.Context, in *invocation) error {
	brokerList := in.flags.String("broker-list", "", "only these brokers, as 1,2")
	topicList := in.flags.String("topic-list", "", "only these topics, as a,b")
	describe := func(ctx context.Context, c *connect.Client) error {
		brokers, err := liveBrokers(ctx, c, *brokerList)
		if err != nil {
			return err
		}
		in.printf("Querying brokers for log directories information\n")
		report := logDirsReport{Version: 1}
		for _, id := range brokers.NodeIDs() {
			dirs, err := c.Admin.DescribeBrokerLogDirs(ctx, id, nil)
			if err != nil {
				return c.Refused(fmt.Sprint("describe the log directories of broker ", id), err, "")
			}
			report.Brokers = append(report.Brokers, brokerDirs{id, reportDirs(dirs, splitList(*topicList))})
		}
		in.printf("Received log directory information from brokers %s\n", output.JoinIDs(brokers.NodeIDs()))
		return in.printJSON(report)
	}
	return in.runAction(ctx, in.connectionFlags("", ""), map[string]action{"describe": {run: describe}})
}

// splitList splits at commas and white space.
func splitList(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// liveBrokers returns the brokers of a --broker-list, or all if that is empty.
func liveBrokers(ctx context.Context, c *connect.Client, list string) (kadm.BrokerDetails, error) {
	live, err := c.Admin.ListBrokers(ctx)
	if err != nil || len(splitList(list)) == 0 {
		return live, c.Explain(err)
	}
	ids, err := parseIDs(strings.Join(splitList(list), ","), ",")
	if err != nil {
		return nil, fmt.Errorf("--broker-list: %w", err)
	}
	for _, id := range ids {
		if !slices.Contains(live.NodeIDs(), id) {
			return nil, fmt.Errorf("--broker-list: the cluster has no broker %d at the moment; it has %s", id, output.JoinIDs(live.NodeIDs()))
		}
	}
	return slices.DeleteFunc(live, func(b kadm.BrokerDetail) bool { return !slices.Contains(ids, b.NodeID) }), nil
}

func reportDirs(described kadm.DescribedLogDirs, topics []string) []logDir {
	dirs := []logDir{}
	for _, d := range described.Sorted() {
		dir := logDir{LogDir: d.Dir, Partitions: []logDirReplica{}}
		if errors.Is(d.Err, kerr.KafkaStorageError) {
			dir.Error = new("org.apache.kafka.common.errors.KafkaStorageException")
		} else if d.Err != nil {
			dir.Error = new(d.Err.Error())
		}
		for _, p := range d.Topics.Sorted() {
			if len(topics) == 0 || slices.Contains(topics, p.Topic) {
				dir.Partitions = append(dir.Partitions, logDirReplica{partitionName(p.Topic, p.Partition), p.Size, p.OffsetLag, p.IsFuture})
			}
		}
		dirs = append(dirs, dir)
	}
	return dirs
}
