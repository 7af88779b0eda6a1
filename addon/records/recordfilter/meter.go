package recordfilter

import (
	"cmp"
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/itchyny/gojq"
)

// meter rewrites a query so that each operation that takes more than constant time first pays for
// its operands. For example, `keys` becomes `_pay(8) | keys`. It rejects whatever it
// has no rule for, so a new feature of gojq stays unavailable until it gets one.
func meter(q *gojq.Query, lenient bool) error {
	m := meterer{functions: functions(), lenient: lenient, absentIn: map[string]bool{}}
	m.query(q)
	return m.err
}

type meterer struct {
	functions map[string]cost
	lenient   bool // the current part of the query gets the rules of absent.go; catching suspends it
	// absent means that the part that was metered last may give the null of a lenient operation.
	absent   bool
	absentIn map[string]bool // the same for each variable
	err      error           // the first reason to reject the query
}

func (m *meterer) reject(what string) {
	m.err = cmp.Or(m.err, fmt.Errorf("%s cannot be used here", what))
}

func (m *meterer) query(q *gojq.Query) {
	switch {
	case q == nil:
		return
	case q.Meta != nil || len(q.Imports) > 0:
		m.reject("modules")
	case len(q.FuncDefs) > 0:
		m.reject("def")
	case len(q.Patterns) > 1 || len(q.Patterns) == 1 && q.Patterns[0].Name == "":
		m.reject("destructuring")
	case q.Term != nil:
		m.term(q.Term)
	default:
		m.binary(q)
	}
}

func (m *meterer) binary(q *gojq.Query) {
	byValue := ordersKeyByValue(q) // before the metering hides the path
	input := m.absent
	m.query(q.Left)
	left := m.absent
	for _, pattern := range q.Patterns {
		m.absentIn[pattern.Name] = left
	}
	if q.Op != gojq.OpPipe || len(q.Patterns) > 0 { // both sides get the same input
		m.absent = input
	}
	m.query(q.Right)
	right := m.absent
	if byValue {
		q.Left = pipe(q.Left, call(numericFunction))
	}
	m.absent = right || left && q.Op != gojq.OpPipe && q.Op != gojq.OpAlt
	if m.absent && hidesNull(q) {
		m.operatorOrNull(q, left, right)
		return
	}
	m.operator(q)
}

func (m *meterer) operator(q *gojq.Query) {
	switch q.Op {
	case gojq.OpPipe:
		// gojq 0.12.21 merges the end of a branch with a literal or variable that follows it, which
		// corrupts the stack of the other branch. A binding keeps them apart.
		if len(q.Patterns) == 0 && mayStartWithValue(q.Right) {
			q.Right = bind(identity(), inputVariable, q.Right)
		}
	case gojq.OpComma, gojq.OpAlt, gojq.OpAnd, gojq.OpOr:
	case gojq.OpEq, gojq.OpNe, gojq.OpGt, gojq.OpLt, gojq.OpGe, gojq.OpLe:
		*q = *comparison(q.Left, q.Op, q.Right)
	case gojq.OpAdd:
		if isLiteral(q.Right, gojq.TermTypeNumber) { // two texts are joined
			q.Left = pipe(q.Left, call(numericFunction))
		}
		if isLiteral(q.Left, gojq.TermTypeNumber) {
			q.Right = pipe(q.Right, call(numericFunction))
		}
		*q = *paidOperation(q.Left, q.Right, m.sum)
	case gojq.OpSub, gojq.OpMul, gojq.OpDiv, gojq.OpMod:
		if m.lenient {
			*q = *eachOrNull(q.Left, q.Right, arithmetic(identity(), q.Op, call(rightVariable)))
			m.absent = true
		} else {
			*q = *arithmetic(q.Left, q.Op, q.Right)
		}
	case 0:
		m.err = cmp.Or(m.err, errors.New("the expression is empty"))
	default:
		m.err = cmp.Or(m.err, fmt.Errorf("the assignment %s cannot be used here; to compare, write ==", q.Op))
	}
}

// sum returns `. + RIGHT`.
func (m *meterer) sum(right *gojq.Query) *gojq.Query {
	if m.lenient {
		return &gojq.Query{Left: call(summandFunction, identity(), right), Op: gojq.OpAdd, Right: call(summandFunction, call(rightVariable), identity())}
	}
	return &gojq.Query{Left: identity(), Op: gojq.OpAdd, Right: right}
}

// arithmetic admits only numbers, because on other types the operators repeat, split or pair.
func arithmetic(left *gojq.Query, op gojq.Operator, right *gojq.Query) *gojq.Query {
	return &gojq.Query{Left: pipe(left, call(operandFunction)), Op: op, Right: pipe(right, call(operandFunction))}
}

// comparison returns `LEFT | _compare(RIGHT; OP)`. The usual case is free: a comparison with a
// literal reads no more than the literal's length.
func comparison(left *gojq.Query, op gojq.Operator, right *gojq.Query) *gojq.Query {
	compare := func(right *gojq.Query) *gojq.Query { return call(compareFunction, right, number(int64(op))) }
	if isScalarLiteral(right) {
		return pipe(left, compare(right))
	}
	return paidOperation(left, right, compare)
}

// paidOperation returns `RIGHT as $right | LEFT | OPERATION(_pay($right; 2))`, in which each
// combination of the operands' values pays for both.
func paidOperation(left, right *gojq.Query, operation func(right *gojq.Query) *gojq.Query) *gojq.Query {
	paid := operation(call(payFunction, call(rightVariable), number(2)))
	return bind(right, rightVariable, pipe(left, paid))
}

// term meters the head of a term, and then applies its suffixes to that.
func (m *meterer) term(t *gojq.Term) {
	suffixes := suffixesOf(t)
	if t.Type == gojq.TermTypeIndex {
		*t = gojq.Term{Type: gojq.TermTypeIdentity}
	}
	t.SuffixList = nil
	m.catching(startsOptional(suffixes), func() { m.head(t) })
	for i, s := range suffixes {
		m.catching(startsOptional(suffixes[i+1:]), func() { m.suffix(t, s) })
	}
}

func (m *meterer) suffix(t *gojq.Term, s *gojq.Suffix) {
	constant := s.Index != nil && isConstant(s.Index.Start) // before the metering hides the literal
	if s.Index != nil {
		m.index(s.Index)
	}
	computed := s.Index != nil && (s.Index.Start != nil || s.Index.End != nil)
	// Iterating copies its operand, and indexing or slicing a string walks along it.
	if s.Iter || computed {
		replace(t, pipe(queryOf(t), pay(1)))
	}
	if m.lenient && computed && !constant && !s.Index.IsSlice {
		element := &gojq.Term{Type: gojq.TermTypeIndex, Index: &gojq.Index{Start: call(rightVariable)}}
		replace(t, eachOrNull(queryOf(t), s.Index.Start, queryOf(element)))
		m.absent = true
		return
	}
	if m.lenient && s.Iter { // a missing list has no elements
		replace(t, pipe(queryOf(t), call("values")))
	}
	t.SuffixList = append(t.SuffixList, s)
}

func (m *meterer) index(i *gojq.Index) {
	m.text(i.Str)
	i.Start = m.subscript(i.Start)
	i.End = m.subscript(i.End)
}

// subscript meters a computed index or member name.
func (m *meterer) subscript(q *gojq.Query) *gojq.Query {
	if q == nil {
		return nil
	}
	m.query(q)
	return pipe(pipe(q, call(subscriptFunction)), pay(1))
}

func (m *meterer) head(t *gojq.Term) {
	switch t.Type {
	case gojq.TermTypeIdentity, gojq.TermTypeNull, gojq.TermTypeTrue, gojq.TermTypeFalse:
	case gojq.TermTypeNumber:
		if losesDigits(t) {
			replace(t, call(numberFunction, &gojq.Query{Term: &gojq.Term{Type: gojq.TermTypeString, Str: &gojq.String{Str: t.Number}}}))
		}
	case gojq.TermTypeString:
		m.text(t.Str)
	case gojq.TermTypeRecurse:
		replace(t, pipe(pay(2), queryOf(t)))
	case gojq.TermTypeFunc:
		m.function(t)
	case gojq.TermTypeQuery:
		m.query(t.Query)
	case gojq.TermTypeArray:
		m.query(t.Array.Query)
	case gojq.TermTypeObject:
		for _, member := range t.Object.KeyVals {
			m.text(member.KeyString)
			member.KeyQuery = m.subscript(member.KeyQuery)
			if m.lenient && member.KeyQuery != nil {
				member.KeyQuery = pipe(member.KeyQuery, call("values"))
			}
			m.query(member.Val)
		}
	case gojq.TermTypeUnary:
		constant := isConstant(queryOf(t))
		m.term(t.Unary.Term)
		if m.lenient && !constant {
			operand := queryOf(t.Unary.Term)
			t.Unary.Term = call(numericFunction).Term
			replace(t, pipe(operand, orNull(queryOf(t))))
			m.absent = true
		}
	case gojq.TermTypeIf:
		m.conditional(t.If)
	case gojq.TermTypeTry:
		m.catching(true, func() { m.query(t.Try.Body) })
		m.query(t.Try.Catch)
	default:
		keyword, _, _ := strings.Cut(t.String(), " ") // reduce, foreach, label, break or a format
		m.reject(keyword)
	}
}

// conditional meters the conditions and the branches, which all get the same input.
func (m *meterer) conditional(c *gojq.If) {
	input, output := m.absent, false
	for _, branch := range append([]*gojq.IfElif{{Cond: c.Cond, Then: c.Then}, {Then: c.Else}}, c.Elif...) {
		m.absent = input
		m.query(branch.Cond)
		m.absent = input
		m.query(branch.Then)
		output = output || m.absent
	}
	m.absent = output
}

// text rejects interpolation, which copies the text so far for each further part.
func (m *meterer) text(s *gojq.String) {
	switch {
	case s == nil:
	case s.Format != "":
		m.reject(s.Format)
	case s.Queries != nil:
		m.reject("string interpolation")
	}
}

func (m *meterer) function(t *gojq.Term) {
	f := t.Func
	if strings.HasPrefix(f.Name, "$") && f.Name != "$ENV" {
		m.absent = m.absentIn[f.Name]
		return
	}
	c, allowed := m.functions[f.Name]
	switch {
	case !allowed:
		m.err = cmp.Or(m.err, fmt.Errorf("unknown function %s; a field starts with a dot and text needs quotes, as in .key == \"a\"", f.Name))
	case f.Name == "IN" && len(f.Args) == 1: // jq's own would not compare as == does here
		m.query(f.Args[0])
		replace(t, call("any", comparison(identity(), gojq.OpEq, f.Args[0]), identity()))
		return
	case f.Name == "test":
		c.weight = m.patternWeight(f.Args)
	case len(f.Args) > 1 && f.Name != "any" && f.Name != "all", len(f.Args) > 0 && f.Name == "add":
		m.reject(fmt.Sprintf("%s/%d", f.Name, len(f.Args)))
	}
	input := m.absent
	m.absent = input && c == (cost{}) // the other functions do not run on such a null
	for i, arg := range f.Args {
		m.query(arg)
		// A function runs once for each value of its argument, so each of them pays for the input.
		if c.pairs {
			arg = call(payPairsFunction, arg)
		}
		if c.values {
			arg = call(payFunction, arg, number(c.weight))
		}
		f.Args[i] = arg
	}
	f.Name = replacement(f.Name)
	extendToTimes(t)
	if c.weight > 0 && !c.values {
		replace(t, pipe(pay(c.weight), queryOf(t)))
	}
	if !m.lenient || c == (cost{}) { // such as select and not, which accept null
		m.absent = input
		return
	}
	replace(t, lenientCall(queryOf(t), f, c))
	if input && f.Name != "now" { // length would make it 0, and tostring "null"
		replace(t, unlessNull(identity(), queryOf(t)))
	}
	m.absent = true
}

// patternWeight returns the cost of a regular expression for each byte, which in the worst case is
// a step for each of its instructions. The pattern must be a literal: gojq keeps every pattern that
// it has compiled.
func (m *meterer) patternWeight(args []*gojq.Query) int64 {
	notLiteral := func(q *gojq.Query) bool { return !isLiteral(q, gojq.TermTypeString) }
	if len(args) == 0 || slices.ContainsFunc(args, notLiteral) {
		m.err = cmp.Or(m.err, errors.New(`test needs a pattern and optional flags in quotes, as in test("^a"; "i")`))
		return 0
	}
	parsed, err := syntax.Parse(args[0].Term.Str.Str, syntax.Perl)
	if err != nil {
		m.err = cmp.Or(m.err, err)
		return 0
	}
	weight := instructions(parsed)
	if weight > maxPatternInstructions {
		m.err = cmp.Or(m.err, errors.New("the regular expression is too large"))
	}
	return weight
}

const maxPatternInstructions = 5000

// instructions estimates the size of a compiled pattern without compiling it.
func instructions(re *syntax.Regexp) int64 {
	n := int64(1)
	if re.Op == syntax.OpLiteral {
		n = int64(len(re.Rune))
	}
	for _, sub := range re.Sub {
		n += instructions(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= int64(max(1, re.Min, re.Max))
	}
	return n
}

func isLiteral(q *gojq.Query, types ...gojq.TermType) bool {
	return q.Term != nil && slices.Contains(types, q.Term.Type) && len(q.Term.SuffixList) == 0
}

func isScalarLiteral(q *gojq.Query) bool {
	return isLiteral(q, gojq.TermTypeString, gojq.TermTypeNumber, gojq.TermTypeNull, gojq.TermTypeTrue, gojq.TermTypeFalse)
}

// mayStartWithValue reports whether q's first step may replace its input with a literal or a variable.
func mayStartWithValue(q *gojq.Query) bool {
	if q.Term == nil {
		return q.Op == gojq.OpPipe && len(q.Patterns) == 0 && mayStartWithValue(q.Left)
	}
	switch q.Term.Type {
	case gojq.TermTypeIdentity, gojq.TermTypeIndex, gojq.TermTypeIf, gojq.TermTypeTry:
		return false
	case gojq.TermTypeQuery:
		return mayStartWithValue(q.Term.Query)
	case gojq.TermTypeFunc:
		return strings.HasPrefix(q.Term.Func.Name, "$")
	default:
		return true
	}
}

// losesDigits reports whether t is a number that gojq would round.
func losesDigits(t *gojq.Term) bool {
	return t.Type == gojq.TermTypeNumber && isWide(parseNumber(t.Number)) && strings.Contains(t.Number, ".")
}
