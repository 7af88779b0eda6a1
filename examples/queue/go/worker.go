// Worker processes the jobs of a queue with franz-go.
//
//	go run ./examples/queue/go localhost:9092 jobs
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: worker BOOTSTRAP QUEUE [TOPIC]")
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.ShareGroup(os.Args[2]), kgo.ConsumeTopics(os.Args[len(os.Args)-1]),
		// A job's lock runs from its fetch, so take only what can be finished within one lock.
		kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict(),
		// An acknowledgement can wait for the fetch before it, and a key waits for the acknowledgement.
		kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		fetches.EachRecord(func(r *kgo.Record) { work(client, r) })
		if err := errors.Join(fetches.Err(), client.FlushAcks(ctx)); err != nil && ctx.Err() == nil {
			log.Print(err)
		}
	}
}

// work runs a job and renews its lock meanwhile. The renewals also keep the client from closing the
// connection as idle after 30 s, which would end the lock too.
func work(client *kgo.Client, r *kgo.Record) {
	interval := min(time.Until(r.AcquisitionDeadline())/3, 10*time.Second)
	done := make(chan kgo.AckStatus)
	go func() { done <- process(string(r.Value), r.DeliveryCount()) }()
	for {
		select {
		case status := <-done:
			r.Ack(status)
			return
		case <-time.After(interval):
			r.Ack(kgo.AckRenew)
			if err := client.FlushAcks(context.Background()); err != nil {
				log.Print(err)
			}
		}
	}
}

// process stands for the real work.
func process(job string, attempt int32) kgo.AckStatus {
	fmt.Println(job, "attempt", attempt)
	switch {
	case strings.HasPrefix(job, "slow"):
		time.Sleep(time.Second)
	case strings.HasPrefix(job, "invalid"):
		return kgo.AckReject // to the dead-letter topic
	case strings.HasPrefix(job, "flaky") && attempt < 3:
		return kgo.AckRelease // again after the back-off
	}
	return kgo.AckAccept
}
