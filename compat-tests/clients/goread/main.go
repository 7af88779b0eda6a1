// Command goread is the franz-go, Sarama or kafka-go reader of TestRandomLogs, as its argument says.
// logs_read_test.go describes its input and output.
package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"sync"
	"time"

	"github.com/IBM/sarama"
	kafka "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	maxWait = 100 * time.Millisecond
	linger  = 300 * time.Millisecond
)

// A read is one line of the input, and the output for it.
type read struct {
	id, bootstrap, topic, isolation string
	fetchBytes                      int32
	start, last, end                int64

	output []byte
	finish func() // ends the read after the linger
}

func (r *read) committed() bool { return r.isolation == "read_committed" }

func (r *read) deliver(offset int64, key, value []byte) {
	size := len(value)
	if value == nil {
		size = -1
	}
	r.output = fmt.Appendf(r.output, " %d:%s:%d", offset, key, size)
	if offset >= r.last {
		r.finish()
	}
}

func main() {
	consume := map[string]func(context.Context, *read){"franz-go": franzGo, "sarama": saramaRead, "kafka-go": kafkaGo}[os.Args[1]]
	var reads sync.WaitGroup
	defer reads.Wait()
	slots := make(chan struct{}, 8)
	for {
		r := new(read)
		if _, err := fmt.Scan(&r.id, &r.bootstrap, &r.topic, &r.isolation, &r.fetchBytes, &r.start, &r.last, &r.end); err != nil {
			return
		}
		slots <- struct{}{}
		reads.Go(func() {
			ctx, cancel := context.WithCancel(context.Background())
			r.finish = func() { time.AfterFunc(linger, cancel) }
			if r.last < 0 {
				r.finish()
			}
			consume(ctx, r)
			fmt.Printf("%s%s\n", r.id, r.output)
			<-slots
		})
	}
}

func (r *read) check(err error) {
	if err != nil {
		log.Fatalf("%s: %v", r.id, err)
	}
}

func franzGo(ctx context.Context, r *read) {
	options := []kgo.Opt{
		kgo.SeedBrokers(r.bootstrap), kgo.ClientID(r.id), kgo.FetchMaxWait(maxWait),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.topic: {0: kgo.NewOffset().At(r.start)}}),
	}
	if r.committed() {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if r.fetchBytes > 0 {
		options = append(options, kgo.FetchMaxPartitionBytes(r.fetchBytes))
	}
	client, err := kgo.NewClient(options...)
	r.check(err)
	defer client.Close()
	for {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return
		}
		r.check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { r.deliver(record.Offset, record.Key, record.Value) })
	}
}

func saramaRead(ctx context.Context, r *read) {
	config := sarama.NewConfig()
	config.ClientID, config.Consumer.MaxWaitTime, config.Consumer.Return.Errors = r.id, maxWait, true
	if r.start%2 == 1 { // the others keep the default, which sends an older version of Fetch
		config.Version = sarama.V4_0_0_0
	}
	if r.committed() {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	if r.fetchBytes > 0 {
		config.Consumer.Fetch.Default = r.fetchBytes
	}
	consumer, err := sarama.NewConsumer([]string{r.bootstrap}, config)
	r.check(err)
	defer func() { r.check(consumer.Close()) }()
	partition, err := consumer.ConsumePartition(r.topic, 0, r.start)
	r.check(err)
	defer func() { r.check(partition.Close()) }()
	for {
		select {
		case message := <-partition.Messages():
			r.deliver(message.Offset, message.Key, message.Value)
		case err := <-partition.Errors():
			r.check(err)
		case <-ctx.Done():
			return
		}
	}
}

func kafkaGo(ctx context.Context, r *read) {
	// MaxWait is also the deadline of the response, and a quarter of it is left for the network.
	config := kafka.ReaderConfig{
		Brokers: []string{r.bootstrap}, Topic: r.topic, Dialer: &kafka.Dialer{ClientID: r.id}, MaxWait: maxWait, MaxBytes: int(r.fetchBytes),
	}
	if r.committed() {
		config.IsolationLevel = kafka.ReadCommitted
	}
	reader := kafka.NewReader(config)
	defer func() { r.check(reader.Close()) }()
	r.check(reader.SetOffset(r.start))
	for {
		message, err := reader.ReadMessage(ctx)
		if ctx.Err() != nil {
			return
		}
		r.check(err)
		if !bytes.HasPrefix(message.Key, []byte{0, 0}) { // it delivers transaction markers too
			r.deliver(message.Offset, message.Key, message.Value)
		}
	}
}
