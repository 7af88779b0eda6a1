package admin

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func start(t *testing.T, o Options) (*Server, string) {
	t.Helper()
	var err error
	if o.Listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	s := New(o)
	s.Serve()
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		if err := s.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return s, "http://" + s.Addr().String()
}

func get(t *testing.T, url string) (int, string) {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(body)
}

// Each route has its format, and /ready reports the hook's reason.
func TestServer_Paths(t *testing.T) {
	var notReady error
	_, url := start(t, Options{
		Ready:   func() error { return notReady },
		Version: Version{Version: "1.2.3", Go: "go1", Kafka: "4.4.0"},
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "a_metric 1\n") }),
	})
	check := func(path string, wantStatus int, wantBody string) {
		t.Helper()
		if status, body := get(t, url+path); status != wantStatus || body != wantBody {
			t.Errorf("%s: %d %q, want %d %q", path, status, body, wantStatus, wantBody)
		}
	}
	check("/healthz", 200, "ok\n")
	check("/ready", 200, "ready\n")
	check("/version", 200, `{"version":"1.2.3","go":"go1","kafka":"4.4.0"}`+"\n")
	check("/metrics", 200, "a_metric 1\n")
	notReady = errors.New("loading partitions")
	check("/ready", 503, "loading partitions\n")
	check("/healthz", 200, "ok\n")
	if status, _ := get(t, url+"/other"); status != 404 {
		t.Errorf("/other: %d, want 404", status)
	}
	if response, err := http.Post(url+"/healthz", "", strings.NewReader("x")); err != nil || response.StatusCode != 405 {
		t.Errorf("POST: %v %v, want 405", response, err)
	} else {
		response.Body.Close()
	}
}

// Headers beyond the bound are refused.
func TestServer_HeaderBound(t *testing.T) {
	s, _ := start(t, Options{})
	conn, err := net.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(10 * time.Second))
	go io.WriteString(conn, "GET /healthz HTTP/1.1\r\nHost: x\r\nX: "+strings.Repeat("x", 1<<20)+"\r\n\r\n")
	answer := make([]byte, 12)
	if _, err := io.ReadFull(conn, answer); err != nil || string(answer) != "HTTP/1.1 431" {
		t.Errorf("%q, %v; want status 431", answer, err)
	}
}

// Shutdown releases the port even if Serve was never called.
func TestServer_NeverServed(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := New(Options{Listener: listener}).Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
	if _, err := listener.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("it still listens: %v", err)
	}
}

func TestServer_AdmitsTheLargestAccessToken(t *testing.T) {
	token := strings.Repeat("x", 64<<10)
	_, url := start(t, Options{Metrics: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.ReadAll(r.Body); err != nil {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		}
	})})
	request, _ := http.NewRequest(http.MethodGet, url+"/metrics", strings.NewReader(`{"token":"`+token+`"}`))
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Error(response.Status)
	}
}
