package sluicetest

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"testing"
)

// Fields is a JSON object with the field names of docs/guides/test-controls.md.
type Fields = map[string]any

// direct asks no proxy, and keeps no connection whose goroutines a leak check would report.
var direct = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// open returns the body of a successful response.
func open(t testing.TB, method, url string, body Fields) io.ReadCloser {
	t.Helper()
	var encoded bytes.Buffer
	if body != nil {
		check(t, json.NewEncoder(&encoded).Encode(body))
	}
	request, err := http.NewRequest(method, url, &encoded)
	check(t, err)
	response, err := direct.Do(request)
	check(t, err)
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		reason, err := io.ReadAll(response.Body)
		check(t, err)
		t.Fatalf("sluice: %s", bytes.TrimSpace(reason))
	}
	return response.Body
}

// call decodes the response into result, unless that is nil.
func call(t testing.TB, method, url string, body Fields, result any) {
	t.Helper()
	response := open(t, method, url, body)
	defer response.Close()
	if result != nil {
		check(t, json.NewDecoder(response).Decode(result))
	}
}

func post(t testing.TB, url string, body Fields, result any) {
	t.Helper()
	call(t, http.MethodPost, url, body, result)
}

// call is post for the calls that take a timeout.
func (b *Broker) call(t testing.TB, path string, body Fields, result any) {
	t.Helper()
	if b.timeout != 0 {
		body["timeout_ms"] = b.timeout.Milliseconds()
	}
	post(t, b.owner+path, body, result)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("sluice: %v", err)
	}
}
