package streams

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// Topics a and b are repartitioned into x and y, which are joined. The join comes first in the list.
func TestConfigure(t *testing.T) {
	for _, c := range []struct {
		x, y     int32 // fixed sizes
		existing map[string]int32
		want     string
	}{
		{0, 0, map[string]int32{"a": 2}, "Source topics b are missing."},
		{0, 0, map[string]int32{"a": 2, "b": 5}, "missing: store, x, y 5 5 5"},
		{3, 0, map[string]int32{"a": 2, "b": 5}, "missing: store, x, y 3 3 3"},
		{3, 4, map[string]int32{"a": 2, "b": 5}, "[{x=3, y=4}]"},
		{0, 0, map[string]int32{"a": 2, "b": 5, "store": 1}, "expected 5, found 1"},
		{0, 0, map[string]int32{"a": 2, "b": 5, "store": 5, "x": 5, "y": 5}, "map[0:{5 true} 1:{2 false} 2:{5 false}]"},
	} {
		layout, err := Configure([]logrecord.Subtopology{
			{
				SubtopologyID: "0", StateChangelogTopics: []kmsg.TopicInfo{{Topic: "store"}},
				RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "x", NumPartitions: c.x}, {Topic: "y", NumPartitions: c.y}},
				CopartitionGroups:       []logrecord.CopartitionGroup{{RepartitionSourceTopics: []int16{0, 1}}},
			},
			{SubtopologyID: "1", SourceTopics: []string{"a"}, RepartitionSinkTopics: []string{"x"}},
			{SubtopologyID: "2", SourceTopics: []string{"b"}, RepartitionSinkTopics: []string{"y"}},
		}, func(topic string) int32 { return c.existing[topic] })
		got := fmt.Sprint(layout.Subtopologies) + cmp.Or(layout.Problem, &Status{}).StatusDetail
		for _, topic := range layout.Missing {
			got += fmt.Sprint(" ", topic.NumPartitions)
		}
		if err != nil || !strings.HasSuffix(got, c.want) {
			t.Errorf("%v: got %q, %v", c, got, err)
		}
	}
}
