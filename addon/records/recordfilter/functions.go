package recordfilter

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strings"

	"github.com/itchyny/gojq"
)

// cost says how a function pays for itself.
type cost struct {
	// weight multiplies the size of the input. It is 0 for a function that takes constant time, or
	// whose work consists of instructions.
	weight int64
	// values means that the function works on its arguments' values, which then pay too. Other
	// arguments are filters, which pay for themselves.
	values bool
	// pairs means that the function combines each element of its input with its argument.
	pairs bool
	// numeric means that the input must be a number.
	numeric bool
}

const (
	encodingWeight  = 8  // a byte can become \u0000, in a buffer that doubles
	splittingWeight = 32 // a byte can become an element
)

// functions is the table of jq's functions that an expression may call. It is a function so that a
// process that compiles no expression does not build it.
func functions() map[string]cost {
	table := map[string]cost{}
	for _, row := range []struct {
		names string
		cost  cost
	}{
		{"select not empty type first last isempty values nulls booleans numbers strings arrays objects iterables scalars", cost{}},
		{"floor ceil round", cost{weight: 1, numeric: true}},
		{"todate", cost{weight: 2, numeric: true}},
		{"length utf8bytelength any all map reverse min max tonumber fromjson abs now", cost{weight: 1}},
		{"ascii_downcase ascii_upcase trim ltrim rtrim fromdate", cost{weight: 2}},
		{"has startswith endswith ltrimstr rtrimstr IN", cost{weight: 1, values: true}},
		{"keys to_entries add sort unique tostring tojson", cost{weight: encodingWeight}},
		{"split", cost{weight: splittingWeight, values: true}},
		{"contains inside", cost{pairs: true}},
		{"join", cost{weight: encodingWeight, values: true, pairs: true}},
		{"test", cost{}}, // its weight is that of its pattern
	} {
		for name := range strings.FieldsSeq(row.names) {
			table[name] = row.cost
		}
	}
	return table
}

// The functions that meter inserts. An expression cannot call them itself.
const (
	// _pay(WEIGHT) pays for its input and returns it. _pay(X; WEIGHT) also pays for X, and returns X.
	payFunction       = "_pay"
	payPairsFunction  = "_pay_pairs" // _pay_pairs(X) pays for its input combined with X, and returns X
	operandFunction   = "_operand"   // returns its input if that is a number of ordinary size
	subscriptFunction = "_subscript" // returns its input unless that is an array, which would search

	compareFunction = "_compare" // _compare(X; OPERATOR) compares its input with X
	numericFunction = "_numeric" // returns the number that its input spells, or else its input
	numberFunction  = "_number"  // _number(TEXT) returns a literal with all its digits
	summandFunction = "_summand" // _summand(X; Y) is `X | _numeric` if Y is a number, and else X
	absentFunction  = "_absent"  // _absent(X...) returns null if an X is, and else fails with its input

	secondsFunction  = "_seconds"   // returns a date or a timestamp as seconds since 1970, or else null
	allTimesFunction = "_all_times" // reports whether an array has times of one kind, and otherwise only nulls
	timeKeyFunction  = "_time_key"  // returns a value by which jq can order a time, or else null
)

// replacement returns the name to call instead of a function. jq's tonumber and fromjson parse
// numbers of any length, which takes quadratic time.
func replacement(name string) string {
	if name == "tonumber" || name == "fromjson" {
		return "_" + name
	}
	return name
}

// maxOperandBits keeps repeated multiplication from building huge integers.
const maxOperandBits = 512

// natives returns the implementations of the functions that meter inserts.
func (e *Expression) natives() []gojq.CompilerOption {
	paid := func(covered bool, v any) any {
		if !covered {
			return ErrTooExpensive
		}
		return v
	}
	return []gojq.CompilerOption{
		gojq.WithFunction(payFunction, 1, 1, func(v any, args []any) any {
			return paid(e.budget.spendOn(v, integerOf(args[0])), v)
		}),
		gojq.WithFunction(payFunction, 2, 2, func(v any, args []any) any {
			weight := integerOf(args[1])
			return paid(e.budget.spendOn(v, weight) && e.budget.spendOn(args[0], weight), args[0])
		}),
		gojq.WithFunction(payPairsFunction, 1, 1, func(v any, args []any) any {
			return paid(e.budget.spendOnPairs(v, args[0]), args[0])
		}),
		gojq.WithFunction(compareFunction, 2, 2, func(v any, args []any) any { return e.holds(v, gojq.Operator(integerOf(args[1])), args[0]) }),
		gojq.WithFunction(numericFunction, 0, 0, func(v any, _ []any) any { return numeric(v) }),
		gojq.WithFunction(summandFunction, 2, 2, summand),
		gojq.WithFunction(absentFunction, 1, 2, absent),
		gojq.WithFunction(secondsFunction, 0, 0, epochSeconds),
		gojq.WithFunction(allTimesFunction, 0, 0, allTimes),
		gojq.WithFunction(timeKeyFunction, 0, 0, timeKey),
		gojq.WithFunction(numberFunction, 1, 1, func(_ any, args []any) any { return parseNumber(args[0].(string)) }),
		gojq.WithFunction(operandFunction, 0, 0, func(v any, _ []any) any { return operand(numeric(v)) }),
		gojq.WithFunction(subscriptFunction, 0, 0, func(v any, _ []any) any {
			if _, isArray := v.([]any); isArray {
				return errors.New("an array cannot be an index")
			}
			return v
		}),
		gojq.WithFunction(replacement("fromjson"), 0, 0, func(v any, _ []any) any { return e.fromJSON(v) }),
		gojq.WithFunction(replacement("tonumber"), 0, 0, func(v any, _ []any) any { return e.toNumber(v) }),
	}
}

func integerOf(v any) int64 {
	n, _ := gojq.ToInt(v) // meter has written a number
	return int64(n)
}

func operand(v any) any {
	switch v := v.(type) {
	case int, float64, json.Number:
		return v
	case *big.Int:
		if v.BitLen() > maxOperandBits {
			return fmt.Errorf("arithmetic is limited to integers of %d bits", maxOperandBits)
		}
		return v
	}
	return fmt.Errorf("the operators - * / and %% need numbers, not %s", gojq.TypeOf(v))
}

func (e *Expression) fromJSON(v any) any {
	if text, isText := v.(string); isText {
		if parsed, valid := e.input.json([]byte(text), everything()); valid {
			return parsed
		}
	}
	return errors.New("fromjson needs a string that holds JSON")
}
