package kafkatool

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/cmd/sluice/internal/cli/connect"
)

func TestImageLinksEveryTool(t *testing.T) {
	list, err := os.ReadFile("../../../../../image/tools")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Fields(string(list)), slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(tools)), maps.Keys(missingTools)))); !slices.Equal(got, want) {
		t.Errorf("image/tools has %v, want %v", got, want)
	}
}

func TestTakeSecurity_SASL(t *testing.T) {
	var login connect.Security
	_, err := takeSecurity(settings{
		"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
		"sasl.jaas.config": `a.PlainLoginModule required username='al' password="x\"; username=y";`,
	}, nil, &login)
	if want := (connect.Security{Mechanism: "PLAIN", User: "al", Password: `x"; username=y`}); err != nil || login != want {
		t.Errorf("got %+v, %v", login, err)
	}
	for _, protocol := range []string{"SASL_SSL", "TLS"} {
		if _, err := takeSecurity(settings{"security.protocol": protocol}, nil, &login); err == nil {
			t.Errorf("%s without further settings was accepted", protocol)
		}
	}
}

func TestParseISODuration(t *testing.T) {
	for text, want := range map[string]time.Duration{"P2D": 48 * time.Hour, "pt1h30m": 90 * time.Minute, "P1DT0.5S": 24*time.Hour + time.Second/2} {
		if got, err := parseISODuration(text); got != want || err != nil {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "PT", "1h", "P1M", "-PT1H", "PT1.2.3S", "P999999D"} {
		if got, err := parseISODuration(text); err == nil {
			t.Errorf("%q was accepted as %v", text, got)
		}
	}
}
