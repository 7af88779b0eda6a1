package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/wake"
	"sluice/protocol/ext/queuewire"
)

// MaxConcurrency is the most jobs that one call of Work runs at a time.
const MaxConcurrency = 256

// ErrLockLost means that the broker has not recorded a verdict, or may not have. The queue then
// treats the delivery as failed.
var ErrLockLost = errors.New("the lock was lost")

// Job is one delivery of a record.
type Job struct {
	*kgo.Record
	Queue    string
	Delivery int // 1 for the first
}

// Verdict is what becomes of a job. The values are Kafka's acknowledgement types.
type Verdict int8

// The verdicts.
const (
	Accept Verdict = 1 // finished
	Retry  Verdict = 2 // delivered again after the back-off, unless the deliveries are used up
	Reject Verdict = 3 // dead-lettered; retried if the queue has no dead letters
)

// Outcome is a handler's verdict, and for people the reason for it.
type Outcome struct {
	Verdict Verdict
	Reason  string
}

// WorkOptions configure Work. Only Handle is required.
type WorkOptions struct {
	Concurrency int // 1 if zero
	Max         int // stop after this many deliveries; zero means no limit
	// StartTimeout limits the search for the queue's topics; zero means no limit.
	StartTimeout time.Duration

	// Handle runs a job, on a goroutine of its own. An error means that no job can be run: Work
	// releases this one and stops.
	Handle func(Job) (Outcome, error)
	// Done is called once the broker has recorded an outcome, or with an error that wraps
	// ErrLockLost. Warn is called with a failure that Work will retry. Calls of the two never overlap.
	Done func(Job, Outcome, error)
	Warn func(error)
}

// worker is one member of a queue's share group.
//
// It sends the share requests itself, because franz-go's consumer accepts the unfinished records of
// one poll at the next, and so cannot fetch a job while another is running.
//
// Work's goroutine keeps the membership and finds the leaders. Each leader has a session, on a
// goroutine that sends all requests to that leader, and each job has a goroutine for its handler.
//
//  1. A session takes slots before it fetches, and asks for no more records than it took. A job
//     keeps its slot until its verdict has been sent. Every acquired job is therefore running.
//  2. Only a handler's verdict finishes a job. After any other end, the broker delivers it again.
//  3. On a stop, the sessions end first, each after its last job. The member leaves after them.
type worker struct {
	WorkOptions
	client *Client
	queue  string

	// stopping is done once no more jobs may be fetched. stop ends it.
	stopping context.Context
	stop     context.CancelFunc
	slots    chan struct{} // has a token for each job that may be fetched now
	stale    wake.Signal   // signalled by a session that doubts the leaders

	mu          sync.Mutex // also held during Done and Warn
	finished    int        // jobs whose slot has been given up
	failure     error      // the first error that stopped the worker
	lastWarning string     // suppresses repeats; cleared by a finished job
}

// Work runs a queue's jobs, and renews their locks meanwhile. When ctx is done it takes no more
// jobs, waits for the running ones and returns nil. It outlasts failures of brokers, but stops in
// the same way, with an error, if a handler fails or a permission is missing.
//
// It needs READ on the group and its topics. Only one call at a time may use a Kafka client,
// because a broker ties a share session to its connection.
func (c *Client) Work(ctx context.Context, name string, o WorkOptions) error {
	o.Concurrency = cmp.Or(o.Concurrency, 1)
	if o.Concurrency < 1 || o.Concurrency > MaxConcurrency {
		return fmt.Errorf("the concurrency must be from 1 to %d", MaxConcurrency)
	}
	if o.Max < 0 {
		return errors.New("the number of jobs must not be negative")
	}
	if o.Max > 0 {
		o.Concurrency = min(o.Concurrency, o.Max)
	}
	topics, err := c.workTopics(ctx, name, o.StartTimeout)
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	w := &worker{WorkOptions: o, client: c, queue: name, slots: make(chan struct{}, o.Concurrency), stale: wake.NewSignal()}
	w.stopping, w.stop = context.WithCancel(ctx)
	defer w.stop()
	w.returnSlots(o.Concurrency)
	newMember(w, topics).run(context.WithoutCancel(ctx))
	return w.failure
}

// workTopics returns a queue's topics, and starts the queue if that is needed. It does without the
// configs if it may not read them, so that a worker needs no DESCRIBE_CONFIGS.
func (c *Client) workTopics(ctx context.Context, name string, timeout time.Duration) (topics []string, err error) {
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	var r reading
	err = retryStep(ctx, func() (err error) {
		r, err = c.reading(ctx, name, nil)
		return err
	})
	topics = topicsOf(r.partitions)
	if err != nil || len(topics) > 0 && !r.notStarted {
		return topics, err
	}
	_, err = c.settings(ctx, name)
	err = cmp.Or(ignore(err, kerr.GroupAuthorizationFailed), r.denied)
	switch {
	case err != nil:
		return nil, err
	case !r.notStarted:
		return nil, refusal("work on queue "+name, kerr.TopicAuthorizationFailed, new("it has no topic that this user may read"))
	case len(topics) == 0, r.taken:
		return nil, r.errNotStarted(name)
	}
	return topics, retryStart(ctx, func() error { return c.TryStart(ctx, name) })
}

// keepUnlessDeadLettered turns a rejection into a retry, unless the job's leader confirms that it
// writes dead letters. It asks each time, because an SQS client can remove a redrive policy.
func (w *worker) keepUnlessDeadLettered(from source, rejected Outcome) Outcome {
	ctx, cancel := context.WithTimeout(context.Background(), workRequestTimeout)
	defer cancel()
	err := retryStep(ctx, func() error {
		partitions, err := w.client.partitions(ctx, w.queue, &queuewire.Inspect{})
		for _, p := range partitions {
			if p.Topic != from.topic || p.Partition != from.partition {
				continue
			}
			if p.DropsRejected {
				return ErrNoDeadLetters
			}
			return p.err
		}
		return cmp.Or[error](err, kerr.UnknownTopicOrPartition)
	})
	if err != nil {
		return Outcome{Retry, rejected.Reason + ", but " + err.Error()}
	}
	return rejected
}

// takeFreeSlots takes all slots that are free now, and returns their number.
func (w *worker) takeFreeSlots() (n int) {
	for {
		select {
		case <-w.slots:
			n++
		default:
			return n
		}
	}
}

func (w *worker) returnSlots(n int) {
	for range n {
		w.slots <- struct{}{}
	}
}

// finish reports a job, and frees its slot unless the other slots suffice to reach Max.
func (w *worker) finish(job Job, outcome Outcome, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.Done != nil {
		w.Done(job, outcome, err)
	}
	w.lastWarning = ""
	w.finished++
	switch {
	case w.Max == 0 || w.finished+w.Concurrency <= w.Max:
		w.returnSlots(1)
	case w.finished == w.Max:
		w.stop()
	}
}

// fail stops the worker with an error.
func (w *worker) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failure = cmp.Or(w.failure, err)
	w.stop()
}

// trouble handles a failed request: it stops the worker if a retry cannot help, and warns otherwise.
func (w *worker) trouble(err error) {
	if ignore(err, kerr.GroupAuthorizationFailed, kerr.TopicAuthorizationFailed, kerr.SaslAuthenticationFailed, kerr.UnsupportedVersion) == nil {
		w.fail(err)
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.Warn != nil && err.Error() != w.lastWarning {
		w.Warn(err)
	}
	w.lastWarning = err.Error()
}
