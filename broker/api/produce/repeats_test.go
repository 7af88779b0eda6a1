package produce

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMayRepeatPartitions(t *testing.T) {
	for _, test := range []struct {
		partitions []int32
		want       bool // true also where only dropRepeatedPartitions can tell
	}{
		{partitions: []int32{0, 1, 2, 5000, 5001}, want: false},
		{partitions: []int32{5, 0, 1023, 64, 4}, want: false},
		{partitions: []int32{5, 0, 5}, want: true},
		{partitions: []int32{0, 0}, want: true},
		{partitions: []int32{1023, 64, 1023}, want: true},
		{partitions: []int32{5000, 5000}, want: true},
		{partitions: []int32{-1}, want: true},
		{partitions: nil, want: true},
	} {
		topic := kmsg.ProduceRequestTopic{Topic: "t"}
		for _, p := range test.partitions {
			topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p})
		}
		if got := mayRepeatPartitions(&kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{topic}}); got != test.want {
			t.Errorf("%v: %v", test.partitions, got)
		}
	}
}
