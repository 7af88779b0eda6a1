// Package recordfilter evaluates jq expressions on records, for the console's filters and columns
// and for `sluice consume --filter`. An expression's input is
//
//	{"key": …, "value": …, "headers": {"name": "text"}, "partition": 0, "offset": 0, "timestamp": 0}
//
// A value that is valid JSON appears as that JSON, and otherwise as a string. So does a key, except
// that a bare number, true, false or null stays a string. Comparisons go by meaning (see compare.go),
// and an operation on null gives null (see absent.go).
//
// The console runs expressions inside a broker, where nothing can stop a goroutine or take back its
// memory. Each evaluation therefore has a budget, and every operation pays before it runs (see
// budget.go). The language is the part of jq whose cost can be known in advance (see meter.go). It
// has no access to files or the environment.
//
// An Expression is not safe for concurrent use.
package recordfilter

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/itchyny/gojq"
	"github.com/twmb/franz-go/pkg/kgo"
)

// MaxExpressionBytes limits the text of an expression, and so its nesting.
const MaxExpressionBytes = 2048

// ErrTooExpensive is the error of an evaluation that exceeds its budget.
var ErrTooExpensive = errors.New("the expression needs too much time or memory")

// Expression is a compiled expression.
type Expression struct {
	// strict runs first, and lenient only if that fails. It takes far more instructions.
	strict, lenient *gojq.Code

	fields *projection // the parts of a record that the expression can read
	budget budget      // refilled for each record
	input  decoder
}

// ReadsValueFields reports whether the expression names a field of the value, as .value.id does.
func (e *Expression) ReadsValueFields() bool {
	value := e.fields.members["value"]
	return value != nil && len(value.members) > 0
}

// Reads reports whether the expression can read a field of its input, such as "key".
func (e *Expression) Reads(field string) bool { return e.fields.member([]byte(field)) != nil }

// Compile parses an expression and checks that it uses only the supported part of jq.
func Compile(text string) (*Expression, error) {
	if len(text) > MaxExpressionBytes {
		return nil, fmt.Errorf("the expression is longer than %d bytes", MaxExpressionBytes)
	}
	query, err := gojq.Parse(text)
	if syntax, ok := errors.AsType[*gojq.ParseError](err); ok {
		return nil, fmt.Errorf("%w at character %d", err, utf8.RuneCountInString(text[:min(syntax.Offset, len(text))]))
	}
	if err != nil {
		return nil, err
	}
	e := &Expression{fields: project(query)}
	e.input.budget = &e.budget
	if err := checkFields(e.fields); err != nil {
		return nil, err
	}
	e.strict, err = e.compile(text, false)
	if err != nil {
		return nil, err
	}
	e.lenient, err = e.compile(text, true)
	if err != nil {
		return nil, err
	}
	return e, nil
}

// compile parses the text again, because meter rewrites a query in place.
func (e *Expression) compile(text string, lenient bool) (*gojq.Code, error) {
	query, err := gojq.Parse(text)
	if err != nil {
		return nil, err
	}
	if err := meter(query, lenient); err != nil {
		return nil, err
	}
	return gojq.Compile(query, e.natives()...)
}

// Match reports whether the expression yields any value other than false and null, so that both
// `.value.n > 1` and `select(.value.n > 1)` work.
//
// An error is that of ctx, ErrTooExpensive, or jq's error for this record, such as indexing a
// string. Such a record is neither selected nor rejected, so the caller must report it.
func (e *Expression) Match(ctx context.Context, r *kgo.Record) (matches bool, err error) {
	err = e.each(ctx, r, func(v any) bool {
		matches = v != nil && v != false
		return !matches
	})
	return matches, err
}

// Text returns the expression's first value: a string as it is, null or no value as "", and any
// other as JSON. Its errors are those of Match.
func (e *Expression) Text(ctx context.Context, r *kgo.Record) (string, error) {
	var first any
	err := e.each(ctx, r, func(v any) bool {
		first = v
		return false
	})
	if text, isText := first.(string); isText || first == nil {
		return text, err
	}
	if !e.budget.spendOn(first, encodingWeight) {
		return "", ErrTooExpensive
	}
	encoded, err := gojq.Marshal(first)
	return string(encoded), err
}

// each passes the expression's values to yield until it returns false. It may start over once.
func (e *Expression) each(ctx context.Context, r *kgo.Record, yield func(any) bool) error {
	e.budget = budget{Context: ctx, left: budgetUnits}
	input := e.input.record(r, e.fields)
	err := e.run(e.strict, input, yield)
	if err != nil && e.budget.Err() == nil {
		return e.run(e.lenient, input, yield) // on the rest of the budget
	}
	return err
}

func (e *Expression) run(code *gojq.Code, input any, yield func(any) bool) error {
	values := code.RunWithContext(&e.budget, input)
	for {
		v, more := values.Next()
		if e.budget.exhausted() { // also if the expression has caught the error
			return ErrTooExpensive
		}
		if err, failed := v.(error); failed {
			return err
		}
		if !more || !yield(v) {
			return nil
		}
	}
}
