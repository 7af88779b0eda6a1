package partlog

import "testing"

func TestReaders_Passed(t *testing.T) {
	type read struct {
		offset, atMs int64
		consumer     bool
	}
	var crowd []read
	for i := range int64(maxReaders + 1) {
		crowd = append(crowd, read{1000 - i, 1, true})
	}
	const none = -1
	for name, c := range map[string]struct {
		reads       []read
		nowMs, want int64
	}{
		"nobody":                         {nil, 1, none},
		"a consumer":                     {[]read{{10, 1, true}, {20, 2, true}}, 2, 20},
		"only a follower":                {[]read{{10, 1, false}}, 2, none},
		"a follower behind a consumer":   {[]read{{20, 1, true}, {10, 1, false}, {30, 2, true}}, 2, 10},
		"a consumer in a rebalance":      {[]read{{20, 1, true}, {10, 1, true}, {30, readerMs, true}}, readerMs, 10},
		"a consumer that has left":       {[]read{{20, 1, true}, {10, 1, true}, {30, readerMs, true}}, readerMs + 2, 30},
		"a follower after all consumers": {[]read{{10, 1, true}, {30, readerMs, false}}, readerMs + 2, none},
		"too many to follow":             {crowd, 2, none},
	} {
		var r readers
		for _, one := range c.reads {
			r.note(one.offset, one.atMs, one.consumer)
		}
		got, ok := r.passed(c.nowMs)
		if !ok {
			got = none
		}
		if got != c.want {
			t.Errorf("%s: passed %d, want %d", name, got, c.want)
		}
	}
}
