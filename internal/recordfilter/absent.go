package recordfilter

// Most of jq's operations fail on null, but a missing field, a missing key and a tombstone are ordinary
// data. The lenient form of a query gives null for such an operation, and takes text that spells a
// number wherever only a number will do. It differs from the strict form only where that fails.

import (
	"fmt"
	"slices"

	"github.com/itchyny/gojq"
)

// The variables that meter binds. An expression cannot write these names.
const (
	inputVariable = "$%input"
	rightVariable = "$%right"
)

// catching runs visit on a part of the query. If try or ? catches its failures, the part stays strict,
// because the expression itself says what they mean: `tonumber?` must drop a null, not pass it on.
func (m *meterer) catching(caught bool, visit func()) {
	outer := m.lenient
	m.lenient = outer && !caught
	visit()
	m.lenient = outer
}

// startsOptional reports whether the first suffix is ?, which applies to the step just before it.
func startsOptional(suffixes []*gojq.Suffix) bool { return len(suffixes) > 0 && suffixes[0].Optional }

// orNull returns `. as $input | try OPERATION catch _absent($input; OPERANDS)`.
func orNull(operation *gojq.Query, operands ...*gojq.Query) *gojq.Query {
	handler := call(absentFunction, append(operands, call(inputVariable))...)
	attempt := &gojq.Term{Type: gojq.TermTypeTry, Try: &gojq.Try{Body: operation, Catch: handler}}
	return bind(identity(), inputVariable, queryOf(attempt))
}

// eachOrNull returns `RIGHT as $right | LEFT | OPERATION`, with orNull around the operation alone. A
// null among an operand's values would otherwise cut off those after it.
func eachOrNull(left, right, operation *gojq.Query) *gojq.Query {
	return bind(right, rightVariable, pipe(left, orNull(operation, call(rightVariable))))
}

// lenientCall returns the lenient form of q, which is the metered call f.
func lenientCall(q *gojq.Query, f *gojq.Func, c cost) *gojq.Query {
	switch {
	case c == cost{}: // such as select, which accepts null
		return q
	case c.numeric:
		return pipe(call(numericFunction), orNull(q))
	case (c.values || c.pairs) && len(f.Args) == 1:
		argument := f.Args[0]
		f.Args[0] = call(rightVariable)
		return eachOrNull(identity(), argument, q)
	}
	return orNull(q)
}

// summand implements summandFunction.
func summand(_ any, args []any) any {
	if gojq.TypeOf(args[1]) == "number" {
		return numeric(args[0])
	}
	return args[0]
}

// absent implements absentFunction.
func absent(message any, operands []any) any {
	if slices.Contains(operands, nil) {
		return nil
	}
	return fmt.Errorf("%v", message)
}
