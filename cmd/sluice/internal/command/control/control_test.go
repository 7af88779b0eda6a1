package control

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"sluice/cmd/sluice/internal/cli/adminport"
)

func TestSend_LimitsTheResponse(t *testing.T) {
	for want, body := range map[string]string{
		"more than 100000 elements": "[" + strings.Repeat("0,", 100_000) + "0]",
		"exceeds 16777216 bytes":    `"` + strings.Repeat("x", 16<<20) + `"`,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
		defer server.Close()
		err := request{route: "GET /faults"}.send(t.Context(), &adminport.Client{Address: server.URL, Timeout: time.Minute}, new(any))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
