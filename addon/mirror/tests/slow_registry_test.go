package tests

import (
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/mirror/status"
	"sluice/addon/registry/schemas"
	"sluice/internal/clock"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

// slowRegistry serves the source's registry without its list of all schemas. Each request takes 20
// seconds, and every fifth is refused at once.
func (l mirrorLink) slowRegistry() *definition.Registry {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "old:8081"})
	proxy.Transport = l.HTTP().Transport
	var requests atomic.Int32
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/schemas" {
			http.NotFound(w, r)
			return
		}
		if number := requests.Add(1); number%5 == 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		if clock.Sleep(r.Context(), clock.System(), 20*time.Second) == nil {
			proxy.ServeHTTP(w, r)
		}
	})}
	listener, err := l.Network.Listen("slow:8082")
	l.Must(err)
	go func() { _ = server.Serve(listener) }()
	l.Cleanup(func() { _ = server.Close() })
	return &definition.Registry{URL: "http://slow:8082"}
}

func TestMirrorSchemas_ASlowRegistryDelaysOnlyItsRecords(t *testing.T) {
	t.Parallel()
	runRegistries(t, func(l mirrorLink, theirs, _ *schemas.Client) {
		for i := range 8 { // reading them takes longer than a pass may
			l.Must(theirs.Register(l.Context(), fmt.Sprint("s", i), schemas.Definition{Text: `"int"`}, false))
		}
		l.source.CreateTopic("plain", 1)
		l.source.CreateTopic("framed", 1)
		l.Must(l.source.Kafka.ProduceSync(l.Context(), &kgo.Record{Topic: "framed", Value: []byte{0, 0, 0, 0, 1, 2}}).FirstErr())
		l.createWith(definition.Source{Registry: l.slowRegistry()}, mirror.Spec{Topics: []string{".*"}})
		l.Pass(10 * time.Second)
		for i := range 20 {
			l.source.Send("plain", "a")
			l.Pass(time.Second)
			l.Equal(logRanges(l.Cluster, "plain")["plain"][0].End, fmt.Sprint(i+1))
		}
		commitOffset(l.source, "g", "plain", 20)
		l.Pass(offsetsFollow)
		l.Equal(committedOffset(l.Cluster, "g", "plain"), "20")
		l.Equal(logRanges(l.Cluster, "framed")["framed"][0].End, "0")
		l.Equal(l.supervised().Busy, "true") // so `mirror create` waits for the first schemas
		l.Pass(5 * time.Minute)
		l.awaitCopy("framed")
		l.awaitState(status.Running)
	})
}
