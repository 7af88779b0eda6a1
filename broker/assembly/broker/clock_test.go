package broker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/hooks"
	"sluice/broker/memnet"
	"sluice/internal/clock"
)

// TestClock_DrivesDataTimers advances only the injected clock. Retention, offset expiry and the
// transaction timeout must follow it, and the broker must stay registered.
func TestClock_DrivesDataTimers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		ctx, network, adjustable := t.Context(), new(memnet.Network), clock.NewAdjustable()
		b, err := Start(ctx, Config{
			Hooks: hooks.Hooks{Clock: adjustable},
			Dev:   true, Ephemeral: true, Network: network, Overrides: map[string]string{"offsets.retention.minutes": "10080"},
		})
		check(err)
		defer b.Stop(context.Background())
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Address()), kgo.Dialer(network.DialContext),
			kgo.AllowAutoTopicCreation(), kgo.TransactionalID("txn"), kgo.TransactionTimeout(10*time.Minute))
		check(err)
		defer client.Close()
		admin := kadm.NewClient(client)

		check(client.BeginTransaction())
		check(client.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
		offsets := kadm.Offsets{}
		offsets.AddOffset("t", 0, 1, -1)
		check(admin.CommitAllOffsets(ctx, "g", offsets))

		type state struct {
			lastStable, logStart int64
			committedTopics      int
		}
		for _, step := range []struct {
			advance time.Duration
			want    state
		}{
			{0, state{0, 0, 1}},
			{time.Hour, state{2, 0, 1}}, // the abort marker is at offset 1
			{8 * 24 * time.Hour, state{2, 2, 0}},
		} {
			adjustable.Advance(step.advance)
			synctest.Wait()
			r, err := b.slot.Node().Replicas().Get("t", 0)
			check(err)
			committed, err := admin.FetchOffsets(ctx, "g")
			check(err)
			if got := (state{r.LastStableOffset(), r.LogStartOffset(), len(committed)}); got != step.want {
				t.Errorf("after %s: %+v, want %+v", step.advance, got, step.want)
			}
			check(b.Ready())
		}
	})
}
