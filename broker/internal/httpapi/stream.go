package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"time"

	"sluice/broker/internal/control"
)

// eventTimeout disconnects a caller that has stopped reading.
const eventTimeout = 30 * time.Second

// Stream returns a route that responds with server-sent events, each one JSON value. The handler
// must return when its context ends. An error before the stream opens is an ordinary error
// response; a later one is sent as a final event named "problem".
func Stream[Req, Event any](pattern string, access control.Access, summary string,
	handle func(context.Context, Req, *Events[Event]) error,
) Route {
	route := Raw(pattern, access, summary, streamType, func(ctx context.Context, request Req, w http.ResponseWriter) error {
		events := &Events[Event]{w: w}
		err := handle(ctx, request, events)
		if !events.open {
			return err
		}
		if err != nil && ctx.Err() == nil {
			_ = events.send("event: problem\n", Problem{err.Error()}) // the stream ends either way
		}
		return nil
	})
	route.response = reflect.TypeFor[Event]()
	return route
}

// Events writes one event stream. It is not safe for concurrent use.
type Events[Event any] struct {
	w    http.ResponseWriter
	open bool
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
	e.open = true
	response := http.NewResponseController(e.w)
	_ = response.SetWriteDeadline(time.Now().Add(eventTimeout)) // a test's recorder has no deadlines
	if _, err := fmt.Fprintf(e.w, format, args...); err != nil {
		return err
	}
	return response.Flush()
}
