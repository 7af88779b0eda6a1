package route

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"sync"
	"time"

	"sluice/broker/web/guard"
)

const (
	// eventTimeout disconnects a caller that has stopped reading.
	eventTimeout = 30 * time.Second
	// keepAliveInterval is well below the time after which proxies close a silent response: 60 s in nginx.
	keepAliveInterval = 15 * time.Second
)

// Stream returns a route that responds with server-sent events, each one JSON value. The handler
// must return when its context ends. An error before the stream opens is an ordinary error
// response; a later one is sent as a final event named "problem".
func Stream[Req, Event any](pattern string, access guard.Access, summary string,
	handle func(context.Context, Req, *Events[Event]) error,
) Route {
	route := newRoute(pattern, access, summary, func(ctx context.Context, d Dialect, request Req, w http.ResponseWriter) error {
		events := &Events[Event]{w: w}
		w.Header().Set("Content-Type", streamType)
		w.Header().Set("X-Accel-Buffering", "no") // or nginx holds events back until its buffer is full
		stop := events.keepAlive()
		defer stop()
		err := handle(ctx, request, events)
		if !events.isOpen() {
			return err
		}
		if err != nil && ctx.Err() == nil {
			_ = events.send("event: problem\n", d.ErrorBody(statusOf(err), err.Error())) // the stream ends either way
		}
		return nil
	})
	route.contentType = streamType
	route.response = reflect.TypeFor[Event]()
	return route
}

// Events writes one event stream. The handler's goroutine writes the events, and that of keepAlive
// writes comments between them.
type Events[Event any] struct {
	mu   sync.Mutex // held for each write
	w    http.ResponseWriter
	open bool // set by the handler's first write; from then on the status cannot change
}

// keepAlive writes comments to the open stream. After stop returns, it no longer uses the response.
func (e *Events[Event]) keepAlive() (stop func()) {
	stopping := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for ticks := time.Tick(keepAliveInterval); ; {
			select {
			case <-stopping:
				return
			case <-ticks:
			}
			if e.isOpen() {
				_ = e.write(": alive\n\n") // a failed write ends the request's context
			}
		}
	})
	return func() {
		close(stopping)
		running.Wait()
	}
}

func (e *Events[Event]) isOpen() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.open
}

// Open sends the response header, which shows the caller that its subscription is in place.
func (e *Events[Event]) Open() error { return e.write(": open\n\n") }

// Send writes an event, and opens the stream if necessary. It blocks while the caller is slow.
func (e *Events[Event]) Send(event Event) error { return e.send("", event) }

func (e *Events[Event]) send(fields string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return e.write("%sdata: %s\n\n", fields, data)
}

func (e *Events[Event]) write(format string, args ...any) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.open = true
	response := http.NewResponseController(e.w)
	_ = response.SetWriteDeadline(time.Now().Add(eventTimeout)) // a test's recorder has no deadlines
	if _, err := fmt.Fprintf(e.w, format, args...); err != nil {
		return err
	}
	return response.Flush()
}
