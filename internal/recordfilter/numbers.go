package recordfilter

import (
	"encoding/json"
	"math/big"
	"strconv"
	"strings"

	"github.com/itchyny/gojq"
)

const (
	// maxExactDigits is the length of the longest number that keeps every digit. Parsing a longer one
	// exactly would take quadratic time.
	maxExactDigits = 100
	// floatDigits is the number of decimal digits that a float64 always keeps.
	floatDigits = 15
	// rationalUnits pays for comparing two numbers as fractions.
	rationalUnits = 4096
)

// parseNumber returns an int or a *big.Int for a whole number, also with zeros after the point. A
// decimal with more digits than a float64 keeps is a json.Number, which compare reads exactly.
func parseNumber(text string) any {
	if n, err := strconv.Atoi(text); err == nil {
		return n
	}
	if len(text) > floatDigits && len(text) <= maxExactDigits && !strings.ContainsAny(text, "eE") {
		whole, fraction, _ := strings.Cut(text, ".")
		if strings.Trim(fraction, "0") != "" {
			return json.Number(text)
		}
		if n, err := strconv.Atoi(whole); err == nil {
			return n
		}
		if n, ok := new(big.Int).SetString(whole, 10); ok {
			return n
		}
	}
	f, _ := strconv.ParseFloat(text, 64) // infinite if out of range
	return f
}

// compare orders two values as jq does, but keeps every digit of numbers.
func (e *Expression) compare(a, b any) any {
	if !isWide(a) && !isWide(b) {
		return gojq.Compare(a, b)
	}
	if !e.budget.spend(rationalUnits) {
		return ErrTooExpensive
	}
	if left, right := rational(a), rational(b); left != nil && right != nil {
		return left.Cmp(right)
	}
	return gojq.Compare(a, b)
}

// compareWithText compares a value with a quoted integer. A number counts by its value, because the
// user may have copied the text from a key or from a Protobuf field of 64 bits.
func (e *Expression) compareWithText(v any, text string) any {
	if gojq.TypeOf(v) == "number" {
		return e.compare(v, parseNumber(text))
	}
	return gojq.Compare(v, text)
}

func isInteger(text string) bool {
	digits := strings.TrimPrefix(text, "-")
	return digits != "" && strings.Trim(digits, "0123456789") == "" && (digits[0] != '0' || text == "0")
}

// isWide reports whether v is a number that a float64 may not hold.
func isWide(v any) bool {
	switch v := v.(type) {
	case json.Number, *big.Int:
		return true
	case int:
		return int64(v) > 1<<53 || int64(v) < -1<<53
	}
	return false
}

// rational returns nil unless v is a finite number. A float64 stands for its shortest decimal.
func rational(v any) (r *big.Rat) {
	switch v := v.(type) {
	case int:
		r = new(big.Rat).SetInt64(int64(v))
	case *big.Int:
		r = new(big.Rat).SetInt(v)
	case json.Number:
		r, _ = new(big.Rat).SetString(string(v))
	case float64:
		r, _ = new(big.Rat).SetString(strconv.FormatFloat(v, 'e', -1, 64))
	}
	return r
}
