package tests

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/queue"
)

var seeds = flag.Uint64("seeds", 2, "runs of TestQueue_Failovers")

// The properties of the core's model test, with real logs, clients and node restarts.
func TestQueue_Failovers(t *testing.T) {
	t.Parallel()
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			brokertest.Run(t, 3, func(w *brokertest.Cluster) { failovers(w, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func failovers(w *brokertest.Cluster, rng *rand.Rand) {
	w.CreateQueue(queue.Spec{Name: "q", Partitions: 3, Replicas: 3, FIFO: true, DeleteOnAck: true, Bind: []string{"0.*", "1.*"}, Backoff: 100 * time.Millisecond},
		"sluice.share.dedup.window.ms=3600000")
	due, ids, latest, done := map[int]time.Time{}, map[string]bool{}, map[string]int{}, map[string]bool{}
	worker := w.Worker("q", "q", kgo.ShareMaxRecords(5))
	work := func() {
		for _, r := range w.Poll(worker) {
			n, _ := strconv.Atoi(string(r.Value))
			if at, wanted := due[n]; !wanted || time.Now().Before(at) || n < latest[string(r.Key)] {
				w.Fatalf("job %d (wanted %v, due %v) after %d at %v", n, wanted, at, latest[string(r.Key)], time.Now())
			}
			status := []kgo.AckStatus{kgo.AckAccept, kgo.AckAccept, kgo.AckRelease, kgo.AckReject}[rng.IntN(4)]
			latest[string(r.Key)], done[string(r.Value)] = n, status == kgo.AckAccept
			r.Ack(status)
		}
	}
	for n := 1; n <= 200; n++ {
		key, delay := fmt.Sprint(rng.IntN(3), ".", rng.IntN(4)), time.Duration(rng.IntN(2))*time.Second
		id := fmt.Sprint(key, "-", rng.IntN(25))
		if key[0] != '2' && !ids[id] {
			ids[id], due[n] = true, time.Now().Add(delay).Truncate(time.Millisecond)
		}
		if w.Send("q", fmt.Sprintf("%s:%d dedup-id=%s delay-ms=%d", key, n, id, delay.Milliseconds())); n%5 == 0 {
			work()
		}
		if n%50 == 0 {
			w.RestartUnconverged(1 + rng.Int32N(3))
		}
	}
	for attempt := 0; ; attempt++ {
		if d, err := w.Queues.Describe(w.Context(), "q"); err == nil && d.Error == "" && d.Total() == 0 {
			break
		} else if attempt == 500 {
			w.Fatalf("stalled: %+v, %v", d, err)
		}
		work()
	}
	letters, err := w.Queues.PeekDead(w.Context(), "q", queue.MaxPeek)
	w.Must(err)
	for _, letter := range letters {
		done[string(letter.Value)] = true
	}
	for n := range due {
		if !done[strconv.Itoa(n)] {
			w.Errorf("job %d is neither accepted nor dead", n)
		}
	}
}
