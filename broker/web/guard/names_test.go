package guard

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestCheckNames(t *testing.T) {
	for _, test := range []struct {
		settings, user, password, origin string
		sees                             bool
	}{
		{settings: "", sees: true}, // although no listener is on the scraper's network
		{settings: "", user: "prometheus", sees: true},
		{settings: withSASL},
		{settings: withSASL + "sluice.metrics.public=true", sees: true},
		{settings: withSASL + "sluice.admin.unrestricted=true", sees: true},
		{settings: withSASL, user: "alice", password: "hunter2", sees: true},
		{settings: withSASL, user: "alice", password: "wrong"},
		{settings: withSASL, user: "alice", password: "hunter2", origin: "https://elsewhere.example"},
		{settings: withSASL + withACLs},
		{settings: withSASL + withACLs, user: "alice", password: "hunter2"},
		{settings: withSASL + withACLs, user: "admin", password: "hunter2", sees: true},
		{settings: "listeners=PLAINTEXT://:9092 " + withACLs, sees: true},
		{settings: "listeners=PLAINTEXT://:9092 " + withACLs + "super.users=User:admin"},
	} {
		r := httptest.NewRequest(http.MethodGet, "https://node.monitoring.example:9644/metrics", nil)
		if test.user != "" {
			r.SetBasicAuth(test.user, test.password)
		}
		if test.origin != "" {
			r.Header.Set("Origin", test.origin)
		}
		if err := newPort(t, test.settings).guard.CheckNames(r); (err == nil) != test.sees {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
