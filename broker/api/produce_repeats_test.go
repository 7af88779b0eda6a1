package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestNamesTwice(t *testing.T) {
	for _, test := range []struct {
		partitions []int32
		want       bool // true also where only dedupePartitions can tell
	}{
		{[]int32{0, 1, 2, 5000, 5001}, false},
		{[]int32{5, 0, 1023, 64, 4}, false},
		{[]int32{5, 0, 5}, true},
		{[]int32{0, 0}, true},
		{[]int32{1023, 64, 1023}, true},
		{[]int32{5000, 5000}, true},
		{[]int32{-1}, true},
		{nil, true},
	} {
		topic := kmsg.ProduceRequestTopic{Topic: "t"}
		for _, p := range test.partitions {
			topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p})
		}
		if got := mayHaveDuplicates(&kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{topic}}); got != test.want {
			t.Errorf("%v: %v", test.partitions, got)
		}
	}
}
