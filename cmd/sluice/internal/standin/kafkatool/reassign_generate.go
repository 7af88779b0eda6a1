package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/replication/balance"
)

func (t *reassignTool) generate(ctx context.Context, c *connect.Client) error {
	file, err := readJSON[partitionEntry](t.topicsFile)
	if err := cmp.Or(t.require("topics-to-move-json-file", "broker-list"), err); err != nil {
		return err
	}
	var names []string
	for _, entry := range file.Topics {
		names = append(names, entry.Topic)
	}
	if len(names) == 0 || slices.Contains(names, "") {
		return fmt.Errorf(`%s: want {"topics":[{"topic":"orders"}]}`, t.topicsFile)
	}
	brokers, brokersErr := liveBrokers(ctx, c, t.brokers)
	racks, racksErr := t.racks(brokers)
	topics, topicsErr := c.Admin.ListTopicsWithInternal(ctx, names...)
	if err := cmp.Or(brokersErr, racksErr, c.Explain(topicsErr)); err != nil {
		return err
	}
	var current []balance.Placement
	for _, topic := range topics.Sorted() {
		if topic.Err != nil {
			return c.Refused("describe the topic "+topic.Topic, topic.Err, "")
		}
		for _, p := range topic.Partitions.Sorted() {
			if len(p.Replicas) > len(brokers) {
				return fmt.Errorf("%s has %d replicas, but --broker-list has fewer brokers", partitionName(p.Topic, p.Partition), len(p.Replicas))
			}
			current = append(current, balance.Placement{Topic: p.Topic, Partition: p.Partition, Before: p.Replicas})
		}
	}
	if err := t.printCurrent(ctx, c, "Current partition replica assignment\n", current); err != nil {
		return err
	}
	t.printf("Proposed partition reassignment configuration\n")
	return t.printPlan(balance.Spread(current, brokers.NodeIDs(), racks, 0), nil)
}

func (t *reassignTool) racks(brokers kadm.BrokerDetails) (map[int32]string, error) {
	racks := map[int32]string{}
	for _, b := range brokers {
		if b.Rack != nil && !t.ignoreRacks {
			racks[b.NodeID] = *b.Rack
		}
	}
	if len(racks) > 0 && len(racks) < len(brokers) {
		return nil, errors.New("only some brokers have a rack: add --disable-rack-aware")
	}
	return racks, nil
}

// printCurrent prints the plan that would restore the partitions' present replicas.
func (t *reassignTool) printCurrent(ctx context.Context, c *connect.Client, title string, plan []balance.Placement) error {
	current := slices.Clone(plan)
	partitions := kadm.TopicsSet{}
	for i, p := range current {
		current[i].Replicas = p.Before
		partitions.Add(p.Topic, p.Partition)
	}
	locations, _ := reassign.Locate(ctx, c.Client, partitions) // a replica that is not found gets "any"
	t.printf("%s", title)
	err := t.printPlan(current, locations)
	t.printf("\n")
	return err
}

func (t *reassignTool) printPlan(plan []balance.Placement, locations map[reassign.Replica]reassign.Location) error {
	type entry struct {
		Topic     string   `json:"topic"`
		Partition int32    `json:"partition"`
		Replicas  []int32  `json:"replicas"`
		LogDirs   []string `json:"log_dirs"`
	}
	var entries []entry
	for _, p := range plan {
		e := entry{Topic: p.Topic, Partition: p.Partition, Replicas: p.Replicas}
		for _, broker := range p.Replicas {
			location := locations[reassign.Replica{Topic: p.Topic, Partition: p.Partition, Broker: broker}]
			e.LogDirs = append(e.LogDirs, cmp.Or(location.Current, reassign.AnyDir))
		}
		entries = append(entries, e)
	}
	return t.printJSON(struct {
		Version    int     `json:"version"`
		Partitions []entry `json:"partitions"`
	}{1, entries})
}
