package recordfilter

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func outcomeOf(t *testing.T, e *Expression, r *kgo.Record) string {
	matches, err := e.Match(t.Context(), r)
	if err != nil {
		return "error"
	}
	return fmt.Sprint(matches)
}

func TestValuesCompareByMeaning(t *testing.T) {
	for _, test := range []struct{ key, value, filter, want string }{
		{"", "", `.headers.attempt > 3`, "false"},
		{"", "", `3 > .headers.attempt and .headers.attempt == 1 and (.headers.attempt | IN(1, 2))`, "true"},
		{"", "", `.headers.attempt + 1 == 2 and .headers.attempt + "1" == "11"`, "true"},
		{"", `{"total":"500"}`, `.value.total > 100`, "true"},
		{"", `{"total":"1,50"}`, `.value.total > 100`, "error"},
		{"", `{"month":"07"}`, `.value.month > 3`, "error"},
		{"", `{"month":"07"}`, `(.value.month | tonumber) == 7`, "true"},
		{"", `{}`, `.value.total < 100 or .value.total >= 100`, "false"},
		{"", `{"total":{}}`, `.value.total > 100`, "error"},
		{"", `47e1`, `.value == "47e1" and .value != "470"`, "true"},
		{"", `1.0E3`, `.value == 1000`, "true"},
		{"47e1", "", `.key == "47e1" and .key != "470" and .key != 470`, "true"},
		{"4711", "", `(.key | startswith("47")) and .key == 4711 and .key % 2 == 1 and .key > "900"`, "true"},
		{"4711", `{"n":1}`, `(.key | floor > 100) and -.key < 0 and (.key | todate) == "1970-01-01T01:18:31Z"`, "true"},
		{"4711", `{"n":1}`, `.key + .value.n == 4712 and .value.n + .key == 4712 and .key + .key == "47114711"`, "true"},
		{"47e1", `{"n":1}`, `.key + .value.n`, "error"},
		{"1.50", "", `.key == "1.5"`, "false"},
		{"null", "", `.key == "null" and .key != null`, "true"},
		{`{"id":1}`, "", `.key.id == 1`, "true"},
	} {
		r := &kgo.Record{Key: []byte(test.key), Value: []byte(test.value), Headers: []kgo.RecordHeader{{Key: "attempt", Value: []byte("1")}}}
		if got := outcomeOf(t, compile(t, test.filter), r); got != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
	if got := outcomeOf(t, compile(t, `.key | type == "number"`), WithDecodedKey(&kgo.Record{}, []byte("7"))); got != "true" {
		t.Errorf("a decoded key is a number: %s", got)
	}
}

var referenceNumber = regexp.MustCompile(`^-?(0|[1-9][0-9]*)(\.[0-9]+)?$`)

// referenceCompare is the manual's table of comparisons, on the JSON of two scalars.
func referenceCompare(a, op, b string) string {
	kind := func(v string) string {
		switch {
		case v == "null":
			return "null"
		case v == "true" || v == "false":
			return "boolean"
		case v[0] == '"':
			return "text"
		}
		return "number"
	}
	convert := func(v, other string) string {
		bare := strings.Trim(v, `"`)
		if kind(other) == "number" && referenceNumber.MatchString(bare) || kind(other) == "boolean" && (bare == "true" || bare == "false") {
			return bare
		}
		return v
	}
	a, b = convert(a, b), convert(b, a)
	order := strings.Compare(strings.Trim(a, `"`), strings.Trim(b, `"`))
	switch {
	case kind(a) != kind(b) && (op == "==" || op == "!="):
		return fmt.Sprint(op == "!=")
	case kind(a) != kind(b) && (a == "null" || b == "null"):
		return "false"
	case kind(a) != kind(b):
		return "error"
	case kind(a) == "number":
		left, _ := new(big.Rat).SetString(a)
		right, _ := new(big.Rat).SetString(b)
		order = left.Cmp(right)
	}
	return fmt.Sprint(slices.Contains(map[int][]string{-1: {"<", "<=", "!="}, 0: {"<=", "==", ">="}, 1: {">", ">=", "!="}}[order], op))
}

func TestFilterAgreesWithReference(t *testing.T) {
	random := rand.New(rand.NewPCG(6, 5))
	pick := func(words string) string {
		all := strings.Fields(words)
		return all[random.IntN(len(all))]
	}
	const texts = `"" "a" "1" "3" "10" "-1" "01" "1.50" "1." "47e1" "470" "true" "null" "9007199254740993"`
	const scalars = texts + ` null true false 0 1 3 10 -1 1.5 470 9007199254740992 9007199254740993`
	outcomes := map[string]int{}
	for range 2000 {
		fields := map[string]string{".key": pick(texts), ".headers.h": pick(texts), ".value.a": pick(scalars), ".value.missing": "null"}
		operand := func() (text, value string) {
			if text = pick(`.key .headers.h .value.a .value.a .value.missing literal literal literal`); text != "literal" {
				return text, fields[text]
			}
			value = pick(scalars)
			return value, value
		}
		var expression func(depth int) (text, want string)
		expression = func(depth int) (text, want string) {
			if depth == 0 {
				left, a := operand()
				right, b := operand()
				op := pick("== != < <= > >=")
				digits := right[0] == '"' && referenceNumber.MatchString(strings.Trim(b, `"`)) && !strings.Contains(b, ".")
				if left == ".key" && op != "==" && op != "!=" && digits && referenceNumber.MatchString(strings.Trim(a, `"`)) {
					a = strings.Trim(a, `"`)
				}
				return left + " " + op + " " + right, referenceCompare(a, op, b)
			}
			left, first := expression(depth - 1)
			right, second := expression(random.IntN(depth))
			junction := pick("and or")
			if first != "error" && first != fmt.Sprint(junction == "or") {
				first = second
			}
			return fmt.Sprintf("(%s) %s (%s)", left, junction, right), first
		}
		text, want := expression(random.IntN(3))
		bare := func(field string) []byte { return []byte(strings.Trim(fields[field], `"`)) }
		r := &kgo.Record{Key: bare(".key"), Value: []byte(`{"a":` + fields[".value.a"] + `}`), Headers: []kgo.RecordHeader{{Key: "h", Value: bare(".headers.h")}}}
		if got := outcomeOf(t, compile(t, text), r); got != want {
			t.Fatalf("%s on %v: got %s, want %s", text, fields, got, want)
		}
		outcomes[want]++
	}
	if min(outcomes["true"], outcomes["false"], outcomes["error"]) < 100 {
		t.Errorf("too few matches, misses or errors: %v", outcomes)
	}
}
