package reassign

import (
	"context"
	"errors"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client"
)

// controller has the limit of a real one, and fails once it has served a number of requests.
type controller struct {
	serves int
	got    kadm.AlterPartitionAssignmentsReq
}

func (c *controller) alter(_ context.Context, request kadm.AlterPartitionAssignmentsReq) (kadm.AlterPartitionAssignmentsResponses, error) {
	if c.serves == 0 {
		return nil, kerr.NotController
	}
	c.serves--
	responses := kadm.AlterPartitionAssignmentsResponses{}
	for topic, assignments := range request {
		responses[topic] = map[int32]kadm.AlterPartitionAssignmentsResponse{}
		for p, replicas := range assignments {
			c.got.Assign(topic, p, replicas)
			responses[topic][p] = kadm.AlterPartitionAssignmentsResponse{Topic: topic, Partition: p}
		}
	}
	if len(responses.Sorted()) > client.MaxChanges {
		return nil, kerr.PolicyViolation
	}
	return responses, nil
}

func TestAlter_BeyondTheLimitOfOneRequest(t *testing.T) {
	const perTopic = client.MaxChanges * 3 / 4 // so that a request ends within a topic
	var wanted kadm.AlterPartitionAssignmentsReq
	for p := range int32(perTopic) {
		wanted.Assign("a", p, []int32{p})
		wanted.Assign("b", p, nil) // a cancellation
	}
	c := &controller{serves: 2}
	responses, err := alterInChunks(t.Context(), wanted, c.alter)
	if got := len(responses.Sorted()); err != nil || got != 2*perTopic || !reflect.DeepEqual(c.got, wanted) {
		t.Errorf("%d responses: %v", got, err)
	}

	c.serves = 1
	responses, err = alterInChunks(t.Context(), wanted, c.alter)
	if got := len(responses.Sorted()); !errors.Is(err, kerr.NotController) || got != client.MaxChanges {
		t.Errorf("%d responses before the failure: %v", got, err)
	}
}
