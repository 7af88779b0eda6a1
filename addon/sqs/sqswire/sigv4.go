package sqswire

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Requests carry AWS Signature Version 4 in their Authorization header.

const (
	algorithm  = "AWS4-HMAC-SHA256"
	service    = "sqs"
	terminator = "aws4_request"
	timeLayout = "20060102T150405Z"

	// MaxSkew is how far the time of a signature may be from the present.
	MaxSkew = 15 * time.Minute
	// maxSignedHeaders bounds the work of a verification. SDKs sign fewer than ten.
	maxSignedHeaders = 64
)

// mustBeSigned lists the headers that decide where and when a request is valid.
var mustBeSigned = []string{"host", "x-amz-date"}

// Authorization is a parsed Authorization header.
type Authorization struct {
	KeyID  string
	Region string

	day       string
	headers   []string // in strictly ascending order
	signature []byte
}

// ParseAuthorization reads an Authorization header. Its errors are written for the caller.
func ParseAuthorization(header string) (Authorization, error) {
	list, found := strings.CutPrefix(header, algorithm+" ")
	if !found {
		return Authorization{}, errors.New("the Authorization header must use " + algorithm)
	}
	fields := map[string]string{}
	for _, field := range strings.SplitN(list, ",", 3) {
		name, value, _ := strings.Cut(strings.TrimSpace(field), "=")
		fields[name] = value
	}
	// The scope is read from its end, because a user's name may contain a slash.
	scope := strings.Split(fields["Credential"], "/")
	n := len(scope)
	if n < 5 || scope[n-2] != service || scope[n-1] != terminator {
		return Authorization{}, fmt.Errorf("the credential must be KEY/DATE/REGION/%s/%s", service, terminator)
	}
	a := Authorization{KeyID: strings.Join(scope[:n-4], "/"), day: scope[n-4], Region: scope[n-3]}
	a.headers = strings.Split(fields["SignedHeaders"], ";")
	if len(a.headers) > maxSignedHeaders || !slices.IsSorted(a.headers) || len(slices.Compact(slices.Clone(a.headers))) < len(a.headers) {
		return a, fmt.Errorf("SignedHeaders must list at most %d distinct headers in order", maxSignedHeaders)
	}
	for _, name := range mustBeSigned {
		if !slices.Contains(a.headers, name) {
			return a, fmt.Errorf("SignedHeaders must include %s", name)
		}
	}
	var err error
	a.signature, err = hex.DecodeString(fields["Signature"])
	if err != nil || len(a.signature) != sha256.Size {
		return a, errors.New("the signature must be 64 hexadecimal digits")
	}
	return a, nil
}

// CheckTime fails unless the request was signed within MaxSkew of now.
func (a Authorization) CheckTime(r *http.Request, now time.Time) error {
	stamp := r.Header.Get("X-Amz-Date")
	signed, err := time.Parse(timeLayout, stamp)
	switch day, _, _ := strings.Cut(stamp, "T"); {
	case err != nil || day != a.day:
		return errors.New("X-Amz-Date must be a time such as 20260102T150405Z, on the day of the credential")
	case now.Sub(signed).Abs() > MaxSkew:
		return fmt.Errorf("the request was signed at %s, more than %v from the broker's time of %s", stamp, MaxSkew, now.UTC().Format(timeLayout))
	}
	return nil
}

// Verifier returns a function that reports whether a secret has signed the request and its body. The
// signature must cover X-Amz-Target if there is one, since that header decides what the request does.
func (a Authorization) Verifier(r *http.Request, body []byte) func(secret string) bool {
	scope := []string{a.day, a.Region, service, terminator}
	query, err := canonicalQuery(r.URL.RawQuery)
	complete := err == nil && (r.Header.Get("X-Amz-Target") == "" || slices.Contains(a.headers, "x-amz-target"))
	signed := strings.Join([]string{algorithm, r.Header.Get("X-Amz-Date"), strings.Join(scope, "/"), digest([]byte(a.canonical(r, query, body)))}, "\n")
	return func(secret string) bool {
		key := []byte("AWS4" + secret)
		for _, part := range scope {
			key = mac(key, part)
		}
		return hmac.Equal(mac(key, signed), a.signature) && complete
	}
}

// canonicalQuery sorts the parameters by name, and escapes them in one way.
func canonicalQuery(raw string) (string, error) {
	values, err := url.ParseQuery(raw)
	return strings.ReplaceAll(values.Encode(), "+", "%20"), err
}

func (a Authorization) canonical(r *http.Request, query string, body []byte) string {
	// The path is escaped a second time. Of the characters in a queue's URL, that changes only %.
	lines := []string{r.Method, strings.ReplaceAll(r.URL.EscapedPath(), "%", "%25"), query}
	for _, name := range a.headers {
		values := slices.Clone(r.Header.Values(name))
		if name == "host" {
			values = []string{r.Host} // package http removes it from the header
		}
		for i, value := range values {
			values[i] = strings.Join(strings.Fields(value), " ")
		}
		lines = append(lines, name+":"+strings.Join(values, ","))
	}
	return strings.Join(append(lines, "", strings.Join(a.headers, ";"), digest(body)), "\n")
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
