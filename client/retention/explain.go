package retention

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/timespan"
	"sluice/internal/units"
	"sluice/protocol/ext/queuewire"
)

// Explain says in one sentence for each topic when its records go, and why. It leaves out the topics
// whose configs it cannot read.
func Explain(ctx context.Context, kafka *kgo.Client, topics ...string) map[string]string {
	described, _ := describe(ctx, kafka, topics, nil)
	sentences := map[string]string{}
	for name, l := range described {
		sentences[name] = l.explain()
	}
	return sentences
}

func (l layers) explain() string {
	limits, own := l.limits(), l.own()
	span := func(ms int64) string { // Kafka's tools often spell "for ever" as the highest number
		return timespan.Format(time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond)
	}
	source := func(key string) string {
		if own[key] != "" {
			return "the topic's " + key
		}
		return "the brokers' default"
	}
	waits := map[bool]string{true: "once every queue has finished it", false: "even if a queue has not finished it"}
	var causes []string
	add := func(applies bool, format string, args ...any) {
		if applies {
			causes = append(causes, fmt.Sprintf(format, args...))
		}
	}
	add(limits.RetentionMs >= 0 && limits.RetainsFromWrite, "%s after both its timestamp and its first write (the built-in retention), %s",
		span(limits.RetentionMs), waits[limits.WaitsForQueues])
	add(limits.RetentionMs >= 0 && !limits.RetainsFromWrite, "%s after its timestamp (%s), %s", span(limits.RetentionMs), source("retention.ms"), waits[limits.WaitsForQueues])
	add(limits.FinishedMs > 0, "%s after its timestamp (%s), %s", span(limits.FinishedMs), source(queuewire.KeepFinishedMs), waits[true])
	add(limits.bytes >= 0, "when its partition exceeds %s (%s), %s", units.FormatSize(float64(limits.bytes)), source("retention.bytes"), waits[!limits.SizeRemoves(true)])
	add(strings.EqualFold(own[queuewire.DeleteOnAck], "true"), "once every group has finished it (delete on ack)")
	add(limits.compacts, "when a later one has its key (compaction)")
	if len(causes) == 0 {
		return fmt.Sprintf("Records stay at any age (%s).", source("retention.ms"))
	}
	if limits.AllNeeded {
		return "On this mirror's copy, a record that the source has deleted goes " + strings.Join(causes, "; or ") + "."
	}
	return "A record goes " + strings.Join(causes, "; or ") + "."
}
