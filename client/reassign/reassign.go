// Package reassign lists, starts and throttles the moves of replicas between brokers and between a
// broker's log directories, and reads a cluster for the planner, package balance. The package has no state.
package reassign

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/internal/progress"
	"sluice/replication/balance"
)

// Moves are the reassignments in progress, by topic and partition.
type Moves = kadm.ListPartitionReassignmentsResponses

// List returns the reassignments in progress.
func List(ctx context.Context, cl kmsg.Requestor) (Moves, error) {
	const attempt = "list reassignments"
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, cl) // without topics: all
	if err != nil {
		return nil, client.Failed(attempt, err, "")
	}
	if err := client.Refused(attempt, resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	moving := Moves{}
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

// listTimeout bounds TryList, whose request waits for a controller.
const listTimeout = 2 * time.Second

// TryList is List for a description of topics, which must work without a controller or a right on the
// cluster. It returns nil after an error.
func TryList(ctx context.Context, cl kmsg.Requestor) Moves {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	moving, _ := List(ctx, cl)
	return moving
}

// Alter starts or cancels any number of reassignments. After an error, the responses are those of the
// requests that have succeeded.
func Alter(ctx context.Context, cl *kgo.Client, wanted kadm.AlterPartitionAssignmentsReq) (kadm.AlterPartitionAssignmentsResponses, error) {
	return alterInChunks(ctx, wanted, kadm.NewClient(cl).AlterPartitionAssignments)
}

type alterFunc func(context.Context, kadm.AlterPartitionAssignmentsReq) (kadm.AlterPartitionAssignmentsResponses, error)

func alterInChunks(ctx context.Context, wanted kadm.AlterPartitionAssignmentsReq, alter alterFunc) (kadm.AlterPartitionAssignmentsResponses, error) {
	partitions := kadm.TopicsSet{}
	for topic, assignments := range wanted {
		partitions.Add(topic, slices.Collect(maps.Keys(assignments))...)
	}
	all := kadm.AlterPartitionAssignmentsResponses{}
	for chunk := range client.Chunks(partitions) {
		var request kadm.AlterPartitionAssignmentsReq
		chunk.Each(func(topic string, p int32) { request.Assign(topic, p, wanted[topic][p]) })
		altered, err := alter(ctx, request)
		if err != nil {
			return all, err
		}
		progress.Made(ctx)
		for topic, responses := range altered {
			maps.Copy(responses, all[topic])
			all[topic] = responses
		}
	}
	return all, nil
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
