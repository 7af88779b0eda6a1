package partitions

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
)

// controller has the limit of a real one. Its Metadata response omits the topic "hidden".
type controller struct{ all, waiting kadm.TopicsSet }

func (c *controller) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	elect, ok := request.(*kmsg.ElectLeadersRequest)
	if !ok {
		var listed kmsg.MetadataResponse
		for _, t := range c.all.Sorted() {
			topic := kmsg.MetadataResponseTopic{Topic: &t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{Partition: p})
			}
			if t.Topic != "hidden" {
				listed.Topics = append(listed.Topics, topic)
			}
		}
		return &listed, nil
	}
	asked := elect.Topics
	if asked == nil {
		asked = electionRequest(c.waiting, false).Topics
	}
	var response kmsg.ElectLeadersResponse
	changes := 0
	for _, t := range asked {
		topic := kmsg.ElectLeadersResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			result := kmsg.ElectLeadersResponseTopicPartition{Partition: p, ErrorCode: kerr.ElectionNotNeeded.Code}
			if c.waiting.Lookup(t.Topic, p) {
				result.ErrorCode = 0
				changes++
			}
			topic.Partitions = append(topic.Partitions, result)
		}
		response.Topics = append(response.Topics, topic)
	}
	if changes > client.MaxChanges {
		return &kmsg.ElectLeadersResponse{ErrorCode: kerr.PolicyViolation.Code}, nil
	}
	for _, t := range asked {
		c.waiting.Delete(t.Topic, t.Partitions...)
	}
	return &response, nil
}

func TestElect_BeyondTheLimitOfOneRequest(t *testing.T) {
	const perTopic = client.MaxChanges * 3 / 4
	for _, named := range []bool{true, false} {
		c := &controller{kadm.TopicsSet{"settled": {0: {}}}, kadm.TopicsSet{}}
		for _, topic := range []string{"a", "hidden", "z"} {
			for p := range int32(perTopic) {
				c.all.Add(topic, p)
				c.waiting.Add(topic, p)
			}
		}
		var asked kadm.TopicsSet
		want := 3 * perTopic
		if named {
			asked = c.all
			want++ // the settled partition
		}
		results, err := Elect(t.Context(), c, asked, false)
		if err != nil || len(results) != want || len(c.waiting) > 0 {
			t.Errorf("named %v: %d results, want %d; %d topics wait; %v", named, len(results), want, len(c.waiting), err)
		}
	}
}
