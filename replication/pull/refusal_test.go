package pull

import (
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRefusal_IsReportedOnlyIfItLasts(t *testing.T) {
	const startMs = 1
	const firstReportMs = startMs + refusalGraceMs
	for name, test := range map[string]struct {
		refuses func(nowMs int64) bool
		wantMs  []int64
	}{
		"a change of leader": {func(nowMs int64) bool { return nowMs < refusalGraceMs }, nil},
		"many short ones":    {func(nowMs int64) bool { return nowMs%20_000 < 5000 }, nil},
		"for a minute":       {func(nowMs int64) bool { return nowMs < 60_000 }, []int64{firstReportMs}},
		"for ever":           {func(int64) bool { return true }, []int64{firstReportMs, firstReportMs + refusalRepeatMs}},
	} {
		for _, wholeRequest := range []bool{false, true} {
			h := &harness{t: t}
			var nowMs int64
			var reportsMs []int64
			p := following(Settings{Tell: func(e Event) {
				if !e.Passing && !e.Failed && errors.Is(e.Err, kerr.NotLeaderForPartition) {
					reportsMs = append(reportsMs, nowMs)
				}
			}}, &epochLog{h: h}, &epochLog{h: h})
			for nowMs = startMs; nowMs < 2*refusalRepeatMs; nowMs += 1000 {
				request, _ := p.Next(nowMs)
				if request == nil {
					continue
				}
				var code int16
				if test.refuses(nowMs) {
					code = kerr.NotLeaderForPartition.Code
				}
				entries := []kmsg.FetchResponseTopicPartition{entry(0, 0, code), entry(1, 0, code)}
				response := &kmsg.FetchResponse{SessionID: 1, Topics: []kmsg.FetchResponseTopic{{Partitions: entries}}}
				if wholeRequest {
					response.ErrorCode = code
				}
				p.Answered(request, response, nil, nowMs)
			}
			if !slices.Equal(reportsMs, test.wantMs) {
				t.Errorf("%s, whole request %t: reports at %v ms, want %v", name, wholeRequest, reportsMs, test.wantMs)
			}
		}
	}
}

// A transport may return an empty response with its error.
func TestRefusal_IsNotReportedForAFailedConnection(t *testing.T) {
	p := following(Settings{Tell: func(e Event) {
		t.Errorf("got the report %q", e.What)
	}}, &epochLog{h: &harness{t: t}})
	for _, nowMs := range []int64{1, 2 * refusalGraceMs} {
		request, _ := p.Next(nowMs)
		if request == nil {
			t.Fatalf("no request at %d ms", nowMs)
		}
		p.Answered(request, &kmsg.FetchResponse{}, io.ErrUnexpectedEOF, nowMs)
	}
}
