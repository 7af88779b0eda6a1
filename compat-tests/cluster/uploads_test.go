package cluster

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice/addon/bucket/layout"
)

// uploadLimit is how long a leader of a tiered partition takes to upload: more than twice log.roll.ms.
const uploadLimit = 45 * time.Second

// uploadProxy stands before an S3 server, and can keep an upload in flight until its broker stops.
type uploadProxy struct {
	endpoint string
	server   *httputil.ReverseProxy
	wanted   atomic.Int32  // the broker whose next manifest gets no response; 0 for none
	held     chan struct{} // gets a value once the server has stored that manifest
}

func startUploadProxy(t *testing.T, endpoint string) *uploadProxy {
	t.Helper()
	target, err := url.Parse(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	p := &uploadProxy{server: httputil.NewSingleHostReverseProxy(target), held: make(chan struct{}, 1)}
	listener := httptest.NewServer(p)
	t.Cleanup(listener.Close)
	p.endpoint = listener.URL
	return p
}

func (p *uploadProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	broker := p.wanted.Load()
	hold := strings.HasSuffix(r.URL.Path, layout.ManifestSuffix) && bytes.Contains(body, fmt.Appendf(nil, `"brokerId":%d,`, broker))
	if hold {
		hold = p.wanted.CompareAndSwap(broker, 0)
	}
	if !hold {
		p.server.ServeHTTP(w, r)
		return
	}
	p.server.ServeHTTP(httptest.NewRecorder(), r)
	p.held <- struct{}{}
	<-r.Context().Done()
}

// holdUpload waits until a broker has a segment that is complete in the bucket, and unfinished in the
// catalog. It reports false if the broker uploads nothing.
func (p *uploadProxy) holdUpload(broker int32) bool {
	p.wanted.Store(broker)
	select {
	case <-p.held:
		return true
	case <-time.After(uploadLimit):
		p.wanted.Store(0)
		return false
	}
}
