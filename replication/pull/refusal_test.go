package pull

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRefusal_IsReportedOnlyIfItLasts(t *testing.T) {
	for name, test := range map[string]struct {
		refuses func(nowMs int64) bool
		want    int
	}{
		"a change of leader": {func(nowMs int64) bool { return nowMs < refusalGraceMs }, 0},
		"many short ones":    {func(nowMs int64) bool { return nowMs%20_000 < 5000 }, 0},
		"for a minute":       {func(nowMs int64) bool { return nowMs < 60_000 }, 1},
		"for ever":           {func(int64) bool { return true }, 2},
	} {
		for _, wholeRequest := range []bool{false, true} {
			h, reports := &harness{t: t}, 0
			p := following(Settings{Tell: func(e Event) {
				if !e.Passing && !e.Failed && errors.Is(e.Err, kerr.NotLeaderForPartition) {
					reports++
				}
			}}, &epochLog{h: h}, &epochLog{h: h})
			for nowMs := int64(1); nowMs < 2*refusalRepeatMs; nowMs += 500 {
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
			if reports != test.want {
				t.Errorf("%s, whole request %t: %d reports, want %d", name, wholeRequest, reports, test.want)
			}
		}
	}
}
