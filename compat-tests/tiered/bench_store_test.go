package tiered

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

const (
	storeDelay = 30 * time.Millisecond
	// requestBytesPerSecond is what Amazon's performance guide expects of one request to S3.
	requestBytesPerSecond = 90_000_000
)

// distantStore is a proxy that delays each request to an S3 server.
//
// A real store does not share the broker's cores, but this server does, and needs more CPU than the
// broker. The proxy can therefore also answer reads of records itself, from copies and at S3's rate.
type distantStore struct {
	location string      // the URL of a prefix behind the proxy
	modelled atomic.Bool // the proxy answers reads of records

	copies string // a directory with the uploaded .log objects
	server *httputil.ReverseProxy
}

func startDistantStore(b *testing.B, s3 *sluicetest.S3) *distantStore {
	target, err := url.Parse(s3.Endpoint)
	must(b, err)
	d := &distantStore{copies: b.TempDir(), server: httputil.NewSingleHostReverseProxy(target)} // keeps the Host header, which is signed
	d.server.Transport = &http.Transport{MaxIdleConnsPerHost: 64}
	d.server.ErrorLog = log.New(io.Discard, "", 0) // it would report each cancelled read-ahead
	proxy := httptest.NewServer(d)
	b.Cleanup(proxy.Close)
	d.location = strings.Replace(s3.URL("p"), s3.Endpoint, proxy.URL, 1)
	return d
}

func (d *distantStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	<-time.After(storeDelay)
	name := filepath.Join(d.copies, path.Base(r.URL.Path))
	var err error
	switch isRecords := strings.HasSuffix(name, ".log"); {
	case isRecords && r.Method == http.MethodPut:
		err = d.copyAndForward(w, r, name)
	case isRecords && r.Method == http.MethodGet && d.modelled.Load():
		err = serveRange(w, r, name)
	default:
		d.server.ServeHTTP(w, r)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (d *distantStore) copyAndForward(w http.ResponseWriter, r *http.Request, name string) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	defer file.Close()
	r.Body = io.NopCloser(io.TeeReader(r.Body, file))
	d.server.ServeHTTP(w, r)
	return nil
}

// serveRange sends a range of a file at requestBytesPerSecond. An error means that it sent nothing.
func serveRange(w http.ResponseWriter, r *http.Request, name string) error {
	var first, last int64
	if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &first, &last); err != nil {
		return err
	}
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if _, err := file.Seek(first, io.SeekStart); err != nil {
		return err
	}
	last = min(last, info.Size()-1)
	w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", first, last, info.Size()))
	w.Header().Set("Content-Length", strconv.FormatInt(last+1-first, 10))
	w.Header().Set("Last-Modified", info.ModTime().UTC().Format(http.TimeFormat))
	w.WriteHeader(http.StatusPartialContent)
	due := time.Now()
	for left, connected := last+1-first, true; left > 0 && connected; {
		bytes := min(left, 256<<10)
		due = due.Add(time.Duration(bytes) * time.Second / requestBytesPerSecond)
		<-time.After(time.Until(due))
		_, err := io.CopyN(w, file, bytes)
		connected = err == nil
		left -= bytes
	}
	return nil
}
