package client

// A request for each of thousands of names takes minutes, but one request for all fails as a whole, and waits
// for the slowest broker. So an operation is written once, as a Lookup of any number of names. Many names
// are read in batches, and a name that has failed in its batch is read again alone, which explains the failure.

import (
	"context"
	"errors"
	"slices"
)

const (
	// Many is the number of names from which reading them in batches pays. With fewer, a request for
	// each costs little, and no name waits for the broker of another.
	Many = 10
	// NamesPerRead keeps a response small: the configs of a topic take about 4 KiB.
	NamesPerRead = 200
)

// ErrOmitted is the error of a name that a response lacks.
var ErrOmitted = errors.New("the response omits it")

// A Result is the outcome of a Lookup for one name.
type Result[T any] struct {
	Value T
	Err   error
}

// Results has them by name.
type Results[T any] map[string]Result[T]

// A Lookup reads at least one name. A name without a result has failed with ErrOmitted.
type Lookup[T any] func(ctx context.Context, names []string) Results[T]

// ResultsOf returns the result that of gives each name.
func ResultsOf[T any](names []string, of func(name string) (T, error)) Results[T] {
	results := make(Results[T], len(names))
	for _, name := range names {
		value, err := of(name)
		results[name] = Result[T]{value, err}
	}
	return results
}

// Keyed returns the results in a response's list. If the request has failed with err, each name has that error.
func Keyed[T any](names []string, list []T, err error, nameOf func(T) string) Results[T] {
	if err != nil {
		return ResultsOf(names, func(string) (none T, _ error) { return none, err })
	}
	results := make(Results[T], len(list))
	for _, value := range list {
		results[nameOf(value)] = Result[T]{Value: value}
	}
	return results
}

// Values returns those of the names that have not failed, in no particular order.
func Values[T any](results Results[T]) (values []T) {
	for _, r := range results {
		if r.Err == nil {
			values = append(values, r.Value)
		}
	}
	return values
}

// OrAlone returns a name's value in batch, which may be nil. If the name has failed there or is missing, it
// reads that name alone.
func OrAlone[T any](ctx context.Context, batch Results[T], name string, read Lookup[T]) (T, error) {
	r, found := batch[name]
	if !found || r.Err != nil {
		r, found = read(ctx, []string{name})[name]
	}
	if !found {
		r.Err = ErrOmitted
	}
	return r.Value, r.Err
}

// A Reader serves a caller that goes through names in order, and holds one batch at a time. It is not safe
// for concurrent use.
type Reader[T any] struct {
	read  Lookup[T]
	names []string
	index map[string]int // of names; empty if they are few
	size  int            // of a batch
	end   int            // the index of the first name after the last batch
	batch Results[T]     // the last one, without the names that Take has returned
}

// NewReader returns a reader whose batches have up to size names.
func NewReader[T any](read Lookup[T], size int, names []string) *Reader[T] {
	r := &Reader[T]{read: read, names: slices.Clone(names), index: map[string]int{}, size: size}
	if len(names) >= Many {
		for i, name := range names {
			r.index[name] = i
		}
	}
	return r
}

// Take returns the value of any name. A result serves one call, so that a retry reaches the cluster.
func Take[T any](ctx context.Context, r *Reader[T], name string) (T, error) {
	if i, listed := r.index[name]; listed && i >= r.end {
		half, cancel := WithHalfTheTime(ctx) // the other half is for the name alone
		r.end = min(i+r.size, len(r.names))
		r.batch = r.read(half, r.names[i:r.end])
		cancel()
	}
	defer delete(r.batch, name)
	return OrAlone(ctx, r.batch, name, r.read)
}
