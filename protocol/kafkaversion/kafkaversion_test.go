package kafkaversion

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]Version{
		"2.8": 208, "3.0": 300, "3.9.1": 309, "4.4.0": 404,
		"": 0, "3": 0, "2.7": 0, "3.10": 0, "3.9.": 0, "3.9.x": 0, "3.9.1.1": 0, "3.9-IV0": 0, "7.9": 0,
	} {
		if got, err := Parse(text); got != want || (err == nil) != (want != 0) {
			t.Errorf("%q: got %v, %v; want %v", text, got, err, want)
		}
	}
}

func TestServes(t *testing.T) {
	for _, test := range []struct {
		release Version
		key     kmsg.Key
		version int16
		want    bool
	}{
		{208, kmsg.Fetch, 12, true}, {208, kmsg.Fetch, 13, false}, {309, kmsg.Fetch, 0, true}, {400, kmsg.Fetch, 3, false},
		{309, kmsg.Produce, 0, true}, {404, kmsg.Produce, 2, false}, {404, kmsg.Produce, 3, true},
		{306, kmsg.ConsumerGroupHeartbeat, 0, false}, {307, kmsg.ConsumerGroupHeartbeat, 0, true},
	} {
		if got := BrokerOf(test.release).Serves(test.key, test.version); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
	if BrokerOf(0) != nil {
		t.Error("no release has a broker")
	}
}
