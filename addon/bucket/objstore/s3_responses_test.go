package objstore

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker/memnet"
)

// inVirtualTime serves the object "key" from a fake that first lets intercept answer.
func inVirtualTime(t *testing.T, intercept interceptor, test func(*testing.T, Store)) {
	synctest.Test(t, func(t *testing.T) {
		const address = "localhost:9000"
		network := new(memnet.Network)
		listener, err := network.Listen(address)
		expectError(t, err, "")
		f := &fakeS3{t: t, url: "http://" + address, objects: map[string]fakeObject{"prefix/key": {content: []byte("0123456789")}}}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !intercept(w, r) {
				f.serve(w, r)
			}
		})}
		go func() { _ = server.Serve(listener) }()
		defer server.Close()
		s := f.open("", nil)
		defer s.Close()
		s.transport.DialContext = network.DialContext
		test(t, s)
	})
}

func listKeys(ctx context.Context, s Store) (keys string, _ error) {
	for o, err := range s.List(ctx, "") {
		if err != nil {
			return keys, err
		}
		keys += o.Key
	}
	return keys, nil
}

func TestS3_OnlyAListingEndsAListing(t *testing.T) {
	const firstPage = `<?xml version="1.0"?> <ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>2</NextContinuationToken>` +
		`<Contents><Key>prefix/a</Key></Contents></ListBucketResult>`
	for name, page := range map[string]string{
		"an error":                 "<Error><Code>InternalError</Code></Error>",
		"an error that names one":  "<Error><Code>InternalError</Code><Resource><ListBucketResult/></Resource></Error>",
		"an error in a listing":    "<ListBucketResult><Name>bucket</Name><Error><Code>InternalError</Code></Error></ListBucketResult>",
		"half a listing":           "<ListBucketResult><Name>bucket</Name>",
		"a proxy's page":           "<html><body>Sign in</body></html>",
		"nothing but a keep-alive": "   ",
	} {
		t.Run(name, func(t *testing.T) {
			var bad atomic.Int32
			intercept := func(w http.ResponseWriter, r *http.Request) bool {
				switch query := r.URL.Query(); {
				case !query.Has("continuation-token") && query.Get("start-after") == "":
					_, _ = io.WriteString(w, firstPage)
				case bad.Add(1) <= 2*attempts:
					_, _ = io.WriteString(w, page)
				default:
					return false
				}
				return true
			}
			inVirtualTime(t, intercept, func(t *testing.T, s Store) {
				if keys, err := listKeys(t.Context(), s); err == nil {
					t.Errorf("without patience, the listing ends after %q", keys)
				}
				if keys, err := listKeys(Patient(t.Context()), s); keys != "akey" || err != nil {
					t.Errorf("with patience: %q, %v", keys, err)
				}
			})
		})
	}
}

// trickling sends the first responses byte by byte.
func trickling(responses int32, content string, pause time.Duration) interceptor {
	var sent atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) bool {
		if sent.Add(1) > responses {
			return false
		}
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		w.Header().Set("ETag", `"781e5e245d69b566979b86e28d23f2c7"`) // as the fake's
		for c := range strings.SplitSeq(content, "") {
			_, _ = io.WriteString(w, c)
			_ = http.NewResponseController(w).Flush()
			select {
			case <-r.Context().Done():
				return true
			case <-time.After(pause):
			}
		}
		return true
	}
}

func TestS3_AStalledBodyIsRepeated(t *testing.T) {
	inVirtualTime(t, trickling(2, "0123456789", time.Hour), func(t *testing.T, s Store) {
		if _, err := ReadAll(t.Context(), s, "key", 10); !errors.Is(err, errStalled) {
			t.Errorf("without patience: %v", err)
		}
		if content, err := ReadAll(Patient(t.Context()), s, "key", 10); string(content) != "0123456789" || err != nil {
			t.Errorf("with patience: %q, %v", content, err)
		}
	})
	inVirtualTime(t, trickling(1, "<ListBucketResult>", time.Hour), func(t *testing.T, s Store) {
		if keys, err := listKeys(Patient(t.Context()), s); keys != "key" || err != nil {
			t.Errorf("a listing: %q, %v", keys, err)
		}
	})
}

func TestS3_ASlowServerAndASlowReaderAreNoStall(t *testing.T) {
	inVirtualTime(t, trickling(1, "9876543210", stallTimeout-time.Second), func(t *testing.T, s Store) {
		body, err := s.Get(t.Context(), "key", 0, ToEnd)
		expectError(t, err, "")
		defer body.Close()
		first := make([]byte, 1)
		_, err = body.Read(first)
		expectError(t, err, "")
		<-time.After(2 * stallTimeout)
		if rest, err := io.ReadAll(body); string(rest) != "876543210" || err != nil {
			t.Errorf("got %q, %v", rest, err)
		}
	})
}
