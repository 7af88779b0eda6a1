// Worker is a worker of queue q at franz-go's defaults. See defaultQueue for its jobs and its output.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.ShareGroup("q"), kgo.ConsumeTopics("q"))
	if err != nil {
		log.Fatal(err)
	}
	slowness, err := strconv.Atoi(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	for {
		jobs := client.PollFetches(context.Background()).Records()
		for _, job := range jobs {
			duration, _, _ := strings.Cut(string(job.Value), ",")
			durationMs, err := strconv.Atoi(duration)
			if err != nil {
				log.Fatal(err)
			}
			fmt.Println("ran", string(job.Value), "at", time.Now().UnixMilli())
			time.Sleep(time.Duration(durationMs*slowness) * time.Millisecond)
		}
		if len(jobs) > 0 {
			fmt.Println("finished at", time.Now().UnixMilli())
		}
	}
}
