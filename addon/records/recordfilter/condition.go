package recordfilter

// Most filters compare fields with literals, and starting gojq's machine for each record costs more
// than such a filter's work. A condition evaluates them directly. It only handles records for which
// gojq would succeed, so every error still comes from gojq.

import "github.com/itchyny/gojq"

// A condition returns an expression's only value for an input, or !decided to leave it to gojq.
type condition func(input any) (holds, decided bool)

// conditionOf returns nil unless q consists of `PATH OP LITERAL`, `and`, `or` and parentheses.
func (e *Expression) conditionOf(q *gojq.Query) condition {
	switch {
	case isLiteral(q, gojq.TermTypeQuery):
		return e.conditionOf(q.Term.Query)
	case q.Op == gojq.OpAnd || q.Op == gojq.OpOr:
		return junction(e.conditionOf(q.Left), e.conditionOf(q.Right), q.Op == gojq.OpOr)
	case isComparison(q.Op):
		return e.fieldComparison(q)
	}
	return nil
}

// junction evaluates right only if left differs from decisive: true for `or`, false for `and`.
func junction(left, right condition, decisive bool) condition {
	if left == nil || right == nil {
		return nil
	}
	return func(input any) (holds, decided bool) {
		holds, decided = left(input)
		if !decided || holds == decisive {
			return holds, decided
		}
		return right(input)
	}
}

func (e *Expression) fieldComparison(q *gojq.Query) condition {
	path, isPath := namesOf(q.Left)
	if !isPath || !isScalarLiteral(q.Right) || losesDigits(q.Right.Term) {
		return nil
	}
	literal, _ := q.Right.Run(nil).Next()
	byValue := ordersKeyByValue(q)
	return func(v any) (holds, decided bool) {
		for _, name := range path {
			object, isObject := v.(map[string]any)
			if !isObject && v != nil {
				return false, false
			}
			v = object[name]
		}
		if byValue {
			v = numeric(v)
		}
		holds, decided = e.holds(v, q.Op, literal).(bool)
		return holds, decided
	}
}

// namesOf returns the names of a path such as .a."b c", or false for any other query.
func namesOf(q *gojq.Query) (names []string, isPath bool) {
	if q.Term == nil || q.Term.Type != gojq.TermTypeIndex {
		return nil, false
	}
	suffixes := suffixesOf(q.Term)
	names = leadingNames(suffixes)
	return names, len(names) == len(suffixes)
}
