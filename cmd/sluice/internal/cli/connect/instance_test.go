package connect

import (
	"strings"
	"testing"

	"sluice/protocol/ext/report"
)

func TestElsewhere(t *testing.T) {
	// The replies come in turn: an instance ID, "kafka" for a broker without one, or "denied".
	for name, test := range map[string]struct {
		asked, advertised, replies string
		want                       bool
	}{
		"a twin":                         {"localhost:29092", "localhost:9092", "a b a", true},
		"a tunnel":                       {"localhost:29092", "localhost:9092", "a a", false},
		"Kafka on the advertised port":   {"localhost:29092", "localhost:9092", "a kafka a", true},
		"Kafka on the published port":    {"localhost:29092", "localhost:9092", "kafka a kafka", true},
		"a tunnel to Kafka":              {"localhost:29092", "localhost:9092", "kafka kafka", false},
		"a name for this machine":        {"localhost:29092", "kafka:9092", "a b a", true},
		"another loopback address":       {"127.0.0.2:9092", "localhost:9092", "a b a", true},
		"another machine":                {"remote:9092", "localhost:9092", "a b a", true},
		"another machine and port":       {"remote:29092", "localhost:9092", "a b a", true},
		"two clusters":                   {"localhost:29092", "localhost:9092 localhost:9093", "a b a", true},
		"a restart":                      {"localhost:29092", "localhost:9092", "a b b", false},
		"a restart that has not ended":   {"localhost:29092", "localhost:9092", "a b denied", false},
		"no right to describe":           {"localhost:29092", "localhost:9092", "denied", false},
		"an unusable advertised address": {"localhost:29092", "localhost:9092", "a denied", false},
		"the advertised address":         {"127.0.0.2:9092", "127.0.0.2:9092", "", false},
		"another name for it":            {"127.0.0.1:9092", "localhost:9092", "", false},
		"one of the advertised":          {"localhost:9093", "localhost:9092 localhost:9093", "", false},
		"within a container":             {"localhost:9092", "kafka:9092", "", false},
		"a remote load balancer":         {"balancer:443", "kafka:9092", "", false},
	} {
		advertised, replies := strings.Fields(test.advertised), strings.Fields(test.replies)
		got := elsewhere(test.asked, advertised, func(string) Seed {
			if len(replies) == 0 {
				t.Fatalf("%s: a needless request", name)
			}
			reply := replies[0]
			replies = replies[1:]
			switch reply {
			case "denied":
				return Seed{}
			case "kafka":
				return Seed{Advertised: advertised[0]}
			}
			return Seed{Advertised: advertised[0], Facts: map[string]string{report.InstanceID.Name(): reply}}
		})
		if (got == advertised[0]) != test.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
