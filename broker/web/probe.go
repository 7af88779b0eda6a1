package web

import (
	"fmt"
	"net/http"
)

// RespondToProbe answers a health check in plain text: with 503 and the failure, or with 200.
func RespondToProbe(w http.ResponseWriter, success string, failure error) {
	w.Header().Set("Cache-Control", "no-store")
	if failure != nil {
		http.Error(w, failure.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprintln(w, success)
}
