package partitions

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/electwire"
)

func TestChoose(t *testing.T) {
	type logs = map[int32]electwire.Log
	log := func(epoch int32, end, highWatermark int64) electwire.Log {
		return electwire.Log{LastEpoch: epoch, LogEndOffset: end, HighWatermark: highWatermark}
	}
	gap := func(l electwire.Log) electwire.Log {
		l.Incomplete = true
		return l
	}
	for name, c := range map[string]struct {
		live   []int32
		logs   logs
		leader int32
		loss   string
	}{
		"equal logs":           {[]int32{1, 2}, logs{1: log(1, 9, 9), 2: log(1, 9, 9)}, 1, ""},
		"the longer log":       {[]int32{1, 2}, logs{1: log(1, 5, 5), 2: log(1, 9, 7)}, 2, ""},
		"the later epoch":      {[]int32{1, 2}, logs{1: log(1, 9, 4), 2: log(2, 6, 6)}, 2, ""},
		"two histories":        {[]int32{1, 2}, logs{1: log(1, 9, 9), 2: log(2, 6, 6)}, 2, "broker 1 has committed up to offset 9 in an earlier epoch"},
		"emptied by retention": {[]int32{1, 2}, logs{1: log(1, 5, 5), 2: {LastEpoch: -1, LogStartOffset: 9, LogEndOffset: 9}}, 2, ""},
		"a broker is down":     {[]int32{2}, logs{2: log(1, 5, 5)}, 2, "broker 1 is down"},
		"a broker is silent":   {[]int32{1, 2}, logs{2: log(1, 0, 0)}, 2, "broker 1 shows no log"},
		"no log at all":        {[]int32{1, 2}, nil, 1, "broker 1 shows no log, broker 2 shows no log"},
		"a gap, and a copy":    {[]int32{1, 2}, logs{1: gap(log(1, 9, 8)), 2: log(1, 8, 8)}, 2, "broker 1 has lost records"},
		"a gap, and no copy":   {[]int32{1, 2}, logs{1: gap(log(1, 9, 9)), 2: log(1, 3, 3)}, 1, "broker 1 has lost records"},
	} {
		var got Choice
		got.choose(kmsg.MetadataResponseTopicPartition{Replicas: []int32{1, 2}}, c.live, c.logs)
		if got.Leader != c.leader || got.Loss != c.loss || got.kafkasChoice != (c.leader == c.live[0]) {
			t.Errorf("%s: got %+v, want leader %d and loss %q", name, got, c.leader, c.loss)
		}
	}
}
