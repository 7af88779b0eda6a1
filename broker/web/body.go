package web

import (
	"errors"
	"io"
	"net/http"

	"sluice/internal/strictjson"
)

// bodyLimits apply to every route, beside its own limit on bytes. The largest request that the
// console makes is a search, with eight values for each partition of the topic.
var bodyLimits = strictjson.Limits{Depth: 32, Length: 100_000, Values: 500_000}

// ErrBusy is the error of a body for which there is no memory now. ReadJSON gives it status 429.
var ErrBusy = errors.New("the broker is busy with other large requests")

// ReadJSON returns a request's body once it is safe to decode. It stops reading, with status 413, at
// the limits on elements and nesting, or at that of an http.MaxBytesReader around the body.
func ReadJSON(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(bodyLimits.Reader(r.Body))
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, Errorf(http.StatusRequestEntityTooLarge, "the request body exceeds %d bytes", tooLarge.Limit)
	}
	if _, ok := errors.AsType[*strictjson.LimitError](err); ok {
		return nil, Errorf(http.StatusRequestEntityTooLarge, "request body: %w", err)
	}
	if errors.Is(err, ErrBusy) {
		return nil, Errorf(http.StatusTooManyRequests, "%w", err)
	}
	if err != nil {
		return nil, Errorf(http.StatusBadRequest, "request body: %w", err)
	}
	return body, nil
}
