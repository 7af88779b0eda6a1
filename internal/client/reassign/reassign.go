// Package reassign lists, starts and throttles the moves of replicas between brokers and between a
// broker's log directories, and reads a cluster for the planner, package balance. The package has no state.
package reassign

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/balance"
	"sluice/internal/client"
)

// List returns the reassignments in progress.
func List(ctx context.Context, cl *kgo.Client) (kadm.ListPartitionReassignmentsResponses, error) {
	const attempt = "list reassignments"
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, cl) // without topics: all
	if err != nil {
		return nil, client.Failed(attempt, err, "")
	}
	if err := client.Refused(attempt, resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	moving := kadm.ListPartitionReassignmentsResponses{}
	for _, t := range resp.Topics {
		moving[t.Topic] = map[int32]kadm.ListPartitionReassignmentsResponse{}
		for _, p := range t.Partitions {
			moving[t.Topic][p.Partition] = kadm.ListPartitionReassignmentsResponse{
				Topic: t.Topic, Partition: p.Partition, Replicas: p.Replicas, AddingReplicas: p.AddingReplicas, RemovingReplicas: p.RemovingReplicas,
			}
		}
	}
	return moving, nil
}

// Topics returns the sorted topics of a plan.
func Topics(plan []balance.Placement) []string {
	var topics []string
	for _, p := range plan {
		topics = append(topics, p.Topic)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}
