package adminport

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"
	"time"

	"sluice/broker/assembly/testctl"
	"sluice/internal/strictjson"
)

const (
	resetTimeout      = 30 * time.Second
	maxResetBodyBytes = 4096
)

// resetRequest is the optional body of POST /reset.
type resetRequest struct {
	KeepClients bool `json:"keep_clients"`
}

// keepClientsName matches the option of resetRequest, and its likely misspellings.
const keepClientsName = `(?i)keep[-_]?client`

// readResetRequest ignores a body that does not name the option, since scripts may send any. It is
// strict with one that does, because a misspelt option would otherwise delete the topics.
func readResetRequest(r *http.Request) (request resetRequest, _ error) {
	body, err := io.ReadAll(io.LimitReader(r.Body, maxResetBodyBytes))
	if err != nil || !regexp.MustCompile(keepClientsName).Match(body) {
		return request, err
	}
	err = strictjson.Unmarshal(body, &request)
	return request, err
}

// resetPreview is the response to GET /reset/preview.
type resetPreview struct {
	Topics []string `json:"topics"`
}

func (p *Port) servePreviewReset(w http.ResponseWriter, _ *http.Request) {
	topics, err := p.controls.PreviewReset(p.slot)
	if err != nil {
		refuseReset(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(resetPreview{Topics: topics}) // fails only if the caller is gone
}

func refuseReset(w http.ResponseWriter, err error) {
	status := http.StatusServiceUnavailable
	if errors.Is(err, testctl.ErrResetRefused) {
		status = http.StatusForbidden
	}
	http.Error(w, err.Error(), status)
}

func (p *Port) serveReset(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" {
		// Stricter than the guard: no page of this origin uses the route.
		http.Error(w, "a web page may not reset a broker", http.StatusForbidden)
		return
	}
	request, err := readResetRequest(r)
	if err != nil {
		http.Error(w, `the body must be {"keep_clients": true}, or empty: `+err.Error(), http.StatusBadRequest)
		return
	}
	reset, done := p.controls.Reset, "reset\n"
	if request.KeepClients {
		reset, done = p.controls.Clear, "cleared\n"
	}
	ctx, cancel := context.WithTimeout(r.Context(), resetTimeout)
	defer cancel()
	if err := reset(ctx, p.slot); err != nil {
		refuseReset(w, err)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, done)
}
