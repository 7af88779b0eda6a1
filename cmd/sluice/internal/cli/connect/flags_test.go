package connect

import "testing"

func TestTarget_UsesTheEnvironmentsLoginOnlyForItsBrokers(t *testing.T) {
	t.Setenv("SLUICE_CONTEXT", "")
	t.Setenv("SLUICE_BOOTSTRAP", "127.0.0.1:1")
	t.Setenv(LoginVariable, "app:a:b")
	t.Setenv("SLUICE_SASL_PASSWORD", "own")
	for want, flags := range map[string]Flags{
		"app a:b": {},
		"bob own": {SASLUser: "bob"},
		" ":       {Bootstrap: []string{"127.0.0.1:2"}},
	} {
		target, err := flags.Target()
		if got := target.Security.User + " " + target.Security.Password; err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
