package sqswire

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// botocore 1.45 made this header for the request below.
const (
	header = "AWS4-HMAC-SHA256 Credential=alice/20260102/eu-west-1/sqs/aws4_request, SignedHeaders=content-type;host;x-amz-date;x-amz-target, Signature=95a234464a84977151b1351273984f495b3bf5e0e91539c407b5ebe0ea81e1f5"
	secret = "se/cret+="
	body   = `{"QueueName":"q"}`
)

func signedRequest() *http.Request {
	r := httptest.NewRequest(http.MethodPost, "http://localhost:9324/123456789012/a%20b", nil)
	r.Header.Set("Content-Type", "application/x-amz-json-1.0")
	r.Header.Set("X-Amz-Target", "AmazonSQS.GetQueueUrl")
	r.Header.Set("X-Amz-Date", "20260102T150405Z")
	return r
}

func TestVerifier_AcceptsOnlyWhatWasSigned(t *testing.T) {
	a, err := ParseAuthorization(header)
	if err != nil || a.KeyID != "alice" || a.Region != "eu-west-1" {
		t.Fatalf("got %+v, %v", a, err)
	}
	verify := a.Verifier(signedRequest(), []byte(body))
	if !verify(secret) || verify("other") || a.Verifier(signedRequest(), []byte("{}"))(secret) {
		t.Error("only the right secret and body must verify")
	}
	for name, change := range map[string]func(*http.Request){
		"host":   func(r *http.Request) { r.Host = "other" },
		"path":   func(r *http.Request) { r.URL.Path = "/" },
		"query":  func(r *http.Request) { r.URL.RawQuery = "a=b" },
		"action": func(r *http.Request) { r.Header.Set("X-Amz-Target", "AmazonSQS.DeleteQueue") },
		"time":   func(r *http.Request) { r.Header.Set("X-Amz-Date", "20260102T150406Z") },
	} {
		r := signedRequest()
		change(r)
		if a.Verifier(r, []byte(body))(secret) {
			t.Errorf("verified with another %s", name)
		}
	}
}

func TestCheckTime(t *testing.T) {
	a, _ := ParseAuthorization(header)
	signed := time.Date(2026, 1, 2, 15, 4, 5, 0, time.UTC)
	for skew, valid := range map[time.Duration]bool{MaxSkew: true, -MaxSkew: true, MaxSkew + time.Second: false, -MaxSkew - time.Second: false} {
		if err := a.CheckTime(signedRequest(), signed.Add(skew)); (err == nil) != valid {
			t.Errorf("skew %v: %v", skew, err)
		}
	}
}

func TestParse_Refuses(t *testing.T) {
	for _, change := range [][2]string{
		{"SHA256", "SHA1"}, {"/sqs/", "/sns/"}, {"alice/", ""}, {"host;", ""},
		{"host;", "host;host;"}, {"content-type;host", "host;content-type"}, {"Signature=", "Signature=00"},
	} {
		if _, err := ParseAuthorization(strings.Replace(header, change[0], change[1], 1)); err == nil {
			t.Errorf("accepted %q in place of %q", change[1], change[0])
		}
	}
}

func FuzzParseAuthorization(f *testing.F) {
	f.Add(header)
	f.Fuzz(func(t *testing.T, text string) {
		if a, err := ParseAuthorization(text); err == nil && a.Verifier(signedRequest(), []byte(body))("not the secret") {
			t.Error("verified without the secret")
		}
	})
}
