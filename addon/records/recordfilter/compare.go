package recordfilter

// jq orders values by their type first, so that any text is greater than any number and null is less.
// Headers, keys and the cells of a CSV are always text, which would make such a comparison hold for every
// record. Here values compare by their meaning, or the comparison fails.

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/itchyny/gojq"
)

// holds applies a comparison operator. It returns a bool, or an error for values without an order.
func (e *Expression) holds(a any, op gojq.Operator, b any) any {
	a, b = asTypeOf(a, b), asTypeOf(b, a)
	ordering := op != gojq.OpEq && op != gojq.OpNe
	switch {
	case isNaN(a) || isNaN(b): // jq would put it below every number
		return op == gojq.OpNe
	case !ordering || gojq.TypeOf(a) == gojq.TypeOf(b):
	case a == nil || b == nil: // a missing field, or a tombstone, is neither small nor large
		return false
	default:
		return fmt.Errorf("%s and %s have no order", describe(a), describe(b))
	}
	order, err := e.compare(a, b)
	if err != nil {
		return err
	}
	switch op {
	case gojq.OpEq:
		return order == 0
	case gojq.OpNe:
		return order != 0
	case gojq.OpLt:
		return order < 0
	case gojq.OpLe:
		return order <= 0
	case gojq.OpGt:
		return order > 0
	default:
		return order >= 0
	}
}

// asTypeOf returns the number or boolean that a text spells, if other is one. Otherwise it returns v.
func asTypeOf(v, other any) any {
	text, isText := v.(string)
	if !isText {
		return v
	}
	switch gojq.TypeOf(other) {
	case "number":
		if text == "NaN" || text == "Infinity" || text == "-Infinity" { // as the decoders print a float
			return parseNumber(text)
		}
		return numeric(v)
	case "boolean":
		if text == "true" || text == "false" {
			return text == "true"
		}
	}
	return v
}

// numeric returns the number that a text such as "-12.50" spells, and any other value as it is. Text
// with leading zeros or an exponent is more often a postcode or a hash, and stays text.
func numeric(v any) any {
	text, isText := v.(string)
	if !isText || len(text) > maxExactDigits || !spellsNumber(text) {
		return v
	}
	return parseNumber(text)
}

func spellsNumber(text string) bool {
	whole, fraction, hasPoint := strings.Cut(strings.TrimPrefix(text, "-"), ".")
	return isDigits(whole) && (len(whole) == 1 || whole[0] != '0') && (!hasPoint || isDigits(fraction))
}

func isNaN(v any) bool {
	number, isFloat := v.(float64)
	return isFloat && math.IsNaN(number)
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

func describe(v any) string {
	if text, isText := v.(string); isText {
		return fmt.Sprintf("the text %.40q", text)
	}
	return "a value of type " + gojq.TypeOf(v)
}

func isComparison(op gojq.Operator) bool {
	return op == gojq.OpEq || op == gojq.OpNe || op == gojq.OpLt || op == gojq.OpLe || op == gojq.OpGt || op == gojq.OpGe
}

// ordersKeyByValue reports whether q is like `.key > "100"`. The user has copied the digits from a key,
// so a key of digits counts by its value.
func ordersKeyByValue(q *gojq.Query) bool {
	if !isComparison(q.Op) || q.Op == gojq.OpEq || q.Op == gojq.OpNe {
		return false
	}
	path, isPath := namesOf(q.Left)
	if !isPath || len(path) != 1 || path[0] != "key" || !isLiteral(q.Right, gojq.TermTypeString) {
		return false
	}
	n, err := strconv.ParseInt(q.Right.Term.Str.Str, 10, 64)
	return err == nil && strconv.FormatInt(n, 10) == q.Right.Term.Str.Str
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
