package tests

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// The settings that `redpanda start` relies on: a registry on two ports, and Redpanda's probes.
func TestRedpandaPorts(t *testing.T) {
	t.Parallel()
	c := brokertest.Start(t, 1, broker.Config{
		Admin: "localhost:9644", SchemaRegistry: "localhost:8081,localhost:18081",
		Overrides: map[string]string{"sluice.console.browsers.only": "true"},
	})
	for _, test := range []struct {
		url, agent string
		status     int
		body       string
	}{
		{"8081/subjects", "", http.StatusOK, "[]"},
		{"18081/subjects", "", http.StatusOK, "[]"},
		{"9644/v1/status/ready", "", http.StatusOK, `{"status":"ready"}`},
		{"9644/v1/brokers", "", http.StatusOK, `[{"node_id":1,"membership_status":"active","is_alive":true}]`},
		{"9644/v1/cluster/health_overview", "", http.StatusOK, `{"is_healthy":true,"unhealthy_reasons":[],"controller_id":1,"all_nodes":[1],"nodes_down":[],`},
		{"9644/", "curl", http.StatusNotFound, "browser"},
		{"9644/", "Gecko", http.StatusOK, "<html"},
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost:"+test.url, nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("User-Agent", test.agent)
		response, err := c.HTTP().Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if err != nil || response.StatusCode != test.status || !strings.Contains(string(body), test.body) {
			t.Errorf("%+v: got %d %q (%v)", test, response.StatusCode, body, err)
		}
	}
}
