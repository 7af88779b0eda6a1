package kafkatool

import (
	"strings"
	"testing"
)

func TestLineFormat_LimitsHeaders(t *testing.T) {
	format, err := new(invocation).newLineFormat("", []string{"parse.headers=true"})
	if err != nil {
		t.Fatal(err)
	}
	line := strings.Repeat(":,", 99_999) + ":\tvalue"
	if r, err := format.parse(line); err != nil || len(r.Headers) != 100_000 {
		t.Errorf("at the limit: %v", err)
	}
	if _, err := format.parse(":," + line); err == nil || !strings.Contains(err.Error(), "more than 100000 headers") {
		t.Errorf("beyond the limit: %v", err)
	}
}
