package route

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker/web/guard"
)

type upload struct {
	Add   []int8         `query:"add" json:"-"`
	Items []thing        `json:"items"`
	Named map[string]any `json:"named"`
}

func uploadAPI() *API {
	count := func(_ context.Context, u upload) (int, error) { return len(u.Items), nil }
	return New(testDialect, openGuard(), []Route{
		JSON("POST /upload", guard.Write, "Count", count).WithBodyLimit(8 << 20),
	})
}

func post(api *API, body io.Reader) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	api.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "http://localhost"+testDialect.Prefix+"/upload", body))
	return w
}

func TestBody_IsRefusedWhileReading(t *testing.T) {
	for want, start := range map[string]string{
		"more than 100000 elements": `{"items":[` + strings.Repeat("{},", 100_001),
		"more than 500000 values":   `{"named":{"a":[` + strings.Repeat("["+strings.Repeat("0,", 999)+"0],", 500),
		"deeper than 32 levels":     `{"items":[` + strings.Repeat(`{"next":`, 31),
	} {
		body := strings.NewReader(start + strings.Repeat(" ", 4<<20))
		if w := post(uploadAPI(), body); w.Code != http.StatusRequestEntityTooLarge || !strings.Contains(w.Body.String(), want) || body.Len() == 0 {
			t.Errorf("got %d %s with %d bytes unread, want %s", w.Code, w.Body, body.Len(), want)
		}
	}
	if w := post(uploadAPI(), strings.NewReader(`{"items":[`+strings.Repeat("{},", 99_999)+`{}]}`)); w.Body.String() != "100000\n" {
		t.Errorf("at the limit: %d %s", w.Code, w.Body)
	}
}

func TestLargeBodies_AreLimitedInNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := uploadAPI()
		stalled, rest := io.Pipe()
		for range 4 {
			go post(api, stalled)
		}
		synctest.Wait()
		large := strings.Repeat(" ", 1<<20)
		if w := post(api, strings.NewReader(large)); w.Code != http.StatusTooManyRequests {
			t.Errorf("a fifth large body: %d", w.Code)
		}
		if w := post(api, strings.NewReader("{}")); w.Code != http.StatusOK {
			t.Errorf("a small body: %d", w.Code)
		}
		rest.Close()
		synctest.Wait()
		if w := post(api, strings.NewReader(large)); w.Code != http.StatusOK {
			t.Errorf("a large body after the others: %d", w.Code)
		}
	})
}

func FuzzDecode(f *testing.F) {
	f.Add("add=1&add=2", `{"items":[{"total":"4","next":{}}],"named":{"a":["\"]"]}}`)
	f.Add("add=%zz;", `{"items":[{},`)
	f.Add("", strings.Repeat("[", 40))
	api := uploadAPI()
	f.Fuzz(func(t *testing.T, query, body string) {
		r, w := httptest.NewRequest(http.MethodPost, "http://localhost"+testDialect.Prefix+"/upload", strings.NewReader(body)), httptest.NewRecorder()
		r.URL.RawQuery = query
		api.ServeHTTP(w, r)
		switch w.Code {
		case http.StatusOK:
			if strings.TrimSpace(body) != "" && !json.Valid([]byte(strings.TrimSpace(body))) {
				t.Errorf("accepted %q", body)
			}
		case http.StatusBadRequest, http.StatusRequestEntityTooLarge:
			var problem Problem
			if err := json.Unmarshal(w.Body.Bytes(), &problem); err != nil || problem.Error == "" {
				t.Errorf("the error body is %q", w.Body)
			}
		default:
			t.Errorf("status %d: %s", w.Code, w.Body)
		}
	})
}

func TestStream_PassesAProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
		defer cancel()
		w := httptest.NewRecorder()
		testAPI().ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+testDialect.Prefix+"/idle", nil))
		if got := w.Result().Header.Get("X-Accel-Buffering"); got != "no" {
			t.Errorf("X-Accel-Buffering: %q", got)
		}
		if got := w.Body.String(); got != ": open\n\n: alive\n\n: alive\n\n" {
			t.Errorf("an idle stream sent %q", got)
		}
	})
}
