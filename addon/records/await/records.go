package await

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/pipeline"
	"sluice/client"
	"sluice/client/offsets"
	"sluice/internal/units"
)

// Records describes what a topic must hold.
type Records struct {
	Topic string
	// Count is the least number of committed records, from the beginning of the topic. With 0, the topic
	// need only exist and have its leaders.
	Count int64
	// Selector chooses the records that count. One on which its filter fails does not. Its Decode runs only
	// for a Filter, and an error of that ends the wait.
	pipeline.Selector
}

// Topic waits until a topic has the records. It holds one fetch in memory.
func Topic(ctx context.Context, cl *kgo.Client, want Records) error {
	err := untilRecords(ctx, cl, want)
	if unmet, timedOut := errors.AsType[*Unmet](err); timedOut {
		unmet.forRecords = true
	}
	return err
}

func untilRecords(ctx context.Context, cl *kgo.Client, want Records) error {
	if want.Count < 0 {
		return errors.New("the number of records must not be negative")
	}
	err := poll(ctx, func() error {
		_, err := offsets.Select(ctx, cl, offsets.Selection{want.Topic: nil}, offsets.HighWatermark)
		return err
	})
	if err != nil || want.Count == 0 {
		return err
	}
	// A short metadata age finds the partitions that are added meanwhile.
	consumer, err := kgo.NewClient(append(slices.Clone(cl.Opts()), kgo.ConsumeTopics(want.Topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(pauses.Max), kgo.MetadataMinAge(pauses.First), kgo.MetadataMaxAge(time.Second))...)
	if err != nil {
		return err
	}
	defer consumer.Close()
	if want.Filter == nil {
		want.Decode = nil
	}
	t := tally{Records: want}
	for t.matches < want.Count {
		if ctx.Err() != nil {
			return &Unmet{Seen: summarize([]error{t.describe(), heldBack(ctx, cl, want.Topic)}), Cause: context.Cause(ctx)}
		}
		notify(ctx, t.describe())
		if err := t.add(ctx, consumer.PollFetches(ctx)); err != nil && !ended(ctx) {
			return err
		}
	}
	return nil
}

// A tally counts the records of one wait.
type tally struct {
	Records
	read, matches int64
	last          *kgo.Record // the last record that did not match, decoded
	problem       error       // the last failure of a fetch
}

func (t *tally) add(ctx context.Context, fetches kgo.Fetches) error {
	for _, failure := range fetches.Errors() {
		err := client.Failed("read topic "+t.Topic, failure.Err, "")
		if lasting(err) || ended(ctx) {
			return err
		}
		t.problem = err
	}
	for r := range fetches.RecordsAll() {
		if err := t.count(ctx, r); err != nil || t.matches == t.Count {
			return err
		}
	}
	return nil
}

func (t *tally) count(ctx context.Context, r *kgo.Record) error {
	client.RepairTimestamp(r)
	choice, err := t.Select(ctx, r)
	if err != nil {
		return err
	}
	t.read++
	if choice.Chosen {
		t.matches++
	} else if choice.Failure == nil {
		t.last = choice.Record
	}
	return nil
}

func (t *tally) describe() error {
	text := fmt.Sprintf("topic %s has %d of %s", t.Topic, t.matches, units.Count(t.Count, "record"))
	if t.Filter != nil {
		text = fmt.Sprintf("topic %s has %d of %s, among %d", t.Topic, t.matches, units.Count(t.Count, "matching record"), t.read)
	}
	if t.last != nil {
		text += fmt.Sprintf("; the last other one has the key %s and the value %s", quote(t.last.Key, 80), quote(t.last.Value, 200))
	}
	if failed := t.Err(); failed != nil {
		text += fmt.Sprintf("; %s, such as %v", strings.ReplaceAll(failed.Error(), "\n", " and "), cmp.Or(t.Unfiltered.First, t.Undecoded.First))
	}
	if t.problem != nil {
		return fmt.Errorf("%s; %w", text, t.problem)
	}
	return errors.New(text)
}

// quote shows the first characters of a key or value.
func quote(data []byte, characters int) string {
	if data == nil {
		return "null"
	}
	return fmt.Sprintf("%.*q", characters, data)
}
