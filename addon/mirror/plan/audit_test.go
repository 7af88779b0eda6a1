package plan

import (
	"maps"
	"testing"
	"time"

	"sluice/protocol/ext/mirror"
)

func TestBackfilledBefore(t *testing.T) {
	const hour, week = time.Hour, 7 * 24 * time.Hour
	for name, test := range map[string]struct {
		changed   map[string]string
		now, want time.Duration
	}{
		"the built-in retention":      {nil, 10 * week, 8*week - hour},
		"segments of an hour":         {map[string]string{"segment.ms": "3600000"}, 10 * week, 9*week - 2*hour},
		"segments that never roll":    {map[string]string{"segment.ms": "9223372036854775807"}, week, 0},
		"a retention from timestamps": {map[string]string{mirror.FromWriteKey: "false"}, 10 * week, 0},
		"a limit on the size":         {map[string]string{"retention.bytes": "9"}, 10 * week, 0},
	} {
		configs := map[string]string{
			"cleanup.policy": "delete", "retention.bytes": "-1", "retention.ms": mirror.BuiltInRetentionMs, mirror.FromWriteKey: "true",
		}
		maps.Copy(configs, test.changed)
		if got := BackfilledBefore(configs, test.now.Milliseconds()); got != test.want.Milliseconds() {
			t.Errorf("%s: got %d, want %d", name, got, test.want.Milliseconds())
		}
	}
}
