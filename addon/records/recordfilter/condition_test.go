package recordfilter

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// checkCondition compares an expression's result and error with those of gojq alone.
func checkCondition(t *testing.T, e *Expression, text string, r *kgo.Record) (outcome string) {
	t.Helper()
	evaluate := func() string {
		shown, err := e.Text(t.Context(), r)
		matches, matchErr := e.Match(t.Context(), r)
		return fmt.Sprint(shown, " ", matches, err, matchErr)
	}
	got, direct := evaluate(), e.direct
	e.direct = nil
	want := evaluate()
	e.direct = direct
	if got != want {
		t.Fatalf("%.200s on %.200s: got %s, want %s", text, r.Value, got, want)
	}
	return got
}

func TestConditionAgreesWithGojq(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	pick := func(words string) string {
		all := strings.Fields(words)
		return all[random.IntN(len(all))]
	}
	const literals = `null true false 0 1 1.0 1e0 2.5 1e999 9007199254740992 9007199254740993 123456789012345678901234567890 ` +
		`"" "1" "01" "-1" "a" "\u0061" "b" "9007199254740993"`
	var expression, value func(depth int) string
	expression = func(depth int) string {
		if depth == 0 || random.IntN(3) == 0 {
			path := pick(`.value .value.a .value.b .value.a.b .value."a".a .value."" .key .key.a .headers.h .offset`)
			return path + pick("== != < <= > >=") + pick(literals)
		}
		return fmt.Sprintf([]string{"%s and %s", "%s or %s", "(%s) and (%s)"}[random.IntN(3)], expression(depth-1), expression(depth-1))
	}
	value = func(depth int) string {
		if depth == 0 || random.IntN(4) == 0 {
			return pick(literals + ` -1 0.1234567890123456789 [] [1] {}`)
		}
		return fmt.Sprintf(`{%s:%s,%s:%s}`, pick(`"a" "\u0061" ""`), value(depth-1), pick(`"a" "b" "c"`), value(depth-1))
	}
	outcomes := map[string]int{}
	for range 500 {
		text := expression(2)
		e := compile(t, text)
		if e.direct == nil {
			t.Fatalf("%s is not a condition", text)
		}
		for range 20 {
			r := &kgo.Record{Offset: 1, Value: []byte(value(2)), Headers: []kgo.RecordHeader{{Key: pick("h i"), Value: []byte("1")}}}
			if random.IntN(2) == 0 {
				r.Key = []byte(pick("text " + value(1)))
			}
			shown, _, _ := strings.Cut(checkCondition(t, e, text, r), " ")
			outcomes[shown]++
		}
	}
	if min(outcomes["true"], outcomes["false"], outcomes[""]) < 1000 {
		t.Errorf("too few matches, misses or errors: %v", outcomes)
	}
}

func TestConditionLeavesOtherFormsToGojq(t *testing.T) {
	for _, text := range []string{
		`.value.a? == 1`, `.value[] == 1`, `.value.a[0] == 1`, `(.value.a == 1).b`, `.value.a == 1, true`, `.value.a == .value.b`,
		`.value.a == 0.1234567890123456789`, `.value.a == "ab"[1:]`, `.value.a == 1 and .key`, `.value.a == 1 | not`,
	} {
		if compile(t, text).direct != nil {
			t.Errorf("%s is a condition", text)
		}
	}
}

func TestConditionKeepsTheLimits(t *testing.T) {
	const text = `.value.a != 1`
	e := compile(t, text)
	// The value takes the whole budget, or leaves too little of it for gojq's instructions.
	for _, spare := range []int{0, 300} {
		r := &kgo.Record{Value: []byte(`{"a":"` + strings.Repeat("a", budgetUnits-spare) + `"}`)}
		if _, err := e.Match(t.Context(), r); !errors.Is(err, ErrTooExpensive) {
			t.Errorf("with %d spare units: %v", spare, err)
		}
	}
	// The most expensive condition that fits the text spends less than the half that each reserves.
	longest := compile(t, strings.Repeat(`.key<1 or`, MaxExpressionBytes/10)+`.key<1`)
	longest.direct = nil
	_, err := longest.Match(t.Context(), &kgo.Record{Key: []byte("9007199254740993")})
	if spent := budgetUnits - longest.budget.left; err != nil || spent > budgetUnits/8 {
		t.Errorf("the longest condition spends %d units: %v", spent, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := e.Match(ctx, order); !errors.Is(err, context.Canceled) {
		t.Errorf("after a cancellation: %v", err)
	}
}

func TestCost(t *testing.T) {
	e := compile(t, `.value.name == "a" or .value.i > 1`)
	if got := testing.AllocsPerRun(100, func() { e.Match(t.Context(), order) }); got > 10 {
		t.Errorf("a filter on two fields allocates %v times, want at most 10; through gojq it takes over 20", got)
	}
}

func FuzzCondition(f *testing.F) {
	f.Add(`.value.id >= "9007199254740993" and (.value."a b".c == null or .value.total < 1.5e1)`, order.Value)
	f.Add(`.value.a.b != true`, []byte(everyToken))
	f.Fuzz(func(t *testing.T, text string, value []byte) {
		if e, err := Compile(text); err == nil && e.direct != nil {
			checkCondition(t, e, text, &kgo.Record{Value: value})
		}
	})
}
