package tests

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/broker/memnet"
)

// extremes are the values tried for each type: its bounds, and those that can mean none or unlimited.
var extremes = map[string][]string{
	"short":  {"-32768", "-1", "0", "1", "32767"},
	"int":    {"-2147483648", "-1", "0", "1", "2147483647"},
	"long":   {"-9223372036854775808", "-1", "0", "1", "9223372036854775807"},
	"double": {"-1.7976931348623157E308", "0", "1.7976931348623157E308", "NaN"},
}

// useless lists the values that make any broker unusable, including Kafka.
var useless = map[string][]string{
	"default.replication.factor":             {"-2147483648", "-1", "0", "2147483647"}, // more than there are brokers, or none
	"group.initial.rebalance.delay.ms":       {"2147483647"},                           // the first member waits for 24 days
	"initial.broker.registration.timeout.ms": {"-2147483648", "-1", "0"},
	"internal.metadata.log.segment.bytes":    {"1"},
	"log.message.timestamp.before.max.ms":    {"0"}, // the record ages while the topic is created
	"max.connections":                        {"0"}, // a client needs several
	"message.max.bytes":                      {"0"},
	"num.partitions":                         {"2147483647"},
	"offset.metadata.max.bytes":              {"-2147483648", "-1", "0"}, // the client stores its member id there
	"offsets.topic.num.partitions":           {"2147483647"},
	"offsets.topic.replication.factor":       {"32767"},
	"offsets.topic.segment.bytes":            {"1"}, // a topic's segments are larger
	"socket.request.max.bytes":               {"1"},
}

// numericConfigs returns the effective numeric broker configs and their types, from the generated
// reference.
func numericConfigs(t *testing.T) map[string]string {
	var page bytes.Buffer
	if err := config.WriteMarkdown(&page); err != nil {
		t.Fatal(err)
	}
	found := map[string]string{}
	ofBrokers, _, _ := strings.Cut(page.String(), "\n## Topics\n")
	for line := range strings.SplitSeq(ofBrokers, "\n") {
		cells := strings.Split(line, " | ")
		if len(cells) < 6 || extremes[cells[1]] == nil {
			continue
		}
		found[strings.Trim(cells[0], "| `")] = cells[1]
	}
	if len(found) < 100 {
		t.Fatalf("only %d configs are found", len(found))
	}
	return found
}

// TestConfig_Extremes runs a broker with each numeric config at Kafka's bounds, to find overflows
// and mishandled -1 and 0. A job that is always due stops the fake clock and times the test out.
func TestConfig_Extremes(t *testing.T) {
	configs := numericConfigs(t)
	for turn, key := range slices.Sorted(maps.Keys(configs)) {
		accepted := slices.DeleteFunc(slices.Clone(extremes[configs[key]]), func(value string) bool {
			_, _, err := config.Load(config.Sources{Profile: config.DevProfile(), Overrides: map[string]string{key: value}})
			return err != nil // out of bounds, or in conflict with another config
		})
		if i := slices.Index(accepted, "1"); i > 0 {
			accepted = slices.Delete(accepted, i, i+1)
		}
		if len(accepted) == 0 {
			continue
		}
		for _, value := range brokertest.Sample(turn, accepted...) {
			t.Run(key+"="+value, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					if err, fails := useWith(t.Context(), key, value), slices.Contains(useless[key], value); fails != (err != nil) {
						t.Errorf("%v; an error is to be expected: %v", err, fails)
					}
				})
			})
		}
	}
}

// useWith starts a broker with one extra setting, then produces and consumes in a group before and
// after a pause.
func useWith(ctx context.Context, key, value string) (err error) {
	network := new(memnet.Network)
	b, err := broker.Start(ctx, broker.Config{Dev: true, Ephemeral: true, Network: network, Listen: "b:9092", Overrides: map[string]string{
		// Roll segments early, so that the background jobs have work.
		"log.cleanup.policy": "compact,delete", "log.roll.ms": "1000", "log.cleaner.backoff.ms": "1000", "log.initial.task.delay.ms": "1000",
		key: value,
	}}, brokertest.Addons...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Stop(ctx)) }()
	client, err := kgo.NewClient(kgo.SeedBrokers("b:9092"), kgo.Dialer(network.DialContext), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"),
		kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
	if err != nil {
		return err
	}
	defer client.Close()
	using, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for round := range 3 {
		want := fmt.Sprint(round)
		if err := client.ProduceSync(using, kgo.KeyStringRecord("k", want)).FirstErr(); err != nil {
			return fmt.Errorf("produce, round %d: %w", round, err)
		}
		fetches := client.PollFetches(using)
		if records := fetches.Records(); len(records) != 1 || string(records[0].Value) != want {
			return fmt.Errorf("round %d: consumed %d records: %w", round, len(records), fetches.Err0())
		}
		if err := client.CommitUncommittedOffsets(using); err != nil {
			return fmt.Errorf("commit, round %d: %w", round, err)
		}
		time.Sleep(2 * time.Second) // of fake time: segments have rolled
	}
	return nil
}
