package diagnostics

import (
	"regexp"
	"strings"
	"testing"
)

func TestHideInURL(t *testing.T) {
	for value, want := range map[string]string{
		"1@kafka1:9093":                    "1@kafka1:9093",
		"A://:9092,B://:9093":              "A://:9092,B://:9093",
		"https://me:secret@idp/jwks":       "https://[hidden]@idp/jwks",
		"https://me:se/c@ret@idp/jwks?k=s": "https://[hidden]@idp/jwks?[hidden]",
		"https://me:sec?ret@idp/jwks":      "https://[hidden]",
		"https://idp/jwks?key=a@secret":    "https://[hidden]",
		"https://idp/jwks#secret":          "https://idp/jwks#[hidden]",
	} {
		if got := hideInURL(value); got != want {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
}

func TestGoroutines_HaveNoArguments(t *testing.T) {
	stacks := string(goroutines())
	if !strings.Contains(stacks, "testing.(*T).Run(...)") || regexp.MustCompile(`[({]0x`).MatchString(stacks) {
		t.Error(stacks)
	}
}
