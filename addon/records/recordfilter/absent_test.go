package recordfilter

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAnOperationOnNullGivesNull(t *testing.T) {
	r := &kgo.Record{Value: []byte(`{"s":"a","n":2,"items":[{},{"n":3}]}`)}
	for text, want := range map[string]string{
		`.value.x | endswith("a")`:               "[null]",
		`.value.x | endswith("a") | not`:         "[true]",
		`(.key | test("a")) or .value.n == 2`:    "[true]",
		`.value.s | startswith(null, "a")`:       "[null,true]",
		`.value.items[].n * 2`:                   "[null,6]",
		`1 - .value.x, -.value.x`:                "[null,null]",
		`.value[.key], .value.items[.value.x].n`: "[null,null]",
		`.value.x[], .value.x[].n?, {(.key): 1}`: "[]",
		`(.value.x | split(","))[0]?`:            "[null]",

		// Where jq has a result, or the expression handles the failure, that counts.
		`.value.x | length, tostring, . + 1`:        `[0,"null",1]`,
		`try (.value.x | endswith("a")) catch true`: "[true]",
		`"5" | abs`:                      `["5"]`,
		`try .value.x[] catch 0`:         "[0]",
		`.value.items[].n | floor?`:      "[3]",
		`(.value.x * 2)?, .value[.key]?`: "[]",

		// A value of the wrong type is not absent.
		`.value.n | endswith("a")`:        "error",
		`.value.n[]`:                      "error",
		`false | .[]`:                     "error",
		`.value.s * 2`:                    "error",
		`.value.items | map(.n | keys)`:   "error",
		`.value.x | startswith("a" | -.)`: "error",
	} {
		// The first step fails in the strict form, so that every row tests the lenient one.
		got, err := compile(t, "(null | floor) // ["+text+"]").Text(t.Context(), r)
		if err != nil {
			got = "error"
		}
		if got != want {
			t.Errorf("%s: got %s (%v), want %s", text, got, err, want)
		}
	}
}

func TestAMissingFieldMatchesOnlyIfTheFilterSaysSo(t *testing.T) {
	r := &kgo.Record{Value: []byte(`{"s":"a","items":[{},{"n":3}]}`)}
	for text, want := range map[string]bool{
		`(.value.x | fromdate) + 86400 < now`:                        false,
		`(.value.x | fromdate) as $t | 60 + $t < now`:                false,
		`.value.x * 2 + 1 < 5`:                                       false,
		`(if true then .value.x * 2 else 9 end) + 1 < 5`:             false,
		`.value.items[.value.x] != 1`:                                false,
		`(.value.x | split("."))[0] != "a"`:                          false,
		`.value.x % 2 != 0`:                                          false,
		`.value.x | split(".") | length < 2`:                         false,
		`.value.x | floor | tostring | contains("l")`:                false,
		`(.value.x | ascii_downcase) == (.value.y | ascii_downcase)`: false,

		`if .value.x | endswith("a") then false else .value.y != 1 end`:     true,
		`(.value.x | fromdate) as $t | .value.y != 1`:                       true,
		`(.value.x | test("a")) or (.value.items | sort | any(.n != 3))`:    true,
		`(.value.x | endswith("a")) or .value.y[0] != 1`:                    true,
		`(.value.x | endswith("a")) or .value.y[-1] + 1 == 1`:               true,
		`(.value.x | endswith("a")) or .headers["trace-id"] != "a"`:         true,
		`(.value.x | endswith("a")) or (.value.y | length) == 0`:            true,
		`(.value.x | endswith("a")) or (.value.y | tostring) == "null"`:     true,
		`(.value.x | endswith("a")) or .value.y + (.value.s | length) == 1`: true,
		`(.value.x | floor) == null`:                                        true,
		`((.value.x | floor) // 0) + 1 == 1`:                                true,
		`.value.items[].n * 2 + 1 == 7`:                                     true,
		`(.value.x | endswith("a")) or .value.y != 1`:                       true,
		`select(.value.x | endswith("a") | not) | .value.y != 1`:            true,
	} {
		if got, err := compile(t, text).Match(t.Context(), r); got != want || err != nil {
			t.Errorf("%s: %t, %v", text, got, err)
		}
	}
}

// This is the manual's example of a null that follows a function.
func TestAMissingFieldInEmbeddedJSON(t *testing.T) {
	r := &kgo.Record{Value: []byte(`{"body":"{}"}`)}
	for text, want := range map[string]bool{
		`.value.body | fromjson | .id != 1`:                                 true,
		`(.value.x | endswith("a")) or (.value.body | fromjson | .id != 1)`: false,
	} {
		if got, err := compile(t, text).Match(t.Context(), r); got != want || err != nil {
			t.Errorf("%s: %t, %v", text, got, err)
		}
	}
}

func TestNoFunctionFailsOnATombstone(t *testing.T) {
	for name := range functions() {
		forms := 0
		for _, arguments := range []string{"", `("a")`, "(.)", "(.[]; .)"} {
			e, err := Compile(".value | " + name + arguments)
			if err != nil {
				continue
			}
			forms++
			if _, err := e.Match(t.Context(), &kgo.Record{}); err != nil {
				t.Errorf("%s%s: %v", name, arguments, err)
			}
		}
		if forms == 0 {
			t.Errorf("%s was not called", name)
		}
	}
}

// If these filters cost more, records that they can read today would exceed the budget.
func TestLongArraysFitTheBudget(t *testing.T) {
	for text, length := range map[string]int{
		`.value[].s | startswith("x")`: 21_600,
		`.value[].n * 2 > 5`:           28_900,
	} {
		r := &kgo.Record{Value: []byte("[" + strings.Repeat(`{"s":"a","n":1},`, length-1) + `{"s":"a","n":1}]`)}
		if _, err := compile(t, text).Match(t.Context(), r); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}
