package queue

// A change of configs or partitions also applies to the jobs that wait. Like a shorter retention, one that
// drops or reorders them is carried out after a warning, which every front end gets from here.

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"sluice/client"
	"sluice/client/partitions"
	"sluice/internal/timespan"
	"sluice/internal/units"
	"sluice/protocol/ext/queuewire"
)

// builtInDeliveries is the limit of a queue that has none of its own, unless the brokers have another.
const builtInDeliveries = 5

// effects are the settings of a queue that decide whether a job runs, and in which order.
type effects struct {
	ttl, deliveries       int64 // math.MaxInt64 if there is no limit
	deadLetters           string
	dropsExpired, ordered bool
	keys, headers         string
	anyHeader             bool
	dedupHeader           string
	dedupContent          bool
}

func effectsOf(configs map[string]string) effects {
	limit := func(text string, unset int64) int64 {
		switch n, _ := strconv.ParseInt(text, 10, 64); { // the broker validates it
		case n < 0:
			return math.MaxInt64
		case n > 0:
			return n
		}
		return unset
	}
	return effects{
		ttl: limit(configs[queuewire.TTLMs], math.MaxInt64), deliveries: limit(queuewire.Deliveries.In(configs), builtInDeliveries),
		deadLetters:  configs[deadLetterTopicKey],
		dropsExpired: configs[deadLetterTopicKey] == "" || configs[queuewire.TTLAction] == "drop",
		ordered:      client.SameValue("true", configs[queuewire.KeyOrder]),
		keys:         configs[queuewire.FilterKey], headers: configs[queuewire.FilterHeaders], anyHeader: configs[queuewire.FilterMatch] == "any",
		dedupHeader: configs[queuewire.DedupHeader], dedupContent: client.SameValue("true", configs[queuewire.DedupContent]),
	}
}

// Forecast returns the warnings for a change of a group's configs, in which "" removes one. A group that is no
// queue, as far as the caller may know, has none.
func (c *Client) Forecast(ctx context.Context, name string, change map[string]string) (warnings []string) {
	ctx, cancel := client.WithHalfTheTime(ctx) // a silent leader must not use up the time of the change
	defer cancel()
	current, err := c.settings(ctx, name)
	if err != nil {
		return nil
	}
	before, after := effectsOf(current), effectsOf(changed(current, change))
	if before == after {
		return nil
	}
	d, err := c.Describe(ctx, name)
	warn := func(applies bool, format string, args ...any) {
		if applies {
			warnings = append(warnings, "with this change, queue "+name+" "+fmt.Sprintf(format, args...))
		}
	}
	warn(after.deadLetters == "" && after.deliveries != math.MaxInt64 && (before.deadLetters != "" || after.deliveries < before.deliveries),
		"drops a job after its last delivery, because it has no dead-letter topic")
	warn(after.deadLetters != before.deadLetters && d.Dead > 0 && !d.toQueue,
		"leaves %s in topic %s, where a redrive does not find them", units.Count(d.Dead, "dead letter"), before.deadLetters)

	jobs := waitingJobs(d, err)
	if jobs == "" {
		return warnings
	}
	fate := "make dead letters of"
	if after.dropsExpired {
		fate = "drop"
	}
	warn(after.ttl < before.ttl || after.ttl != math.MaxInt64 && after.dropsExpired && !before.dropsExpired,
		"may %s %s: those older than %s", fate, jobs, timespan.Format(time.Duration(after.ttl)*time.Millisecond))
	warn(after.keys != "" && after.keys != before.keys || after.headers != "" && (after.headers != before.headers || before.anyHeader && !after.anyHeader),
		"may skip %s for good: those that its new binding does not match", jobs)
	warn(after.dedupHeader != "" && after.dedupHeader != before.dedupHeader || after.dedupContent && !before.dedupContent,
		"may drop %s: those that duplicate an earlier job", jobs)
	warn(before.ordered && !after.ordered, "may run %s out of their keys' order", jobs)
	return warnings
}

// waitingJobs words the number of a queue's unfinished jobs, or returns "" if it has none.
func waitingJobs(d Description, err error) string {
	switch {
	case err != nil || d.Error != "":
		return "waiting jobs, which cannot be counted,"
	case d.Total() == 0:
		return ""
	}
	return units.Count(d.Total(), "waiting job")
}

// ForecastGrowth returns the warnings for adding partitions to a topic, which moves keys away from their
// earlier jobs and records. It knows only the queues that the caller may see.
func (c *Client) ForecastGrowth(ctx context.Context, topic string) (warnings []string) {
	ctx, cancel := client.WithHalfTheTime(ctx)
	defer cancel()
	listed, _, _ := c.listGroups(ctx, queuewire.Using{Topics: []string{topic}}) // the change itself needs no such right
	var names []string
	for _, g := range listed {
		if g.ProtocolType == "share" {
			names = append(names, g.Group)
		}
	}
	slices.Sort(names)
	queues, _ := c.DescribeAll(ctx, names)
	for _, d := range queues {
		if jobs := waitingJobs(d, nil); jobs != "" && effectsOf(d.Configs).ordered && slices.Contains(d.Topics, topic) {
			warnings = append(warnings, fmt.Sprintf("with more partitions, queue %s may run a key's new jobs before %s; let its workers finish those first", d.Name, jobs))
		}
	}
	if len(warnings) > 0 {
		return warnings
	}
	if warning := partitions.GrowthWarning(ctx, c.kafka, topic); warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings
}
