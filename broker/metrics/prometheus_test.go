package metrics

import (
	"compress/gzip"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/server"
	"sluice/internal/memory"
)

func scrape(h http.Handler) *httptest.ResponseRecorder {
	recorder := httptest.NewRecorder()
	h.ServeHTTP(recorder, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return recorder
}

func wantLines(t *testing.T, b *Broker, lines ...string) {
	t.Helper()
	counts := map[string]int{}
	for line := range strings.SplitSeq(scrape(b.Handler()).Body.String(), "\n") {
		counts[line]++
	}
	for _, line := range lines {
		if n := counts[line]; n != 1 {
			t.Errorf("%s occurs %d times", line, n)
		}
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
		_ = yield(Group{Group: "\xff"}) && yield(Group{Group: "a\nb"}) && yield(Group{Group: label("\xff")})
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

func TestHandler_WaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, accountant := New(""), memory.NewAccountant(256<<20)
		b.SetMemory(accountant)
		pool := accountant.Pool(memory.Scrapes)
		pool.Charge(pool.Limit())
		if code := scrape(b.Handler()).Code; code != http.StatusServiceUnavailable {
			t.Errorf("status %d without memory, want 503", code)
		}
		time.AfterFunc(time.Second, func() { pool.Release(pool.Limit()) })
		if code := scrape(b.Handler()).Code; code != http.StatusOK || pool.Used() != 0 {
			t.Errorf("status %d, and %d bytes are still reserved", code, pool.Used())
		}
	})
}

// Each format carries a metric that is written in several parts.
func TestHandler_Formats(t *testing.T) {
	const partitions = 2*seriesPerPart + 1
	b := New("")
	b.SetState(State{Partitions: func(yield func(Partition) bool) {
		for i := range int32(partitions) {
			yield(Partition{Topic: "t", Partition: i, SizeBytes: 1})
		}
	}})
	protobuf := string(expfmt.NewFormat(expfmt.TypeProtoDelim))
	for _, test := range []struct{ accept, acceptEncoding, encoding string }{
		{"", "", ""}, {"text/plain", "zstd, gzip;q=0.5", "gzip"}, {"", "gzip; q=0", ""}, {protobuf, "gzip", "gzip"},
	} {
		request, response := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil), httptest.NewRecorder()
		request.Header.Set("Accept", test.accept)
		request.Header.Set("Accept-Encoding", test.acceptEncoding)
		b.Handler().ServeHTTP(response, request)
		var body io.Reader = response.Body
		if got := response.Header().Get("Content-Encoding"); got != test.encoding {
			t.Fatalf("%+v: the encoding is %q", test, got)
		}
		var err error
		if test.encoding != "" {
			body, err = gzip.NewReader(body)
		}
		decoder, sum := expfmt.NewDecoder(body, expfmt.ResponseFormat(response.Header())), 0.0
		for err == nil {
			var family dto.MetricFamily
			err = decoder.Decode(&family)
			for _, m := range family.GetMetric() {
				if family.GetName() == table[logSize].Name {
					sum += m.GetGauge().GetValue()
				}
			}
		}
		if !errors.Is(err, io.EOF) || sum != partitions {
			t.Errorf("%+v: the sum is %v: %v", test, sum, err)
		}
	}
}

// The library, which sorts what it gathers, writes the same lines for each metric.
func TestHandler_WritesWhatTheLibraryWould(t *testing.T) {
	b := populated()
	state := *b.state.Load()
	state.Partitions = func(yield func(Partition) bool) {
		for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(seriesPerPart + 1) {
			yield(Partition{Topic: []string{"t", "t.1", "t1"}[i%3], Partition: int32(i / 3)})
		}
	}
	b.SetState(state)
	body := scrape(b.Handler()).Body.String()
	families, err := prometheus.Gatherers{gatherer(b)}.Gather() // it also refuses duplicates
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		var want strings.Builder
		if _, err := expfmt.MetricFamilyToText(&want, family); err != nil {
			t.Fatal(err)
		}
		if strings.HasPrefix(family.GetName(), "sluice_") && !strings.Contains(body, want.String()) {
			t.Errorf("the page lacks\n%s", &want)
		}
	}
}
