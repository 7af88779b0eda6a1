package metrics

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func TestWithoutNames(t *testing.T) {
	named := regexp.MustCompile(`(?m)^.*[{,](topic|partition|group|user|client_id|ip|mirror|file)=.*$`)
	handler, hidden := populated().Handler(), httptest.NewRecorder()
	handler.ServeHTTP(hidden, WithoutNames(httptest.NewRequest(http.MethodGet, "/metrics", nil)))
	for _, line := range named.FindAllString(hidden.Body.String(), -1) {
		t.Errorf("has a name: %s", line)
	}
	whole := scrape(handler).Body.String()
	if !named.MatchString(whole) || !strings.Contains(whole, "\nsluice_metrics_names_hidden 0\n") {
		t.Errorf("the next scrape lacks names:\n%s", whole)
	}
	// Alerts on these must still be able to fire.
	for _, want := range []string{"sluice_metrics_names_hidden 1", "sluice_partition_under_min_isr ", "sluice_group_lag_records ", "sluice_mirror_lag_seconds "} {
		if !strings.Contains(hidden.Body.String(), "\n"+want) {
			t.Errorf("no series begins with %q", want)
		}
	}
}
