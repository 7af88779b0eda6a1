// Package diagnostics serves the files that `sluice doctor --bundle` collects from a node.
//
// Users attach these files to bug reports, so none may hold a secret or a record. Each is built from
// a list of what it may contain, never by filtering a dump: the profiles hold only code addresses and
// counts, and the metadata summary leaves out credentials, tokens, ACLs and the configs of groups.
// The package reads no log, and keeps no state.
package diagnostics

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"runtime/pprof"
	"strconv"
	"time"

	"sluice/broker/config"
	"sluice/replication/metadata"
)

// Pattern is the route of the handler.
const Pattern = "GET /diagnostics/{file}"

// maxProfileSeconds keeps a CPU profile within the server's write timeout.
const maxProfileSeconds = 30

// Handler serves the files of one node.
type Handler struct {
	Config func() *config.Broker
	// Image returns the node's own view of the metadata, or nil before the node has started.
	Image func() *metadata.Image
}

func (h Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", "application/octet-stream")
	switch r.PathValue("file") {
	case "configs.json":
		writeJSON(w, summarizeConfigs(h.Config().DescribeBroker(nil)))
	case "metadata.json":
		h.serveMetadata(w)
	case "goroutines.txt":
		_, _ = w.Write(goroutines()) // fails only if the caller is gone
	case "heap.pprof":
		_ = pprof.Lookup("heap").WriteTo(w, 0) // likewise
	case "cpu.pprof":
		serveCPUProfile(w, r)
	default:
		http.NotFound(w, r)
	}
}

func (h Handler) serveMetadata(w http.ResponseWriter) {
	image := h.Image()
	if image == nil {
		http.Error(w, "the node has not started", http.StatusServiceUnavailable)
		return
	}
	writeJSON(w, summarizeMetadata(image, h.Config()))
}

func writeJSON(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", "application/json")
	e := json.NewEncoder(w)
	e.SetIndent("", " ")
	_ = e.Encode(value) // fails only if the caller is gone
}

// goroutines returns every stack with its state. It drops the arguments of each call, because an
// array that is passed by value, such as a key, is printed there.
func goroutines() []byte {
	var stacks bytes.Buffer
	_ = pprof.Lookup("goroutine").WriteTo(&stacks, 2) // a buffer cannot fail
	return regexp.MustCompile(`(?m)\([^()\n]+\)$`).ReplaceAll(stacks.Bytes(), []byte("(...)"))
}

func serveCPUProfile(w http.ResponseWriter, r *http.Request) {
	seconds, err := strconv.Atoi(r.URL.Query().Get("seconds"))
	if err != nil || seconds < 1 || seconds > maxProfileSeconds {
		http.Error(w, fmt.Sprintf("seconds must be from 1 to %d", maxProfileSeconds), http.StatusBadRequest)
		return
	}
	var profile bytes.Buffer // so that a slow caller cannot keep the profiler running
	if err := pprof.StartCPUProfile(&profile); err != nil {
		http.Error(w, "this process is already being profiled", http.StatusConflict)
		return
	}
	select {
	case <-time.After(time.Duration(seconds) * time.Second):
	case <-r.Context().Done():
	}
	pprof.StopCPUProfile()
	_, _ = profile.WriteTo(w) // fails only if the caller is gone
}
