package sqs

import (
	"context"
	"flag"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"sluice/compat-tests/sluicetest"
)

var jobs = flag.Int("jobs", 100_000, "the jobs of BenchmarkBesideElasticMQ's warm-up, and of its measurement")

const (
	loops     = 4
	batchSize = 10
	jobBytes  = 1024
)

// BenchmarkBesideElasticMQ compares the servers' CPU time for 1 KiB jobs, both in memory and warmed up.
// Four loops each send, receive and delete batches of ten. Run it with -benchtime 1x.
func BenchmarkBesideElasticMQ(b *testing.B) {
	b.ReportMetric(0, "ns/op")
	ours := measure(b, "sluice", startInMemory)
	theirs := measure(b, "elasticmq", func(b *testing.B) (string, *sluicetest.Program) { return startElasticMQ(b) })
	b.ReportMetric(ours/theirs, "cpu-ratio")
}

func startInMemory(b *testing.B) (url string, server *sluicetest.Program) {
	address := sluicetest.FreeAddress(b)
	command := []string{sluicetest.Binary(b), "serve", "--ephemeral", "--listen", "127.0.0.1:0", "--admin", "off", "--sqs", address}
	return "http://" + address, sluicetest.StartProgram(b, sluicetest.Program{Name: "Sluice", Command: command})
}

func startElasticMQ(b testing.TB, options ...string) (url string, server *sluicetest.Program) {
	classpath, address := sluicetest.InstallJava(b, "elasticmq/pom.xml", "out/elasticmq"), sluicetest.FreeAddress(b)
	host, port, _ := net.SplitHostPort(address)
	command := []string{
		"java", "-cp", classpath, "-Drest-sqs.bind-hostname=" + host, "-Drest-sqs.bind-port=" + port, // by default it binds every interface
		"-Dnode-address.host=" + host, "-Dnode-address.port=" + port, "-Drest-stats.enabled=false",
	}
	command = append(append(command, options...), "org.elasticmq.server.Main")
	return "http://" + address, sluicetest.StartProgram(b, sluicetest.Program{Name: "ElasticMQ", Command: command})
}

// measure returns a server's CPU seconds.
func measure(b *testing.B, name string, start func(*testing.B) (string, *sluicetest.Program)) float64 {
	url, server := start(b)
	defer server.Kill()
	client := endpoint{url: url}.client(password)
	var queue *sqs.CreateQueueOutput
	sluicetest.Eventually(b, patience, func(ctx context.Context) (err error) {
		queue, err = client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: new("jobs")})
		return err
	})
	runJobs(b, client, queue.QueueUrl)
	before, began := sluicetest.CPUSeconds(b, server.PID()), time.Now()
	runJobs(b, client, queue.QueueUrl)
	used := sluicetest.CPUSeconds(b, server.PID()) - before
	b.ReportMetric(float64(*jobs)/used, name+"-jobs/cpu-s")
	b.ReportMetric(float64(*jobs)/time.Since(began).Seconds(), name+"-jobs/s")
	return used
}

func runJobs(b *testing.B, client *sqs.Client, url *string) {
	var all sync.WaitGroup
	for range loops {
		all.Go(func() {
			for range *jobs / loops / batchSize {
				if err := runBatch(b.Context(), client, url); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

func runBatch(ctx context.Context, client *sqs.Client, url *string) error {
	send := &sqs.SendMessageBatchInput{QueueUrl: url}
	for i := range batchSize {
		send.Entries = append(send.Entries, types.SendMessageBatchRequestEntry{Id: new(fmt.Sprint(i)), MessageBody: new(strings.Repeat("x", jobBytes))})
	}
	if sent, err := client.SendMessageBatch(ctx, send); err != nil || len(sent.Failed) > 0 {
		return fmt.Errorf("sending: %+v, %v", sent, err)
	}
	remove := &sqs.DeleteMessageBatchInput{QueueUrl: url}
	for len(remove.Entries) < batchSize {
		received, err := client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: url, MaxNumberOfMessages: int32(batchSize - len(remove.Entries)), WaitTimeSeconds: 1})
		if err != nil {
			return err
		}
		for _, m := range received.Messages {
			remove.Entries = append(remove.Entries, types.DeleteMessageBatchRequestEntry{Id: new(fmt.Sprint(len(remove.Entries))), ReceiptHandle: m.ReceiptHandle})
		}
	}
	if removed, err := client.DeleteMessageBatch(ctx, remove); err != nil || len(removed.Failed) > 0 {
		return fmt.Errorf("deleting: %+v, %v", removed, err)
	}
	return nil
}
