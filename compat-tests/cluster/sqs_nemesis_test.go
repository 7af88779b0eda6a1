package cluster

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"sluice/compat-tests/sluicetest"
	"sluice/internal/addon/queue"
	"sluice/internal/contract/queuewire"
)

const (
	messageGroups = 8
	sqsWorkers    = 6
	// sqsAttemptTimeout makes a client turn away from a paused node.
	sqsAttemptTimeout = 5 * time.Second
)

// TestSQSUnderFaults kills, pauses and restarts brokers while SQS clients, which choose a node at random
// for each request, work through a FIFO queue. It checks that:
//   - every message whose send was confirmed is delivered;
//   - no message is delivered before a worker has finished its predecessor;
//   - no message is delivered again once its deletion is confirmed, although senders repeat sends.
func TestSQSUnderFaults(t *testing.T) {
	seed := cmp.Or(*seed, uint64(time.Now().UnixNano()))
	t.Logf("-rounds %d -seed %d", *rounds, seed)
	hosts := sluicetest.LoopbackHosts(t, 3)
	cluster := sluicetest.NewCluster(t, sluicetest.Layout{Hosts: hosts, Properties: append(slices.Clone(impatient),
		"offsets.topic.num.partitions=3", "share.coordinator.state.topic.num.partitions=3")})
	l := &sqsLedger{t: t, queue: topic, pause: 50 * time.Millisecond}
	for i, p := range cluster.Nodes {
		address := net.JoinHostPort(hosts[i].IP, "9324")
		p.Args = append(p.Args, "--sqs", address)
		l.clients = append(l.clients, openSQS(address))
	}
	cluster.Launch()
	cluster.WaitReady()
	n := &nemesis{trial: &trial{Cluster: cluster, client: open(t, cluster.Bootstrap())}, random: rand.New(rand.NewPCG(seed, 0)), harms: harms}
	t.Cleanup(n.client.Close)
	t.Cleanup(func() { n.keepData(t) })
	spec := queue.Spec{
		Name: topic, FIFO: true, Partitions: partitions, NoDeadLetters: true,
		Configs: map[string]string{queuewire.LockMs: "5000", queuewire.MaxDeliveries: "-1"},
	}
	if _, err := queue.NewClient(n.client).Create(t.Context(), spec); err != nil {
		t.Fatal(err)
	}

	var senders, workers sync.WaitGroup
	t.Cleanup(senders.Wait)
	t.Cleanup(workers.Wait)
	sending, stopSending := context.WithCancel(t.Context())
	defer stopSending()
	for group := range messageGroups {
		senders.Go(func() { l.send(sending, group) })
	}
	for range sqsWorkers {
		workers.Go(l.work)
	}
	for round := range *rounds {
		before := l.state()
		sluicetest.Until(t, 3*progressLimit, "progress of every message group", func() bool {
			return l.all(func(group int, now groupProgress) bool { return now.deleted > before[group].deleted+5 })
		})
		t.Logf("round %d: %s", round+1, n.harm(t))
	}
	stopSending()
	senders.Wait()
	sluicetest.Until(t, 3*progressLimit, "the delivery of every message", func() bool {
		return l.all(func(_ int, now groupProgress) bool { return now.finished == now.sent })
	})
	t.Logf("by group: %+v", l.state())
}

func openSQS(address string) *sqs.Client {
	url, client := httpEndpoint(address)
	return sqs.New(sqs.Options{
		Region: "us-east-1", BaseEndpoint: &url, HTTPClient: client, Retryer: aws.NopRetryer{},
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "app", SecretAccessKey: "secret"}, nil
		}),
	})
}

// groupProgress holds the highest numbers of a message group, whose messages count from 1.
type groupProgress struct {
	sent     int // confirmed
	finished int // a worker is about to delete it
	deleted  int // confirmed
}

type sqsLedger struct {
	t       *testing.T
	clients []*sqs.Client
	queue   string
	pause   time.Duration // of a sender after each message

	mu     sync.Mutex
	groups [messageGroups]groupProgress
}

func (l *sqsLedger) state() [messageGroups]groupProgress {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.groups
}

func (l *sqsLedger) all(holds func(int, groupProgress) bool) bool {
	for group, now := range l.state() {
		if !holds(group, now) {
			return false
		}
	}
	return true
}

func (l *sqsLedger) update(group int, change func(*groupProgress)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.groups[group])
}

// attempt makes a request of any node, and pauses after a failure.
func (l *sqsLedger) attempt(request func(context.Context, *sqs.Client) error) (ok bool) {
	ctx, cancel := context.WithTimeout(l.t.Context(), sqsAttemptTimeout)
	defer cancel()
	if request(ctx, l.clients[rand.IntN(len(l.clients))]) == nil {
		return true
	}
	<-time.After(50 * time.Millisecond)
	return false
}

// send repeats each message until it is confirmed, and only then looks whether to stop.
func (l *sqsLedger) send(sending context.Context, group int) {
	for number := 1; sending.Err() == nil; number++ {
		body := fmt.Sprint(group, " ", number)
		in := &sqs.SendMessageInput{
			QueueUrl: &l.queue, MessageBody: &body, MessageGroupId: new(fmt.Sprint(group)), MessageDeduplicationId: new(fmt.Sprint(group, "-", number)),
		}
		for confirmed := false; !confirmed && l.t.Context().Err() == nil; {
			confirmed = l.attempt(func(ctx context.Context, c *sqs.Client) error {
				_, err := c.SendMessage(ctx, in)
				return err
			})
		}
		l.update(group, func(g *groupProgress) { g.sent = number })
		<-time.After(l.pause)
	}
}

func (l *sqsLedger) work() {
	for l.t.Context().Err() == nil {
		before := l.state()
		var received *sqs.ReceiveMessageOutput
		ok := l.attempt(func(ctx context.Context, c *sqs.Client) (err error) {
			received, err = c.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: &l.queue, MaxNumberOfMessages: 2, WaitTimeSeconds: 2})
			return err
		})
		for i := 0; ok && i < len(received.Messages); i++ {
			l.finish(*received.Messages[i].Body, received.Messages[i].ReceiptHandle, before)
		}
	}
}

// finish judges a delivery by the state before its receive began, because a paused node can respond late.
func (l *sqsLedger) finish(body string, handle *string, before [messageGroups]groupProgress) {
	var group, number int
	if _, err := fmt.Sscan(body, &group, &number); err != nil {
		l.t.Errorf("received %q: %v", body, err)
		return
	}
	l.update(group, func(g *groupProgress) {
		if number > g.finished+1 || number <= before[group].deleted {
			l.t.Errorf("received %q in state %+v; before the receive it was %+v", body, *g, before[group])
		}
		g.finished = max(g.finished, number)
	})
	// The attempts end, because the handle may have expired. The message then comes again.
	for range 20 {
		deleted := l.attempt(func(ctx context.Context, c *sqs.Client) error {
			_, err := c.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: &l.queue, ReceiptHandle: handle})
			return err
		})
		if deleted {
			l.update(group, func(g *groupProgress) { g.deleted = max(g.deleted, number) })
			return
		}
	}
}
