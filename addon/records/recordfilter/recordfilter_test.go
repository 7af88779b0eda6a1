package recordfilter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/itchyny/gojq"
	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"
)

var order = &kgo.Record{
	Partition: 2, Offset: 7, Timestamp: time.UnixMilli(1000), Key: []byte("customer-1"),
	Value: []byte(`{"id":9007199254740993,"name":"Zo\u00eb","total":12.5,"a b":{"c":null},"nested":"{\"n\":1}",
		"items":[{"sku":"lamp","n":2},{"sku":"kettle","n":1}],"i":1,"big":123456789012345678901234567890}`),
	Headers: []kgo.RecordHeader{{Key: "region", Value: []byte("us")}, {Key: "region", Value: []byte("eu")}, {Key: "none"}},
}

func compile(t testing.TB, text string) *Expression {
	t.Helper()
	e, err := Compile(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return e
}

func TestMatch(t *testing.T) {
	for text, want := range map[string]bool{
		`.value.id == 9007199254740993`:                            true,
		`.value.id == 9007199254740992`:                            false,
		`.value.name == "Zoë" and .headers.region == "eu"`:         true,
		`select(.value.total > 12)`:                                true,
		`select(.value.total > 13)`:                                false,
		`.value.items[].sku == "kettle"`:                           true,
		`any(.value.items[]; .n > 2)`:                              false,
		`.key | test("^CUST"; "i")`:                                true,
		`.partition == 2 and .offset == 7 and .timestamp == 1000`:  true,
		`.value.missing`:                                           false,
		`.headers | has("none")`:                                   true,
		`.value.items | contains([{sku: "lam"}])`:                  true,
		`.value.nested | fromjson | .n == 1`:                       true,
		`.key | ltrimstr("customer-") | tonumber | IN(1, 2)`:       true,
		`.value.items[.value.i].sku == "kettle"`:                   true,
		`.value.total as $t | .value.items[0].n * $t - 1 == 24`:    true,
		`[.. | strings] | any(startswith("ket"))`:                  true,
		`.value.big + 1 == 123456789012345678901234567891`:         true,
		`(.key.x? // "none") == "none" and .value."a b".c == null`: true,
	} {
		if got, err := compile(t, text).Match(t.Context(), order); got != want || err != nil {
			t.Errorf("%s = %v, %v; want %v", text, got, err, want)
		}
	}
}

func TestText(t *testing.T) {
	for text, want := range map[string]string{
		`.value.name`: "Zoë", `.value.id`: "9007199254740993", `.value.missing`: "", `empty`: "",
		`.value.items[0]`: `{"n":2,"sku":"lamp"}`, `.value.items | map(.sku) | join(", ")`: "lamp, kettle",
	} {
		if got, err := compile(t, text).Text(t.Context(), order); got != want || err != nil {
			t.Errorf("%s = %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestPayloadsThatAreNotJSON(t *testing.T) {
	e := compile(t, `.value | type`)
	for value, want := range map[string]string{"": "string", "12": "number", `{"a":1} x`: "string", `{"a":`: "string", "\xff": "string", "1 2": "string"} {
		if got, _ := e.Text(t.Context(), &kgo.Record{Value: []byte(value)}); got != want {
			t.Errorf("%q is a %s, want %s", value, got, want)
		}
	}
	if got, _ := e.Text(t.Context(), &kgo.Record{}); got != "null" {
		t.Errorf("a tombstone is a %s", got)
	}
	if _, err := compile(t, `.value.a`).Match(t.Context(), &kgo.Record{Value: []byte("text")}); err == nil || errors.Is(err, ErrTooExpensive) {
		t.Errorf("indexing text: %v", err)
	}
}

func TestRejected(t *testing.T) {
	for text, want := range map[string]string{
		``: "empty", `.value ==`: "at character 9", `.status == 1`: "did you mean .value.status", `.key = 1`: "write ==",
		`.key == abc`: "unknown function abc", `env`: "unknown function", `$ENV`: "unknown function", `input`: "unknown function",
		`import "a" as a; .`: "modules", `def f: f; f`: "def", `reduce .[] as $x (0; 1)`: "reduce", `range(9)`: "unknown function",
		`_pay(0)`: "unknown function", `"\(.)"`: "interpolation", `@sh`: "@sh", `. as [$a] | 1`: "destructuring", `halt`: "unknown function",
		`test(.key)`: "in quotes", `test("(")`: "missing closing", `test("(abcdefgh){1000}")`: "too large", `split("a"; "g")`: "split/2",
		`$x`: "not defined", strings.Repeat("(", 3000): "longer than",
	} {
		if _, err := Compile(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: got %v, want %q", text, err, want)
		}
	}
}

// Each of these would take gigabytes or hours without the budget.
func TestExpensiveExpressionsAreStopped(t *testing.T) {
	text := `"` + strings.Repeat("a", 1<<20) + `"`
	list := "[" + strings.Repeat("1,", 50_000) + "2]"
	doubled := ".value" + strings.Repeat(" | [., .]", 60)
	tests := []struct{ expression, value string }{
		{".value" + strings.Repeat(" | . + .", 60), text},
		{doubled + " | tojson", "1"},
		{doubled + " | . == .", "1"},
		{doubled + " | [..] | false", "1"},
		{doubled, "1"},
		{"(.key | floor) // .value" + strings.Repeat(" | . + .", 60), text}, // in the lenient form
		{`(.key | floor) // .value | contains(map(2))`, list},
		{"try (" + doubled + " | tostring) catch true", "1"},
		{".value" + strings.Repeat(" | tojson", 60), text},
		{`.value | split("") | split("")`, text},
		{`.value as $v | [$v[] | $v[] | $v[]]`, list},
		{`.value as $v | [$v[] | first($v[])]`, list},
		{`.value as $v | [$v[] + $v] | false`, "[" + strings.Repeat("[],", 50_000) + "[]]"},
		{`.value | contains(map(2))`, list},
		{`.value | join(tojson)`, list},
		{`.value | test("(a?){500}b")`, text},
		{`.value as $v | [$v | split(` + strings.Repeat(`"",`, 500) + `"")]`, text[:1<<16] + `"`},
		{"[" + strings.Repeat("(1,2) | ", 60) + "1]", "1"},
		{`.value`, strings.Repeat("[", 5000) + strings.Repeat("]", 5000)},
	}
	if testing.Short() {
		tests = tests[:2]
	}
	for _, test := range tests {
		e, r := compile(t, test.expression), &kgo.Record{Value: []byte(test.value)}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := e.Text(t.Context(), r)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, ErrTooExpensive) || allocated > 3*budgetUnits {
			t.Errorf("%.60s: %v after allocating %d MiB", test.expression, err, allocated>>20)
		}
		if _, err := e.Match(t.Context(), &kgo.Record{Value: []byte("[]")}); errors.Is(err, ErrTooExpensive) && test.value != "1" && len(test.expression) < 100 {
			t.Errorf("%.60s: the budget was not refilled", test.expression)
		}
	}
	for _, expression := range []string{`"a" * 1000000000`, "9" + strings.Repeat(" | . * .", 60), `[1] - [1]`, `[1] | .[[1]]`} {
		if _, err := compile(t, expression).Match(t.Context(), order); err == nil {
			t.Errorf("%.60s succeeded", expression)
		}
	}
}

func TestManualListsEveryFunction(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/reference/filters.md")
	if err != nil {
		t.Fatal(err)
	}
	want := "`" + strings.Join(slices.Sorted(maps.Keys(functions())), "`, `") + "`."
	if !strings.Contains(strings.Join(strings.Fields(string(manual)), " "), want) {
		t.Errorf("the manual lacks the list %s", want)
	}
}

func TestCancellation(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := compile(t, `.key`).Match(ctx, order); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// Metering and projection change no result: plain gojq on the whole record is the oracle. The
// forms compare only values of one type; TestFilterAgreesWithReference covers the others.
func TestSameResultsAsPlainJQ(t *testing.T) {
	atoms := []string{
		".", ".value", ".value.a", ".value.a.b", ".value.b[]", ".value.b[]?", ".value.a?.b", ".value.b[1:]", ".value.b[.value.c]", `.value."a"`,
		".value[]?.b?", ".key", "1", `"x"`, "null", "length", "keys", "tostring", "not", `has("a")`, "[..]", ".[]?", ".value.b[0]", "(1, 2)",
	}
	forms := []string{
		"(%s) | (%s)", "(%s), (%s)", "(%s | .) + (%s | .)", "[%s] == [%s]", "[%s] < [%s]", "(%s) == null or (%s | type) > \"o\"", "(%s) and (%s)", "(%s) // (%s)", "[%s] | contains([%s])",
		"(%s) as $x | [$x, (%s)]", "try (%s) catch (1 | %s)", "{a: (%s), b: (%s)}", "select(%s) | (%s)", "if %s then %s else 0 end", "[%s] | IN(%s)",
	}
	var expression func(t *rapid.T, depth int) string
	expression = func(t *rapid.T, depth int) string {
		if depth == 0 || rapid.Bool().Draw(t, "leaf") {
			return rapid.SampledFrom(atoms).Draw(t, "atom")
		}
		return fmt.Sprintf(rapid.SampledFrom(forms).Draw(t, "form"), expression(t, depth-1), expression(t, depth-1))
	}
	rapid.Check(t, func(r *rapid.T) {
		text := "[" + expression(r, 3) + "]"
		value := rapid.SampledFrom([]string{`{"a":{"b":1,"z":2},"b":[1,"x",[2]],"c":2,"d":0}`, `{"a":"x","b":{"k":1}}`, `[1]`, `null`}).Draw(r, "value")
		var parsed any
		json.Unmarshal([]byte(value), &parsed)
		record := map[string]any{"key": "k", "value": parsed, "headers": map[string]any{}, "partition": 0, "offset": 0, "timestamp": 0}
		want := plainJQ(text, record)
		e := compile(t, text)
		_, failed := want.(error)
		if !failed && rapid.Bool().Draw(r, "lenient") && !mayKeepNull(text, record) {
			e.strict = e.lenient
		} else {
			e.lenient = e.strict
		}
		got, err := e.Text(t.Context(), &kgo.Record{Key: []byte("k"), Value: []byte(value), Timestamp: time.UnixMilli(0)})
		if failed != (err != nil) {
			r.Fatalf("%s: got %s, %v; want %v", text, got, err, want)
		} else if !failed {
			if encoded, _ := gojq.Marshal(want); got != string(encoded) {
				r.Fatalf("%s: got %s, want %s", text, got, encoded)
			}
		}
	})
}

// plainJQ returns gojq's first result. The bindings avoid the bug that TestPipeAfterABranch shows.
func plainJQ(text string, record any) any {
	query, _ := gojq.Parse(strings.ReplaceAll(text, ") | (", ") | . as $unused | ("))
	result, _ := query.Run(record).Next()
	return result
}

// mayKeepNull reports whether an expression has an operation that can fail on null, and jq passes a
// null to one of its sums or functions. The lenient form may keep that null, so only then can it
// differ from a result of jq.
func mayKeepNull(text string, record any) bool {
	if !regexp.MustCompile(`length|keys|tostring|has|contains|\[\.value\.c\]`).MatchString(text) {
		return false
	}
	watched := regexp.MustCompile(`length|tostring|has\("a"\)`).ReplaceAllString(text, "(watch | $0)")
	watched = strings.ReplaceAll(watched, "| .)", "| watch)") // the operands of a sum
	_, halted := plainJQ("def watch: if . == null then halt_error end; "+watched, record).(*gojq.HaltError)
	return halted
}

func TestPipeAfterABranch(t *testing.T) {
	for _, text := range []string{
		`1 | . + ((false or true) | 2)`,
		`2 as $x | 1 | . + (if true then 7 else 8 end | $x)`,
		`2 as $x | 1 | . + ((7 // $x) | 2)`,
	} {
		if got, err := compile(t, text).Text(t.Context(), order); got != "3" {
			t.Errorf("%s: got %s (%v), want 3", text, got, err)
		}
	}
}

func FuzzExpression(f *testing.F) {
	f.Add(`.value.items[] | select(.n > 1) | .sku | test("a")`, order.Value)
	f.Add(`{(.key): -.value[1:]} | if . then tojson else . + . end`, []byte("[1,2e400]"))
	f.Fuzz(func(t *testing.T, text string, value []byte) {
		if e, err := Compile(text); err == nil {
			if shown, _ := e.Text(t.Context(), &kgo.Record{Value: value}); len(shown) > budgetUnits {
				t.Errorf("a result of %d bytes", len(shown))
			}
		}
	})
}

func BenchmarkMatch(b *testing.B) {
	fields := strings.Repeat(`"field":"some ordinary text here","count":12345,`, 21)
	r := &kgo.Record{Value: []byte(`{` + fields + `"status":"paid"}`)}
	e := compile(b, `.value.status == "failed"`)
	b.SetBytes(int64(len(r.Value)))
	for b.Loop() {
		e.Match(b.Context(), r)
	}
}
