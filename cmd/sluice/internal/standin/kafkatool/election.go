package kafkatool

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/partitions"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

func leaderElection(ctx context.Context, in *invocation) error {
	f, conn := in.flags, in.connectionFlags("", "")
	in.alias("command-config", "admin.config")
	kind := f.String("election-type", "", "preferred or unclean")
	topic := f.String("topic", "", "the topic of --partition")
	partition := f.Int32("partition", 0, "the partition")
	file := f.String("path-to-json-file", "", `the partitions: {"partitions":[{"topic":"t","partition":0}]}`)
	f.Bool("all-topic-partitions", false, "all partitions that need an election")
	if err := in.parse(); err != nil {
		return err
	}
	scope, err := in.oneOf("topic", "path-to-json-file", "all-topic-partitions")
	electionType := strings.ToUpper(*kind)
	switch {
	case err != nil:
		return err
	case electionType != "PREFERRED" && electionType != "UNCLEAN":
		return errors.New("--election-type must be preferred or unclean")
	case f.Changed("topic") != f.Changed("partition"):
		return errors.New("--topic and --partition go together")
	}
	selected := kadm.TopicsSet{}
	switch scope {
	case "topic":
		selected.Add(*topic, *partition)
	case "path-to-json-file":
		entries, err := readPartitions(*file)
		if len(entries) == 0 { // an empty selection would stand for all partitions
			return err
		}
		for _, p := range entries {
			selected.Add(p.Topic, *p.Partition)
		}
	}
	return conn.admin(ctx, func(ctx context.Context, c *connect.Client) error {
		results, err := partitions.Elect(ctx, c.Client, selected, electionType == "UNCLEAN")
		if err != nil {
			return connect.Failure(c, err)
		}
		return in.printElections(electionType, results)
	})
}

func (in *invocation) printElections(electionType string, results []partitions.Election) error {
	var elected, unchanged, failures []string
	for _, e := range results {
		switch name := partitionName(e.Topic, e.Partition); {
		case e.Err == nil:
			elected = append(elected, name)
		case errors.Is(e.Err, kerr.ElectionNotNeeded):
			unchanged = append(unchanged, name)
		default:
			failures = append(failures, fmt.Sprintf("%s: %v", name, withMessage(e.Err, e.Message)))
		}
	}
	if elected != nil {
		in.printf("Successfully completed leader election (%s) for partitions %s\n", electionType, strings.Join(elected, ", "))
	}
	if unchanged != nil {
		in.printf("Valid replica already elected for partitions %s\n", strings.Join(unchanged, ", "))
	}
	for _, failure := range failures {
		in.printf("Error completing leader election (%s) for partition: %s\n", electionType, output.Clean(failure))
	}
	if failures != nil {
		return fmt.Errorf("%d replica(s) could not be elected", len(failures))
	}
	return nil
}
