package outage

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/replication/transport"
)

func TestLog(t *testing.T) {
	// A phase has an attempt in each second, which fails with that cause unless it is one of these.
	const works, idle, hangs = "works", "idle", "hangs"
	type phase struct {
		seconds int
		cause   string
	}
	for name, test := range map[string]struct {
		phases []phase
		want   string // the time and level of each line
	}{
		"two restarts":               {[]phase{{9, "refused"}, {1, works}, {9, "refused"}, {1, works}}, ""},
		"no attempt between the two": {[]phase{{9, "refused"}, {100, idle}, {9, "refused"}}, ""},
		"a long outage":              {[]phase{{400, "refused"}, {5, works}}, "10s warn, 5m10s warn, 6m40s info"},
		"a second cause":             {[]phase{{20, "refused"}, {20, "x509"}, {20, "refused"}}, "10s warn, 20s warn"},
		"many causes":                {[]phase{{11, "a"}, {1, "b"}, {1, "c"}, {1, "d"}}, "10s warn, 11s warn, 12s warn"},
		"one slow attempt":           {[]phase{{1, hangs}}, "10s warn"},
	} {
		synctest.Test(t, func(t *testing.T) {
			core, logs := observer.New(zap.InfoLevel)
			l, start := NewLog(zap.New(core)), time.Now()
			for _, p := range test.phases {
				for port := range p.seconds {
					l.Connecting(transport.Node{ID: 2, Host: "h", Port: 9092})(nil) // the node's other listener
					done := l.Connecting(transport.Node{ID: 2, Host: "h", Port: 9093})
					switch p.cause {
					case idle:
					case works:
						done(nil)
					case hangs:
						<-time.After(patience)
						done(errors.New("timeout"))
					default:
						done(fmt.Errorf("from port %d: %s", port, p.cause))
					}
					<-time.After(time.Second)
				}
			}
			var lines []string
			for _, e := range logs.All() {
				lines = append(lines, fmt.Sprint(e.Time.Sub(start), e.Level))
			}
			if got := strings.Join(lines, ", "); got != test.want {
				t.Errorf("%s: logged %q, want %q", name, got, test.want)
			}
		})
	}
}
