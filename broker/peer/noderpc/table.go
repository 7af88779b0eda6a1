package noderpc

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A Handler serves the calls of one method. It may block, and is safe for concurrent use.
type Handler func(ctx context.Context, payload []byte) ([]byte, error)

// A Table has the handlers that a node and its add-ons provide. Package api serves the other methods.
type Table map[Method]Handler

// JSON returns the handler of a method whose payloads are JSON; see Sender.CallJSON.
func JSON[Query, Result any](serve func(context.Context, Query) (Result, error)) Handler {
	return func(ctx context.Context, payload []byte) ([]byte, error) {
		var query Query
		if json.Unmarshal(payload, &query) != nil {
			return nil, kerr.InvalidRequest
		}
		result, err := serve(ctx, query)
		if err != nil {
			return nil, err
		}
		return json.Marshal(result)
	}
}

// Step returns the handler of a method whose request is JSON, and whose response is empty.
func Step[Query any](serve func(context.Context, Query) error) Handler {
	return func(ctx context.Context, payload []byte) ([]byte, error) {
		var query Query
		if json.Unmarshal(payload, &query) != nil {
			return nil, kerr.InvalidRequest
		}
		return nil, serve(ctx, query)
	}
}
