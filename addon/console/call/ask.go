package call

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// A page combines the responses of all brokers, and must not wait for a slow one:
//
//  1. Once the first broker has responded, the others get as long again, and at least patience.
//  2. A broker that misses this is late. Its request goes on in the background until BrokerTimeout.
//  3. In its place the page gets that broker's last response to the same question, if it is recent.
//     So a broker that is always slow appears with a delay, and a silent one as unreachable.
//  4. The next page waits only for lateWait for a broker that was late, until it is prompt again.
//  5. A late broker gets an optional question again only when it has responded or timed out. Pages
//     poll, so the requests would otherwise pile up, each with its memory, and make each other later.
//
// A call that changes something is patient: it waits for every broker, and uses no earlier response.
const (
	BrokerTimeout = 3 * time.Second
	patience      = 200 * time.Millisecond
	lateWait      = 20 * time.Millisecond

	answerLifetime = 10 * time.Second
	maxAnswers     = 512
)

// Question is a request to several brokers.
type Question[T any] struct {
	// Key identifies the question. It includes the user, unless the response is the same for all.
	Key string
	// Optional means that the page would rather have no response than wait for the first.
	Optional bool
	// Ask may outlive the call's context, and must use its own. Other calls may share its result, so
	// nobody may change that.
	Ask func(ctx context.Context, broker int32) (T, error)
}

// UserKey returns the key of a question whose responses depend on the user's ACLs.
func (c *Call) UserKey(subject string, arguments ...any) string {
	return fmt.Sprintf("%s %#v %#v", subject, c.user, arguments)
}

// AskAll asks every unfenced broker. It returns the results by broker, and the brokers without one.
func (q Question[T]) AskAll(c *Call) (results map[int32]T, missing []int32) {
	return q.AskSome(c, c.Brokers)
}

func (q Question[T]) AskSome(c *Call, brokers []int32) (results map[int32]T, missing []int32) {
	results, pending := q.await(c, brokers, q.send(c, brokers))
	for _, broker := range brokers {
		if slices.Contains(pending, broker) && !c.Patient {
			if earlier, recent := c.answers.missed(answerKey{q.Key, broker}).(T); recent {
				results[broker] = earlier
			}
		}
		if _, found := results[broker]; !found {
			missing = append(missing, broker)
		}
	}
	return results, missing
}

type response[T any] struct {
	broker int32
	value  T
	err    error
}

// send starts the requests, except as rule 5 says. Each delivers one response, whether or not anybody
// still waits.
func (q Question[T]) send(c *Call, brokers []int32) <-chan response[T] {
	responses, start := make(chan response[T], len(brokers)), time.Now()
	for _, broker := range brokers {
		key := answerKey{q.Key, broker}
		if q.Optional && !c.Patient && c.answers.overdue(key) {
			continue
		}
		finished := c.answers.begin(key)
		c.background.Go(func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(c), BrokerTimeout)
			defer cancel()
			value, err := q.Ask(ctx, broker)
			finished()
			switch {
			case err == nil:
				c.answers.put(key, value, time.Since(start) < patience)
			case !errors.Is(ctx.Err(), context.DeadlineExceeded): // a failure is news; silence is not
				c.answers.forget(key)
			}
			responses <- response[T]{broker, value, err}
		})
	}
	return responses
}

// await collects responses for as long as the rules above allow, and returns who has not responded.
func (q Question[T]) await(c *Call, brokers []int32, responses <-chan response[T]) (results map[int32]T, pending []int32) {
	results, pending = map[int32]T{}, slices.Clone(brokers)
	start, limit := time.Now(), BrokerTimeout
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for len(pending) > 0 {
		if !c.Patient && (q.Optional || len(results) > 0) {
			elapsed := time.Since(start)
			more := max(patience, elapsed)
			if c.answers.allLate(q.Key, pending) {
				more = lateWait
			}
			limit = min(limit, elapsed+more)
			timer.Reset(limit - elapsed)
		}
		select {
		case r := <-responses:
			pending = slices.DeleteFunc(pending, func(broker int32) bool { return broker == r.broker })
			if r.err == nil {
				results[r.broker] = r.value
			}
		case <-timer.C:
			return results, pending
		case <-c.Done():
			return results, pending
		}
	}
	return results, nil
}

// answers remembers the brokers' recent responses. The zero value is ready to use.
type answers struct {
	mu      sync.Mutex
	entries map[answerKey]*answer // at most maxAnswers; a timer removes each one that is not used
}

type answerKey struct {
	question string
	broker   int32
}

type answer struct {
	value    any // nil until a response arrives
	received time.Time
	late     bool // set by missed, and cleared by a prompt response
	running  int  // the requests that have begun and not finished
	expiry   *time.Timer
}

// useLocked returns the entry of a key. If there is no room for it, the entry is not kept.
func (a *answers) useLocked(key answerKey) *answer {
	if e := a.entries[key]; e != nil {
		e.expiry.Reset(answerLifetime)
		return e
	}
	e := new(answer)
	if a.entries == nil {
		a.entries = map[answerKey]*answer{}
	}
	if len(a.entries) < maxAnswers {
		e.expiry = time.AfterFunc(answerLifetime, func() { a.forget(key) })
		a.entries[key] = e
	}
	return e
}

// begin counts a request as running until the caller calls finished.
func (a *answers) begin(key answerKey) (finished func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	e := a.useLocked(key)
	e.running++
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		e.running--
	}
}

// overdue reports whether a late broker still works on the question.
func (a *answers) overdue(key answerKey) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	e := a.entries[key]
	return e != nil && e.late && e.running > 0
}

func (a *answers) put(key answerKey, value any, prompt bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	e := a.useLocked(key)
	e.value = value
	e.received = time.Now()
	e.late = e.late && !prompt
}

// missed marks a broker as late, and returns its last response if that is recent, or else nil.
func (a *answers) missed(key answerKey) any {
	a.mu.Lock()
	defer a.mu.Unlock()
	e := a.useLocked(key)
	e.late = true
	if time.Since(e.received) > answerLifetime {
		e.value = nil
	}
	return e.value
}

func (a *answers) allLate(question string, brokers []int32) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !slices.ContainsFunc(brokers, func(broker int32) bool {
		e := a.entries[answerKey{question, broker}]
		return e == nil || !e.late
	})
}

func (a *answers) forget(key answerKey) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if e := a.entries[key]; e != nil {
		e.expiry.Stop()
		delete(a.entries, key)
	}
}
