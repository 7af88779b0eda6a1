package retention

import (
	"context"
	"errors"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/queuewire"
	"sluice/protocol/topicpartition"
)

// oneQueue is a cluster whose queue needs offset 7 of the topic t. It refuses the API with the given key.
type oneQueue struct{ refuses kmsg.Key }

func (c oneQueue) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	var code int16
	if kmsg.Key(request.Key()) == c.refuses {
		code = kerr.CoordinatorLoadInProgress.Code
	}
	switch request.(type) {
	case *kmsg.ListGroupsRequest:
		return &kmsg.ListGroupsResponse{ErrorCode: code, Groups: []kmsg.ListGroupsResponseGroup{{Group: "q", GroupType: "share"}}}, nil
	case *kmsg.DescribeConfigsRequest:
		configs := []kmsg.DescribeConfigsResponseResourceConfig{{Name: queuewire.Enable, Value: new("true")}}
		return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{ErrorCode: code, ResourceName: "q", Configs: configs}}}, nil
	}
	partitions := []kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{{StartOffset: 7}}
	topics := []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{{Topic: "t", Partitions: partitions}}
	return &kmsg.DescribeShareGroupOffsetsResponse{Groups: []kmsg.DescribeShareGroupOffsetsResponseGroup{{ErrorCode: code, GroupID: "q", Topics: topics}}}, nil
}

func TestFindNeeds_KeepsEveryRecordIfAQueueMayBeMissing(t *testing.T) {
	queued, other := topicpartition.Of("t", 0), topicpartition.Of("other", 0)
	needs, err := FindNeeds(t.Context(), oneQueue{}, []string{"t", "other"})
	if err != nil || needs.From(queued) != 7 || needs.From(other) != math.MaxInt64 {
		t.Errorf("without a refusal: %v, %v", needs, err)
	}
	for _, key := range []kmsg.Key{kmsg.ListGroups, kmsg.DescribeConfigs, kmsg.DescribeShareGroupOffsets} {
		needs, err := FindNeeds(t.Context(), oneQueue{key}, []string{"t", "other"})
		if !errors.Is(err, kerr.CoordinatorLoadInProgress) || needs.From(queued) != 0 || needs.From(other) != 0 {
			t.Errorf("%s is refused: %v, %v", key.Name(), needs, err)
		}
	}
}
