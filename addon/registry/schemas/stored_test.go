package schemas

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// limitedRegistry has 400 subjects, and does not say that the version of s0 is deleted. Its list of
// live versions also misses that of s1.
type limitedRegistry struct {
	perSecond int
	bySecond  map[int64]int
	served    int
}

func (r *limitedRegistry) RoundTrip(request *http.Request) (*http.Response, error) {
	w, second := httptest.NewRecorder(), time.Now().Unix()
	r.bySecond[second]++
	if r.bySecond[second] > r.perSecond {
		w.WriteHeader(http.StatusTooManyRequests)
		return w.Result(), nil
	}
	r.served++
	var subjects []string
	var versions []Stored
	for i := range int32(400) {
		subjects = append(subjects, fmt.Sprint("s", i))
		versions = append(versions, Stored{Subject: subjects[i], Version: 1, ID: i + 1, Text: `"int"`})
	}
	if !request.URL.Query().Has("deleted") {
		versions = versions[2:]
	}
	body, special := map[string]any{"/subjects": subjects, "/schemas": versions, "/subjects/s0/versions": []int{}}[request.URL.Path]
	if !special {
		body = []int{1}
	}
	err := json.NewEncoder(w).Encode(body)
	return w.Result(), err
}

func TestContents_UnderARateLimit(t *testing.T) {
	for perSecond, want := range map[int]string{75: "400 [s0] 7 false", 1: "400 [s0] 7 false", 0: "0 [] 0 true"} {
		synctest.Test(t, func(t *testing.T) {
			registry := &limitedRegistry{perSecond: perSecond, bySecond: map[int64]int{}}
			c, err := New(Options{URL: "http://127.0.0.1", HTTP: &http.Client{Transport: registry}})
			if err != nil {
				t.Fatal(err)
			}
			contents, err := c.Contents(t.Context())
			var deleted []string
			for _, v := range contents.Versions {
				if v.Deleted {
					deleted = append(deleted, v.Subject)
				}
			}
			if got := fmt.Sprint(len(contents.Versions), deleted, registry.served, err != nil); got != want {
				t.Errorf("at %d requests a second: got %s, want %s: %v", perSecond, got, want, err)
			}
		})
	}
}
