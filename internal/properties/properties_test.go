package properties

import (
	"fmt"
	"strings"
	"testing"
)

func TestRead_LimitsTheNumberOfProperties(t *testing.T) {
	var text strings.Builder
	for i := range 10_000 {
		fmt.Fprintf(&text, "%d=\n", i)
	}
	if values, err := Read(strings.NewReader(text.String() + "0=again")); err != nil || len(values) != 10_000 {
		t.Errorf("at the limit: %d properties, %v", len(values), err)
	}
	const want = "line 10001: more than 10000 properties"
	if _, err := Read(strings.NewReader(text.String() + "one=more")); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
