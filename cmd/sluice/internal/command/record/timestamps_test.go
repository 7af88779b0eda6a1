package record

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTimestampCheck_HiddenConfigs(t *testing.T) {
	var said strings.Builder
	now := time.Now()
	timestamps := &timestampCheck{warnings: &said, began: now}
	for i, timestamp := range []time.Time{{}, now, now.Add(-10 * time.Minute), now.Add(-2 * time.Hour), now.AddDate(-1, 0, 0)} {
		if err := timestamps.check(&kgo.Record{Topic: "t", Timestamp: timestamp}); err != nil {
			t.Fatal(err)
		}
		if old := i >= 3; old && strings.Count(said.String(), "the retention of t could not be checked") != 1 || !old && said.Len() > 0 {
			t.Errorf("after record %d: %q", i, said.String())
		}
	}
}
