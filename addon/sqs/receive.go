package sqs

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"sluice/addon/sqs/attribute"
	"sluice/addon/sqs/sqswire"
	"sluice/broker/share/jobcall"
	"sluice/internal/clock"
	"sluice/protocol/record"
)

type receiveInput struct {
	target
	MaxNumberOfMessages, VisibilityTimeout, WaitTimeSeconds *int64
	// Older clients ask for system attributes by the first list, and newer ones by the second.
	AttributeNames, MessageSystemAttributeNames []string
	MessageAttributeNames                       []string
	AttemptID                                   *string `json:"ReceiveRequestAttemptId"`
}

type receiveOutput struct {
	Messages []receivedMessage `json:",omitempty"`
}

type receivedMessage struct {
	MessageID              string `json:"MessageId"`
	ReceiptHandle          string
	MD5OfBody, Body        string
	Attributes             map[string]string  `json:",omitempty"`
	MD5OfMessageAttributes string             `json:",omitempty"`
	MessageAttributes      sqswire.Attributes `json:",omitempty"`
}

// delivery is a leased record.
type delivery struct {
	handle          sqswire.Receipt
	firstReceivedMs int64
	record          record.Record
	sqswire.Incoming
}

// bounded returns a numeric parameter, or its default.
func bounded(name string, value *int64, otherwise, low, high int64) (int64, error) {
	switch {
	case value == nil:
		return otherwise, nil
	case *value < low || *value > high:
		reason := "Must be between %d and %d, if provided."
		if name == "WaitTimeSeconds" {
			reason = "Must be >= %d and <= %d, if provided."
		}
		return 0, sqswire.Invalid(name, *value, fmt.Sprintf(reason, low, high))
	}
	return *value, nil
}

func (c *call) receiveMessage(in *receiveInput) (out receiveOutput, err error) {
	q, err := c.resolve(in.target)
	if err != nil {
		return out, err
	}
	count, countErr := bounded("MaxNumberOfMessages", in.MaxNumberOfMessages, 1, 1, maxBatchEntries)
	visibility, visibilityErr := bounded("VisibilityTimeout", in.VisibilityTimeout, q.Visibility, 0, attribute.MaxVisibility)
	wait, waitErr := bounded("WaitTimeSeconds", in.WaitTimeSeconds, q.Wait, 0, attribute.MaxWait)
	attempt, attemptErr := c.attempt(q, in.AttemptID)
	if err := cmp.Or(countErr, visibilityErr, waitErr, attemptErr); err != nil {
		return out, err
	}
	deliveries, err := c.receive(q, jobcall.Call{MaxRecords: count, LeaseMs: visibility * 1000, Attempt: attempt}, time.Duration(wait)*time.Second)
	if q.FIFO {
		deliveries = byGroup(deliveries)
	}
	systemNames := slices.Concat(in.AttributeNames, in.MessageSystemAttributeNames)
	for _, d := range deliveries {
		attributes := d.Attributes.Select(in.MessageAttributeNames)
		out.Messages = append(out.Messages, receivedMessage{
			MessageID: d.Origin.ID(), ReceiptHandle: d.handle.Encode(q.name), Body: d.Body, MD5OfBody: sqswire.BodyMD5(d.Body),
			Attributes: c.systemAttributes(q, &d, systemNames), MessageAttributes: attributes, MD5OfMessageAttributes: attributes.MD5(),
		})
	}
	return out, err
}

// attempt returns the jobcall.Call.Attempt of a ReceiveRequestAttemptId, which only a FIFO queue serves.
func (c *call) attempt(q *queue, id *string) (string, error) {
	switch {
	case id == nil || !q.FIFO:
		return "", nil
	case c.Config().SQSStrict() && !sqswire.IsID(*id):
		return "", sqswire.Invalid("ReceiveRequestAttemptId", fmt.Sprintf("%.200s", *id), "It can only include alphanumeric and punctuation characters. 1 to 128 in length.")
	case *id == "":
		return "", nil
	}
	// The leader keeps it, so its length is fixed. It includes the user, so that no user gets the handles of another.
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q%s", c.user.Name, *id))), nil
}

// byGroup puts each message group's deliveries together and in order. As on Amazon SQS, the groups that
// are retried come last.
func byGroup(deliveries []delivery) []delivery {
	rank := map[string]int{}
	for i, d := range slices.Backward(deliveries) {
		rank[d.GroupID] = i
		if d.handle.Deliveries > 1 {
			rank[d.GroupID] += len(deliveries)
		}
	}
	slices.SortStableFunc(deliveries, func(a, b delivery) int { return rank[a.GroupID] - rank[b.GroupID] })
	return deliveries
}

func (c *call) systemAttributes(q *queue, d *delivery, names []string) map[string]string {
	if len(names) == 0 {
		return nil
	}
	values := map[string]string{
		"SenderId":                         cmp.Or(d.SenderID, attribute.Account),
		"SentTimestamp":                    strconv.FormatInt(d.Origin.TimestampMs, 10),
		"ApproximateReceiveCount":          strconv.FormatInt(d.EarlierDeliveries+int64(d.handle.Deliveries), 10),
		"ApproximateFirstReceiveTimestamp": strconv.FormatInt(d.firstReceivedMs, 10),
		"MessageGroupId":                   d.GroupID,
		"MessageDeduplicationId":           d.DedupID,
		sqswire.TraceHeader:                d.TraceHeader,
	}
	if q.FIFO {
		values["SequenceNumber"] = sequenceNumber(d.handle.Offset)
	}
	if d.SourceQueue != "" {
		values["DeadLetterQueueSourceArn"] = c.arn(d.SourceQueue)
	}
	all := slices.Contains(names, "All")
	maps.DeleteFunc(values, func(name, value string) bool { return value == "" || !all && !slices.Contains(names, name) })
	return values
}

// receive leases records, and waits for some if there are none. A shutdown ends the wait early.
func (c *call) receive(q *queue, request jobcall.Call, wait time.Duration) (deliveries []delivery, err error) {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	defer context.AfterFunc(c.stopping, cancel)()
	c = c.within(ctx)
	deadline := c.Clock.Elapsed() + wait
	for polls := 0; err == nil && len(deliveries) == 0; polls++ {
		if polls > 1 { // other receivers are faster, or a leader cannot deliver what it has announced
			_ = clock.Sleep(ctx, c.Clock, backoff.First) // poll fails if ctx has ended
		}
		err = c.retry(q, func() error {
			deliveries, err = c.poll(q, request, deadline-c.Clock.Elapsed())
			if mayBeUnstarted(err) {
				return cmp.Or(c.start(q), err)
			}
			return err
		})
		if c.Clock.Elapsed() >= deadline {
			break
		}
	}
	if c.stopping.Err() != nil && wait > 0 {
		return deliveries, nil
	}
	return deliveries, err
}

// poll asks each leader in turn. If none has a record, it waits until one may have. It fails only if
// no leader responds, so the partitions that are available go on being served.
func (c *call) poll(q *queue, request jobcall.Call, wait time.Duration) ([]delivery, error) {
	shards, err := c.shards(q)
	if err != nil {
		return nil, err
	}
	waitMs := (max(wait, 0) + time.Millisecond - 1).Milliseconds()
	if len(shards) == 1 {
		request.WaitMs = waitMs
	}
	if request.Attempt != "" && len(shards) > 1 {
		// The first leader below would return new records, although another has those of the attempt.
		for _, s := range shards {
			result, batches, failure := c.lease(q, s, jobcall.Call{LeaseMs: request.LeaseMs, Attempt: request.Attempt})
			if failure == nil && len(result.Received) > 0 {
				return q.deliveries(s, result, batches)
			}
		}
	}
	responded, full := false, false
	for _, s := range shards {
		result, batches, failure := c.lease(q, s, request)
		if failure == nil && len(result.Received) > 0 {
			return q.deliveries(s, result, batches)
		}
		err = cmp.Or(err, failure)
		responded = responded || failure == nil
		full = full || result.Full
	}
	switch {
	case !responded:
		return nil, err
	case full && waitMs == 0 && !q.FIFO:
		return nil, sqswire.OverLimit.Errorf("The queue has %d messages in flight on a partition. Delete some before you receive more.", jobcall.MaxLeases)
	case len(shards) > 1 && waitMs > 0:
		c.awaitDeliverable(q, shards, waitMs)
	}
	return nil, c.ctx.Err()
}

// awaitDeliverable waits on all leaders at once. They lease nothing, because more than one might.
func (c *call) awaitDeliverable(q *queue, shards []shard, waitMs int64) {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	var waits sync.WaitGroup
	for _, s := range shards {
		waits.Go(func() {
			defer cancel()
			if _, _, err := c.within(ctx).callShard(q, s, jobcall.Receive, jobcall.Call{WaitMs: waitMs}, nil); err != nil {
				_ = clock.Sleep(ctx, c.Clock, backoff.Max) // then poll looks for the new leader
			}
		})
	}
	waits.Wait()
}

// deliveries pairs the leases of a result with their records. The batches may hold other records too.
func (q *queue) deliveries(s shard, result jobcall.Result, batches []byte) (found []delivery, err error) {
	leases := result.Received
	for len(batches) > 0 && len(leases) > 0 {
		var batch record.Batch
		batch, batches, err = record.Split(batches)
		if err != nil {
			return nil, err
		}
		for r, err := range batch.Records(0) {
			if err != nil {
				return nil, err
			}
			i := slices.IndexFunc(leases, func(l jobcall.Received) bool { return l.Offset == r.Offset })
			if i < 0 {
				continue
			}
			found = append(found, delivery{
				handle:          sqswire.Receipt{Topic: s.topic.ID, Partition: result.Partition, Lease: leases[i].For(&r)},
				firstReceivedMs: leases[i].FirstReceivedMs,
				record:          r,
				Incoming:        sqswire.FromRecord(q.headers, s.topic.Name, result.Partition, &r),
			})
			leases = leases[i+1:]
		}
	}
	return found, nil
}
