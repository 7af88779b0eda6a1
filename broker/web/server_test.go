package web

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"go.uber.org/zap"
)

func TestServer_ServesBothSchemesAndReportsEachStatus(t *testing.T) {
	certified := httptest.NewTLSServer(nil) // for its certificate, and a client that trusts it
	defer certified.Close()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	statuses := make(chan int, 1)
	mux := http.NewServeMux()
	mux.HandleFunc("/tls", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.TLS != nil) })
	s := NewServer(Options{
		Listener: listener, Handler: mux, Log: zap.NewNop(), TLS: &tls.Config{Certificates: certified.TLS.Certificates},
		Responded: func(status int) { statuses <- status },
	})
	s.Serve()
	defer s.Shutdown(t.Context())
	for url, want := range map[string]string{"http://%s/tls": "200 false", "https://%s/tls": "200 true", "https://%s/": "404 404 page not found\n"} {
		response, err := certified.Client().Get(fmt.Sprintf(url, s.Addr()))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if got := fmt.Sprintf("%d %s", <-statuses, body); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", url, got, err, want)
		}
	}
}
