// Package pipeline holds the steps that every reader and writer of records shares: the commands, the
// first records of a set-up file, the embedded broker's waits and the console. A reader takes its range
// from offsets.Span and passes each record to a Selector. A writer encodes with EncodeAttached, and
// places keys with a Partitioner.
//
// A record on which a Selector fails is counted, so that its caller can neither commit it nor report
// success.
//
// A Selector is not safe for concurrent use. A Partitioner has no state.
package pipeline

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordfilter"
	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schemas"
)

// maxReports bounds the failures of one step that a Selector describes.
const maxReports = 10

// A Decoder returns a record with JSON in the place of each part that has a schema. A part that it cannot
// decode stays as it is, and fault says why. err is a failure that the next record would meet too.
type Decoder func(context.Context, *kgo.Record) (decoded recordjson.Decoded, fault, err error)

// DecodeWith returns the Decoder of keys and values that uses a codec.
func DecodeWith(codec *schemas.Codec) Decoder {
	return func(ctx context.Context, r *kgo.Record) (recordjson.Decoded, error, error) {
		return recordjson.Decode(ctx, codec, r, schemas.Key, schemas.Value)
	}
}

// A Selector decodes and filters records. The zero value chooses every record as it is.
type Selector struct {
	Decode Decoder                  // may be nil
	Search *recordfilter.Search     // may be nil
	Filter *recordfilter.Expression // may be nil
	// Report, unless it is nil, receives the first failures of each step, and one warning if the filter
	// looks for fields in a value that is not decoded.
	Report func(*Failure)

	Undecoded, Unfiltered Failures

	warned bool // set with the report of errNoFields
}

// Failures counts the records on which a step has failed.
type Failures struct {
	Count int64
	First *Failure // nil while Count is 0
}

// Failure is the failure of a step on one record.
type Failure struct {
	Topic     string
	Partition int32
	Offset    int64
	Err       error
	// Encoded means that the filter has failed on a record that names a schema, and was not decoded.
	Encoded bool
}

func (f *Failure) Error() string {
	return fmt.Sprintf("%s-%d offset %d: %v", f.Topic, f.Partition, f.Offset, f.Err)
}

func (f *Failure) Unwrap() error { return f.Err }

// Choice is a record after a Selector's steps.
type Choice struct {
	recordjson.Decoded
	Chosen bool
	// Failure is set if a step has failed. A record that is only undecodable may still be chosen.
	Failure *Failure
}

// Select runs the steps on a record. An error is the Decoder's or the context's, and ends the reading.
func (s *Selector) Select(ctx context.Context, r *kgo.Record) (c Choice, err error) {
	c.Record = r
	if s.Decode != nil {
		var fault error
		c.Decoded, fault, err = s.Decode(ctx, r)
		if err != nil {
			return Choice{}, err
		}
		if fault != nil {
			c.Failure = s.count(&s.Undecoded, r, fault, false)
		}
	}
	if s.Search != nil && !s.Search.Match(c.Record) {
		return c, nil
	}
	if s.Filter == nil {
		c.Chosen = true
		return c, nil
	}
	var failure *Failure
	c.Chosen, failure = s.Passes(ctx, c.ForFilter())
	if failure != nil {
		c.Failure = failure
	} else {
		s.warnIfEncoded(r)
	}
	return c, ctx.Err()
}

var errNoFields = errors.New("the filter finds no fields in the value")

// warnIfEncoded explains a filter such as `.value.id? > 0`, which fails on no record and matches none.
func (s *Selector) warnIfEncoded(r *kgo.Record) {
	if s.warned || s.Decode != nil || s.Report == nil || !s.Filter.ReadsValueFields() || !schemas.Value.NamesSchema(r) || json.Valid(r.Value) {
		return
	}
	s.warned = true
	s.Report(&Failure{r.Topic, r.Partition, r.Offset, errNoFields, true})
}

// Passes runs only the filter, on a record that the caller has decoded.
func (s *Selector) Passes(ctx context.Context, r *kgo.Record) (bool, *Failure) {
	passes, err := s.Filter.Match(ctx, r)
	if err == nil || ctx.Err() != nil {
		return passes, nil //nolint:nilerr // the end of the context says nothing about the record
	}
	return false, s.count(&s.Unfiltered, r, fmt.Errorf("the filter fails: %w", err), schemas.NamesSchema(r))
}

func (s *Selector) count(step *Failures, r *kgo.Record, err error, encoded bool) *Failure {
	failure := &Failure{r.Topic, r.Partition, r.Offset, err, encoded}
	step.Count++
	if step.First == nil {
		step.First = failure
	}
	if s.Report != nil && step.Count <= maxReports {
		s.Report(failure)
	}
	return failure
}

// Err returns an error if a step has failed on any record.
func (s *Selector) Err() error {
	return errors.Join(s.Undecoded.err("could not decode"), s.Unfiltered.err("the filter failed on"))
}

func (f Failures) err(what string) error {
	switch f.Count {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("%s 1 record", what)
	}
	return fmt.Errorf("%s %d records", what, f.Count)
}
