package metrics

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/server"
)

func scrape(h http.Handler) *httptest.ResponseRecorder {
	recorder := httptest.NewRecorder()
	h.ServeHTTP(recorder, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return recorder
}

func wantLines(t *testing.T, b *Broker, lines ...string) {
	t.Helper()
	body := scrape(b.Handler()).Body.String()
	for _, line := range lines {
		if n := strings.Count(body, "\n"+line+"\n"); n != 1 {
			t.Errorf("%s occurs %d times", line, n)
		}
	}
}

// Handler omits invalid series, so this test is what catches a wrong label count or a duplicate.
func TestRegistry_AcceptsEverySeries(t *testing.T) {
	if _, err := populated().newRegistry().Gather(); err != nil {
		t.Error(err)
	}
}

func TestHandler_HistogramIsCumulative(t *testing.T) {
	b := New("")
	for _, d := range []time.Duration{0, time.Second, time.Minute} {
		b.RequestFinished(int16(kmsg.Fetch), server.Timing{Local: d})
	}
	wantLines(t, b,
		`sluice_request_duration_seconds_bucket{api="Fetch",le="3.2e-05"} 1`,
		`sluice_request_duration_seconds_bucket{api="Fetch",le="33.554432"} 2`,
		`sluice_request_duration_seconds_bucket{api="Fetch",le="+Inf"} 3`,
		`sluice_request_duration_seconds_sum{api="Fetch"} 61`)
}

// Two group IDs can map to the same label value.
func TestHandler_SurvivesDuplicateSeries(t *testing.T) {
	b := New("")
	b.SetState(State{Groups: func(yield func(Group) bool) {
		_ = yield(Group{Group: "\xff"}) && yield(Group{Group: label("\xff")}) && yield(Group{Group: "a\nb"})
	}})
	wantLines(t, b, `sluice_group_members{group="\"\\xff\"",state=""} 0`, `sluice_group_members{group="a\nb",state=""} 0`)
}

func TestHandler_LimitsConcurrentScrapes(t *testing.T) {
	b, entered, release := New(""), make(chan struct{}), make(chan struct{})
	b.SetState(State{Ready: func() error {
		entered <- struct{}{}
		<-release
		return nil
	}})
	handler := b.Handler()
	var scrapes sync.WaitGroup
	for range maxScrapes {
		scrapes.Go(func() { scrape(handler) })
		<-entered
	}
	if code := scrape(handler).Code; code != http.StatusServiceUnavailable {
		t.Errorf("status %d, want 503", code)
	}
	close(release)
	scrapes.Wait()
}
