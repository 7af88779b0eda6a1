package recordfilter

import (
	"encoding/json"
	"errors"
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

// compare orders two values as jq does, but keeps every digit of numbers, and understands times.
func (e *Expression) compare(a, b any) (int, error) {
	if order, areTimes := e.compareTimes(a, b); areTimes {
		return order, nil
	}
	if !isWide(a) && !isWide(b) {
		return gojq.Compare(a, b), nil
	}
	if !e.budget.spend(rationalUnits) {
		return 0, ErrTooExpensive
	}
	if left, right := rational(a), rational(b); left != nil && right != nil {
		return left.Cmp(right), nil
	}
	return gojq.Compare(a, b), nil
}

// toNumber is jq's tonumber, which also accepts leading zeros.
func (e *Expression) toNumber(v any) any {
	if text, isText := v.(string); isText {
		digits, negative := strings.CutPrefix(text, "-")
		for len(digits) > 1 && digits[0] == '0' && isDigits(digits[1:2]) {
			digits = digits[1:]
		}
		if negative {
			digits = "-" + digits
		}
		v = e.fromJSON(digits)
	}
	if _, isNumber := gojq.ToInt(v); !isNumber {
		return errors.New("tonumber needs a number, or a string that holds one")
	}
	return v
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
