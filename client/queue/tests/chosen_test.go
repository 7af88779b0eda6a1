package tests

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

// killJobs gives queue q the dead letters 0 to n-1, whose values are their offsets.
func killJobs(w *brokertest.Cluster, n int) (jobs []string) {
	for i := range n {
		jobs = append(jobs, fmt.Sprint(i))
	}
	w.CreateQueue(queue.Spec{Name: "q", Partitions: 1})
	w.Send("q", jobs...)
	worker := w.Worker("q", "q")
	w.Take(worker, strings.Join(jobs, " "), kgo.AckReject)
	worker.Close()
	w.Pass(time.Second)
	return jobs
}

func letters(offsets ...int64) (all []queue.Letter) {
	for _, offset := range offsets {
		all = append(all, queue.Letter{Offset: offset})
	}
	return all
}

func values(w *brokertest.Cluster) func([]queue.Message, error) []string {
	return func(messages []queue.Message, err error) (all []string) {
		w.Must(err)
		for _, m := range messages {
			all = append(all, string(m.Value))
		}
		return all
	}
}

// Whatever the mix of operations, each letter is dead, redriven once or purged.
func TestChosenLetters_Model(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		brokertest.Run(t, 1+2*int(seed%2), func(w *brokertest.Cluster) {
			ctx, random := w.Context(), rand.New(rand.NewPCG(seed, 0))
			dead, redriven := killJobs(w, 12), []string(nil)
			for len(dead) > 0 {
				at := random.IntN(len(dead))
				letter, err := queue.ParseLetter("0:" + dead[at])
				w.Must(err)
				chosen := []queue.Letter{letter, letter}
				moved := fmt.Sprintf("{1 0 %d} <nil>", len(dead)-1)
				switch random.IntN(3) {
				case 0:
					w.Equal(fmt.Sprint(w.Queues.PurgeLetters(ctx, "q", chosen)), "1 <nil>")
				case 1:
					w.Equal(fmt.Sprint(w.Queues.RedriveLetters(ctx, "q", chosen)), moved)
					redriven = append(redriven, dead[at])
				case 2:
					at = 0
					w.Equal(fmt.Sprint(w.Queues.Redrive(ctx, "q", queue.RedriveOptions{Max: 1})), moved)
					redriven = append(redriven, dead[at])
					w.Pass(time.Second) // for the transaction's markers
				}
				dead = slices.Delete(dead, at, at+1)
				d, err := w.Queues.Describe(ctx, "q")
				w.Equal(fmt.Sprint(d.Dead, err), fmt.Sprint(len(dead), nil))
				w.Equal(values(w)(w.Queues.PeekDead(ctx, "q", 20)), fmt.Sprint(dead))
			}
			w.Pass(time.Second)
			w.Equal(values(w)(w.Queues.Peek(ctx, "q", 20)), fmt.Sprint(redriven))
		})
	}
}

func TestChosenLetters_StayGoneAfterOffsetsExpireAndARestart(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		ctx := w.Context()
		killJobs(w, 6)
		w.Equal(fmt.Sprint(w.Queues.RedriveLetters(ctx, "q", letters(4, 1))), "{2 0 4} <nil>")
		w.Equal(fmt.Sprint(w.Queues.PurgeLetters(ctx, "q", letters(2))), "1 <nil>")
		w.Pass(3 * time.Minute)
		w.Restart(1)
		w.Pass(time.Second)
		w.Counts("q", "ready=2 dead=3")
		w.Equal(fmt.Sprint(w.Queues.Redrive(ctx, "q", queue.RedriveOptions{})), "{3 0 0} <nil>")
		w.Pass(time.Second) // for the transaction's markers
		w.Equal(values(w)(w.Queues.Peek(ctx, "q", 20)), "[1 4 0 3 5]")
	}, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=10000")
}

func TestChosenLetters_OnlyTheirOffsetsNeverExpire(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		var offsets kadm.Offsets
		for _, topic := range []string{"q", "dlq.q"} {
			offsets.Add(kadm.Offset{Topic: topic, LeaderEpoch: -1, Metadata: queuewire.SettledPrefix + "[]"})
		}
		for group, want := range map[string]string{"q.redrive": "[dlq.q]", "noqueue.redrive": "[]"} {
			w.Must(w.Admin.CommitAllOffsets(w.Context(), group, offsets))
			w.Pass(3 * time.Minute)
			kept, err := w.Admin.FetchOffsets(w.Context(), group)
			if !errors.Is(err, kerr.GroupIDNotFound) {
				w.Must(err)
			}
			w.Equal(fmt.Sprint(kept.Partitions().Topics()), want)
		}
	}, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=10000")
}

func TestChosenLetters_AMistakeChangesNothing(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		ctx := w.Context()
		const n = 2*queue.MaxSettledRuns + 4
		killJobs(w, n)
		w.Send("dlq.q", "foreign __dlq.errors.group=other")
		w.Must(w.Queues.PurgeLetters(ctx, "q", letters(0, 2)))
		for _, wrong := range []queue.Letter{{Offset: 0}, {Offset: 2}, {Offset: n}, {Offset: n + 1}, {Offset: -1}, {Partition: 1, Offset: 3}} {
			wantError(w, queue.ErrNoLetter)(w.Queues.RedriveLetters(ctx, "q", append(letters(1), wrong)))
			wantError(w, queue.ErrNoLetter)(w.Queues.PurgeLetters(ctx, "q", append(letters(1), wrong)))
		}
		var scattered []queue.Letter
		for offset := int64(4); offset < n; offset += 2 {
			scattered = append(scattered, queue.Letter{Offset: offset})
		}
		wantError(w, queue.ErrTooScattered)(w.Queues.PurgeLetters(ctx, "q", scattered))
		w.Counts("q", fmt.Sprint("dead=", n-1))

		w.Must(w.Queues.PurgeLetters(ctx, "q", scattered[1:]))
		w.Equal(fmt.Sprint(w.Queues.PurgeDead(ctx, "q")), fmt.Sprint(n-queue.MaxSettledRuns, nil))
		w.Counts("q", "")
	})
}
