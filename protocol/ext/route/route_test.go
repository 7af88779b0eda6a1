package route

import (
	"math/rand/v2"
	"strings"
	"testing"

	"sluice/protocol/record"
)

func backtrack(pattern, key []string) bool {
	switch {
	case len(pattern) == 0:
		return len(key) == 0
	case pattern[0] == "#":
		return backtrack(pattern[1:], key) || len(key) > 0 && backtrack(pattern, key[1:])
	}
	return len(key) > 0 && (pattern[0] == "*" || pattern[0] == key[0]) && backtrack(pattern[1:], key[1:])
}

func FuzzPattern(f *testing.F) {
	rng := rand.New(rand.NewPCG(1, 1))
	text := func(from ...string) string {
		words := make([]string, rng.IntN(5))
		for i := range words {
			words[i] = from[rng.IntN(len(from))]
		}
		return strings.Join(words, ".")
	}
	for range 2000 {
		f.Add(text("a", "b", "", "*", "#", "#"), text("a", "b", ""))
	}
	f.Add(strings.Repeat("*.", maxWords-1)+"#", strings.Repeat("a.", maxWords))
	f.Fuzz(func(t *testing.T, pattern, key string) {
		filter, err := Compile([]string{pattern}, nil, false)
		if err != nil || strings.Count(pattern, "#") > 4 || len(key) > 200 {
			return // backtrack is exponential
		}
		var words []string
		if key != "" {
			words = strings.Split(key, ".")
		}
		if got := filter.Matches([]byte(key), nil); got != backtrack(strings.Split(pattern, "."), words) {
			t.Errorf("%q matches %q: %v", pattern, key, got)
		}
	})
}

func TestHeaders(t *testing.T) {
	headers := []record.Header{{Key: "a", Value: []byte("1")}, {Key: "a", Value: []byte("x=y")}, {Key: "b"}}
	for conditions, want := range map[string][2]bool{
		"": {true, true}, "a=1 b": {true, true}, "a=x=y b=": {true, true}, "a=2 b": {false, true}, "c a=": {false, false},
	} {
		for i, anyHeader := range []bool{false, true} {
			f, err := Compile(nil, strings.Fields(conditions), anyHeader)
			if err != nil || f.Matches(nil, headers) != want[i] {
				t.Errorf("%q, any=%v: want %v (%v)", conditions, anyHeader, want[i], err)
			}
		}
	}
}
