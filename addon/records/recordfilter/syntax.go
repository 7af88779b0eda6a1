package recordfilter

// These functions build the syntax trees that meter inserts.

import (
	"strconv"

	"github.com/itchyny/gojq"
)

// queryOf returns a query of a copy of t, so that t can be replaced.
func queryOf(t *gojq.Term) *gojq.Query { return &gojq.Query{Term: new(*t)} }

func replace(t *gojq.Term, q *gojq.Query) { *t = gojq.Term{Type: gojq.TermTypeQuery, Query: q} }

func pipe(left, right *gojq.Query) *gojq.Query {
	return &gojq.Query{Left: parenthesized(left), Op: gojq.OpPipe, Right: right}
}

// bind returns `SOURCE as VARIABLE | BODY`.
func bind(source *gojq.Query, variable string, body *gojq.Query) *gojq.Query {
	return &gojq.Query{Left: parenthesized(source), Op: gojq.OpPipe, Patterns: []*gojq.Pattern{{Name: variable}}, Right: body}
}

func parenthesized(q *gojq.Query) *gojq.Query {
	return &gojq.Query{Term: &gojq.Term{Type: gojq.TermTypeQuery, Query: q}}
}

func call(name string, args ...*gojq.Query) *gojq.Query {
	return &gojq.Query{Term: &gojq.Term{Type: gojq.TermTypeFunc, Func: &gojq.Func{Name: name, Args: args}}}
}

func identity() *gojq.Query { return &gojq.Query{Term: &gojq.Term{Type: gojq.TermTypeIdentity}} }

func pay(weight int64) *gojq.Query { return call(payFunction, number(weight)) }

func number(n int64) *gojq.Query {
	return &gojq.Query{Term: &gojq.Term{Type: gojq.TermTypeNumber, Number: strconv.FormatInt(n, 10)}}
}
