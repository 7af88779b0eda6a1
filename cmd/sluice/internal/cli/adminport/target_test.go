package adminport

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/connect"
)

// With --admin alone, Open sends nothing.
func TestOpen_WarnsBeforeASCRAMPasswordTravelsUnencrypted(t *testing.T) {
	t.Setenv("SLUICE_SASL_PASSWORD", "secret")
	const scram = " --sasl-user u --sasl-mechanism SCRAM-SHA-512"
	for args, warns := range map[string]bool{
		"node.invalid:9644" + scram:              true,
		"http://node.invalid:9644" + scram:       true,
		"https://node.invalid:9644" + scram:      false,
		"node.invalid:9644 --tls" + scram:        false,
		"http://node.invalid:9644 --tls" + scram: false, // it gets no login
		"localhost:9644" + scram:                 false,
		"[::1]:9644" + scram:                     false,
		"node.invalid:9644 --sasl-user u":        false, // PLAIN always sends it
	} {
		var f Flags
		var cmd cobra.Command
		var stderr strings.Builder
		cmd.SetErr(&stderr)
		f.Add(&cmd)
		if err := cmd.ParseFlags(strings.Fields("--admin " + args)); err != nil {
			t.Fatal(err)
		}
		if _, err := f.Open(&cmd); err != nil || strings.Contains(stderr.String(), "unencrypted") != warns {
			t.Errorf("%s: got %q, %v", args, &stderr, err)
		}
	}
}

func TestRequest_LacksTheSecretOfADelegationToken(t *testing.T) {
	c := Client{Address: DefaultAddress, Security: connect.Security{Mechanism: "SCRAM-SHA-256", User: "id", Password: "hmac", DelegationToken: true}}
	if request, err := c.newRequest(t.Context(), "GET", "/", nil); err != nil || request.Header.Get("Authorization") != "" {
		t.Errorf("got %v, %v", request, err)
	}
}
