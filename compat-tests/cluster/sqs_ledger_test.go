package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

const (
	messageGroups = 8
	// sqsAttemptTimeout makes a client turn away from a paused node.
	sqsAttemptTimeout = 5 * time.Second
)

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

// sqsLedger runs the clients of a FIFO queue, which choose a node at random for each request. It
// checks that:
//   - every message whose send was confirmed is delivered;
//   - no message is delivered before a worker has finished its predecessor;
//   - no message is delivered again once its deletion is confirmed, although senders repeat sends.
type sqsLedger struct {
	t       *testing.T
	clients []*sqs.Client
	queue   string
	pause   time.Duration // of a sender after each message
	rush    *rush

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
		<-time.After(l.rush.shorten(l.pause))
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
			l.t.Errorf("%s: received %q in state %+v; before the receive it was %+v", l.queue, body, *g, before[group])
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
