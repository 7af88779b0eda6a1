package recordfilter

// Most of jq's operations fail on null, but a missing field, a missing key and a tombstone are ordinary
// data. The lenient form of a query gives null for such an operation, and takes text that spells a
// number wherever only a number will do. It runs only where the strict form has failed.
//
// Such a null stays null through the later functions, sums and comparisons. By jq's rules,
// `(.date | fromdate) + 60 < now` would match a record without a date. The rule follows
// the text of the query, so it also keeps any other null that comes from such an operation.

import (
	"fmt"
	"slices"

	"github.com/itchyny/gojq"
)

// The variables that meter binds. An expression cannot write these names.
const (
	inputVariable = "$%input"
	rightVariable = "$%right"
	otherVariable = "$%other"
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

// unlessNull returns `if VALUE == null then null else OPERATION end`.
func unlessNull(value, operation *gojq.Query) *gojq.Query {
	null := queryOf(&gojq.Term{Type: gojq.TermTypeNull})
	isNull := &gojq.Query{Left: value, Op: gojq.OpEq, Right: null}
	return queryOf(&gojq.Term{Type: gojq.TermTypeIf, If: &gojq.If{Cond: isNull, Then: null, Else: operation}})
}

// isConstant reports whether q is a literal text or number, with or without a sign. Such a subscript
// cannot be null, so `.tags[0]` and `.["a"]` are ordinary fields, whose null follows jq's rules.
func isConstant(q *gojq.Query) bool {
	if q == nil {
		return false
	}
	if isLiteral(q, gojq.TermTypeUnary) {
		return isLiteral(queryOf(q.Term.Unary.Term), gojq.TermTypeNumber)
	}
	return isLiteral(q, gojq.TermTypeString, gojq.TermTypeNumber)
}

// hidesNull reports whether an operator would make a value of a null operand, other than by testing for it.
func hidesNull(q *gojq.Query) bool {
	testsNull := isLiteral(q.Left, gojq.TermTypeNull) || isLiteral(q.Right, gojq.TermTypeNull)
	return !testsNull && slices.Contains([]gojq.Operator{gojq.OpAdd, gojq.OpEq, gojq.OpNe, gojq.OpLe, gojq.OpGe}, q.Op)
}

// operatorOrNull meters an operator so that it gives null if one of the marked operands is null.
func (m *meterer) operatorOrNull(q *gojq.Query, left, right bool) {
	operation := &gojq.Query{Left: identity(), Op: q.Op, Right: call(otherVariable)}
	m.operator(operation)
	if left {
		operation = unlessNull(identity(), operation)
	}
	if right {
		operation = unlessNull(call(otherVariable), operation)
	}
	*q = *bind(q.Right, otherVariable, pipe(q.Left, operation))
}

// lenientCall returns the lenient form of q, which is the metered call f.
func lenientCall(q *gojq.Query, f *gojq.Func, c cost) *gojq.Query {
	switch {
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
