package fetcher

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/internal/progress"
	"sluice/internal/wake"
	"sluice/replication/metadata"
	"sluice/replication/pull"
)

// Loop sends one plan's requests over a dedicated connection and passes back the responses.
type Loop struct {
	set    *Set
	at     loopKey
	client Client      // nil if driven externally
	wake   wake.Signal // capacity 1; signals a plan change
	cancel context.CancelFunc
	done   chan struct{} // closed when its goroutine has ended

	// Only the goroutine uses these.
	failing bool // the last request got no response
	size    responseSize

	mu struct {
		sync.Mutex
		plan    *pull.Plan
		stopped bool
	}
}

func (s *Set) startLoop(at loopKey) *Loop {
	l := &Loop{set: s, at: at, wake: wake.NewSignal(), size: responseSize{firstBytes}}
	l.mu.plan = pull.New(s.planSettings(at.leader))
	if s.options.Dial == nil {
		return l
	}
	l.client = s.options.Dial(fmt.Sprintf("broker-%d-fetcher-%d", s.options.NodeID, at.shard))
	l.done = make(chan struct{})
	var ctx context.Context
	ctx, l.cancel = context.WithCancel(context.Background())
	go l.run(ctx)
	return l
}

// Leader is the broker that the loop fetches from.
func (l *Loop) Leader() metadata.BrokerID { return l.at.leader }

// Next returns the next request; see pull.Plan.Next.
func (l *Loop) Next() (request kmsg.Request, waitMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.stopped {
		return nil, -1
	}
	return l.mu.plan.Next(l.set.options.NowMs())
}

// Answered handles the response or error for Next's request. A stopped loop ignores it.
func (l *Loop) Answered(request kmsg.Request, response kmsg.Response, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.mu.stopped {
		l.mu.plan.Answered(request, response, err, l.set.options.NowMs())
	}
}

// stop ends the loop and waits until it no longer uses any log.
func (l *Loop) stop() {
	l.mu.Lock()
	l.mu.stopped = true
	l.mu.Unlock()
	if l.client == nil {
		return
	}
	l.cancel()
	if err := l.client.Close(); err != nil {
		l.set.options.Log.Debug("closing a fetcher's connection", zap.Error(err))
	}
	<-l.done
}

// change modifies the plan and wakes the loop.
func (l *Loop) change(f func(p *pull.Plan)) {
	l.mu.Lock()
	f(l.mu.plan)
	l.mu.Unlock()
	l.wake.Notify()
}

func (l *Loop) run(ctx context.Context) {
	defer close(l.done)
	for ctx.Err() == nil {
		wait := l.round(ctx)
		if wait != 0 && !l.pause(ctx, wait) {
			return
		}
	}
}

// pause waits for waitMs (indefinitely if negative) or a plan change. It returns false if ctx ends.
func (l *Loop) pause(ctx context.Context, waitMs int64) bool {
	var after <-chan time.Time
	if waitMs > 0 {
		timer := time.NewTimer(time.Duration(waitMs) * time.Millisecond)
		defer timer.Stop()
		after = timer.C
	}
	select {
	case <-ctx.Done():
		return false
	case <-after:
	case <-l.wake:
	}
	return true
}

var errNoAddress = errors.New("the leader has no registered inter-broker endpoint: check inter.broker.listener.name")

// round sends one request and handles its response. It returns the delay before the next, as Next
// does.
func (l *Loop) round(ctx context.Context) (waitMs int64) {
	request, waitMs := l.Next()
	if request == nil {
		return waitMs
	}
	response, err := l.send(ctx, request)
	if ctx.Err() != nil {
		return 0
	}
	if err != nil && !l.failing { // a line for each retry would fill the log
		l.set.options.Log.Info("fetch from leader failed; retrying", zap.Int32("leader", int32(l.at.leader)), zap.Error(err))
	}
	l.failing = err != nil
	l.Answered(request, response, err)
	return 0
}

func (l *Loop) send(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	node, ok := l.set.options.Address(l.at.leader)
	if !ok {
		return nil, errNoAddress
	}
	ctx, cancel := progress.WithTimeout(ctx, time.Duration(l.set.options.Settings().SocketTimeoutMs)*time.Millisecond)
	defer cancel()
	fetch, isFetch := request.(*kmsg.FetchRequest)
	if isFetch {
		l.size.limit(fetch)
	}
	began := time.Now()
	response, err := l.client.Request(ctx, node, request)
	if fetched, ok := response.(*kmsg.FetchResponse); ok && isFetch && err == nil {
		l.size.learn(fetch, fetched, time.Since(began))
	}
	return response, err
}
