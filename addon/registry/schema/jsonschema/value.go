package jsonschema

import (
	"cmp"
	"math/big"
	"strconv"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// A number is an exact decimal: sign × digits × 10^exponent. It is never expanded, since the eleven
// bytes of 1e999999999 would become a gigabyte.
type number struct {
	sign     int
	digits   string // without leading or trailing zeros; empty for 0
	exponent int64
	spelling string
}

// parseNumber parses a valid JSON number.
func parseNumber(spelling string) number {
	n := number{sign: 1, spelling: spelling}
	mantissa, negative := strings.CutPrefix(spelling, "-")
	if negative {
		n.sign = -1
	}
	if e := strings.IndexAny(mantissa, "eE"); e >= 0 {
		n.exponent, _ = strconv.ParseInt(mantissa[e+1:], 10, 48) // saturates
		mantissa = mantissa[:e]
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	significant := strings.TrimLeft(whole+fraction, "0")
	n.digits = strings.TrimRight(significant, "0")
	if n.digits == "" {
		return number{spelling: spelling}
	}
	n.exponent += int64(len(significant) - len(n.digits) - len(fraction))
	return n
}

func (n number) String() string  { return schema.Abbreviate(n.spelling) }
func (n number) isInteger() bool { return n.exponent >= 0 }

func (n number) compare(other number) int {
	if n.sign != other.sign {
		return cmp.Compare(n.sign, other.sign)
	}
	magnitude := cmp.Compare(n.exponent+int64(len(n.digits)), other.exponent+int64(len(other.digits)))
	return n.sign * cmp.Or(magnitude, strings.Compare(n.digits, other.digits))
}

// divisionSteps is the cost of isMultipleOf, which is quadratic in the digits.
func (n number) divisionSteps(divisor number) int {
	words := min(1+(len(n.digits)+len(divisor.digits))/16, 1<<13)
	return 8 * words * words
}

// isMultipleOf needs a positive divisor.
func (n number) isMultipleOf(divisor number) bool {
	if n.sign == 0 {
		return true
	}
	if n.exponent < divisor.exponent {
		return false // it would take a trailing zero in digits
	}
	digits, _ := new(big.Int).SetString(n.digits, 10)
	modulus, _ := new(big.Int).SetString(divisor.digits, 10)
	scale := new(big.Int).Exp(big.NewInt(10), big.NewInt(n.exponent-divisor.exponent), modulus)
	return digits.Mod(digits.Mul(digits, scale), modulus).Sign() == 0
}

// identity returns a text that two values share if and only if JSON Schema calls them equal.
func identity(v *jsontree.Value) string {
	style := jsontree.Style{SortKeys: true, Number: func(spelling string) string {
		n := parseNumber(spelling)
		return strconv.Itoa(n.sign) + "x" + n.digits + "e" + strconv.FormatInt(n.exponent, 10)
	}}
	return string(style.Append(nil, v))
}

// A valueSet is the values of "enum" or "const".
type valueSet struct {
	values     []jsontree.Value
	identities []string // of values
	members    map[string]bool
	steps      int // the cost of looking up every value
}

func newValueSet(values []jsontree.Value) *valueSet {
	s := &valueSet{values: values, members: map[string]bool{}}
	for i := range values {
		id := identity(&values[i])
		s.identities = append(s.identities, id)
		s.members[id] = true
		s.steps += 1 + len(id)/bytesPerStep
	}
	return s
}

// missingFrom returns a value that other lacks, or nil.
func (s *valueSet) missingFrom(other *valueSet) *jsontree.Value {
	for i, id := range s.identities {
		if !other.members[id] {
			return &s.values[i]
		}
	}
	return nil
}

// String lists the first few values, for a message.
func (s *valueSet) String() string {
	const shown = 10
	var texts []string
	for i := range s.values[:min(len(s.values), shown)] {
		texts = append(texts, s.values[i].Describe())
	}
	if len(s.values) > shown {
		texts = append(texts, "...")
	}
	return strings.Join(texts, ", ")
}
