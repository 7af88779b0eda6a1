package objstore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"time"
)

type interceptor = func(w http.ResponseWriter, r *http.Request) bool

func refusing(status int, code string, matches func(*http.Request) bool) interceptor {
	return func(w http.ResponseWriter, r *http.Request) bool { return matches(r) && refuse(w, status, code) }
}

func dropping(headers ...string) interceptor {
	return func(_ http.ResponseWriter, r *http.Request) bool {
		for _, name := range headers {
			r.Header.Del(name)
		}
		return false
	}
}

func method(name string) func(*http.Request) bool {
	return func(r *http.Request) bool { return r.Method == name }
}

func isListing(r *http.Request) bool { return r.URL.Query().Has("prefix") }

func writesOwner(r *http.Request) bool {
	return r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/owner")
}

// expectOneCreator lets rivals create one object with the same content.
func expectOneCreator(t *testing.T, s Store) {
	var winners atomic.Int32
	var rivals sync.WaitGroup
	for range 4 {
		rivals.Go(func() {
			if err := s.Create(t.Context(), "contested", []byte("same")); err == nil {
				winners.Add(1)
			} else if !errors.Is(err, ErrExists) {
				t.Error(err)
			}
		})
	}
	rivals.Wait()
	if winners.Load() != 1 {
		t.Errorf("%d calls of Create succeeded", winners.Load())
	}
}

func TestS3_ServersWithoutConditionalWrites(t *testing.T) {
	for name, c := range map[string]struct {
		server interceptor
		want   Support
	}{
		"not implemented": {refusing(http.StatusNotImplemented, "NotImplemented", isConditional), Refused},
		"invalid":         {refusing(http.StatusBadRequest, "InvalidArgument", isConditional), Refused},
		"ignored":         {dropping("If-None-Match"), Ignored},
		"no metadata":     {dropping("If-None-Match", creatorHeader), Ignored},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			f.intercept = c.server
			testStore(t, f.open("", nil))
			if found, err := Probe(t.Context(), f.open("", nil)); err != nil || found.ConditionalWrites != c.want {
				t.Errorf("Probe: %+v, %v", found, err)
			}
		})
	}
}

func TestS3_UnconditionalCreateLosesToALaterWrite(t *testing.T) {
	for _, rival := range []fakeObject{{content: []byte("other")}, {[]byte("me"), http.Header{creatorHeader: {"rival"}}}} {
		f := newFake(t)
		f.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			r.Header.Del("If-None-Match")
			f.serve(w, r)
			if writesOwner(r) {
				f.mu.Lock()
				defer f.mu.Unlock()
				f.objects["prefix/owner"] = rival
			}
			return true
		}
		if err := f.open("", nil).Create(t.Context(), "owner", []byte("me")); !errors.Is(err, ErrExists) {
			t.Errorf("against %q: %v", rival.content, err)
		}
	}
}

func TestS3_CreateAfterAFailedAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		failures int32
		fail     func(f *fakeS3, w http.ResponseWriter, r *http.Request)
		want     string
	}{
		"the response is lost": {1, func(f *fakeS3, w http.ResponseWriter, r *http.Request) {
			f.serve(httptest.NewRecorder(), r)
			refuse(w, http.StatusBadGateway, "BadGateway")
		}, ""},
		"a conflict passes": {1, func(_ *fakeS3, w http.ResponseWriter, _ *http.Request) {
			refuse(w, http.StatusConflict, "ConditionalRequestConflict")
		}, ""},
		"a conflict stays": {attempts, func(_ *fakeS3, w http.ResponseWriter, _ *http.Request) {
			refuse(w, http.StatusConflict, "ConditionalRequestConflict")
		}, "ConditionalRequestConflict"},
		"a rival wins the conflict": {1, func(f *fakeS3, w http.ResponseWriter, r *http.Request) {
			r.Header.Set(creatorHeader, "rival")
			f.serve(httptest.NewRecorder(), r)
			refuse(w, http.StatusConflict, "ConditionalRequestConflict")
		}, ErrExists.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			var writes atomic.Int32
			f.intercept = func(w http.ResponseWriter, r *http.Request) bool {
				if !writesOwner(r) || writes.Add(1) > c.failures {
					return false
				}
				c.fail(f, w, r)
				return true
			}
			expectError(t, f.open("", nil).Create(t.Context(), "owner", []byte("me")), c.want)
		})
	}
}

// expectError wants an error that contains the text, or none if that is empty.
func expectError(t *testing.T, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

func TestS3_OnlyAnAnswerSettlesConditionalWrites(t *testing.T) {
	f := newFake(t)
	var tests atomic.Int32
	f.intercept = refusing(http.StatusBadRequest, "IncompleteBody", func(r *http.Request) bool {
		return isConditional(r) && strings.Contains(r.URL.Path, probeKeyPrefix) && tests.Add(1) == 1
	})
	b := f.open("", nil)
	expectError(t, b.Create(t.Context(), "a", nil), "IncompleteBody")
	expectError(t, errors.Join(b.Create(t.Context(), "a", nil), b.Create(t.Context(), "b", nil)), "")
	if found := b.known.Load(); found.ConditionalWrites != Honoured || tests.Load() != 2 {
		t.Errorf("%+v after %d tests", found, tests.Load())
	}
}

func TestS3_ChecksumCoversALargeObject(t *testing.T) {
	content := bytes.Repeat([]byte("0123456"), copyBufferBytes/3)
	b := newFake(t).open("", nil)
	expectError(t, b.Put(t.Context(), "x", bytes.NewReader(content), int64(len(content))-1), "")
	expectError(t, b.Put(t.Context(), "x", bytes.NewReader(content), int64(len(content))+1), "EOF")
}

func TestS3_Encryption(t *testing.T) {
	for parameters, want := range map[string]string{"": " ", "&sse=AES256": "AES256 ", "&sse=aws:kms&sse-kms-key-id=alias/k": "aws:kms alias/k"} {
		f := newFake(t)
		f.intercept = func(_ http.ResponseWriter, r *http.Request) bool {
			got := r.Header.Get("X-Amz-Server-Side-Encryption") + " " + r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id")
			if r.Method == http.MethodPut && got != want || r.Method != http.MethodPut && got != " " {
				t.Errorf("%s with %q has the encryption %q", r.Method, parameters, got)
			}
			return false
		}
		_, err := Probe(t.Context(), f.open(parameters, nil))
		expectError(t, err, "")
	}
}

// Presigning shows the host and, with a region and static keys, sends nothing.
func TestS3_AmazonHostIsDualStackOnlyOnRequest(t *testing.T) {
	for _, c := range []struct{ parameters, variable, want string }{
		{"", "", "bucket.s3.eu-west-1.amazonaws.com"},
		{"&endpoint=https://s3.eu-west-1.amazonaws.com", "", "bucket.s3.eu-west-1.amazonaws.com"},
		{"&endpoint=https://s3.dualstack.eu-west-1.amazonaws.com", "", "bucket.s3.dualstack.eu-west-1.amazonaws.com"},
		{"", "true", "bucket.s3.dualstack.eu-west-1.amazonaws.com"},
	} {
		b, err := openURL("s3://bucket?region=eu-west-1"+c.parameters, env{"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_USE_DUALSTACK_ENDPOINT": c.variable})
		if err != nil {
			t.Fatal(err)
		}
		b.transport.Proxy = func(*http.Request) (*url.URL, error) { return nil, errors.New("the test must send nothing") }
		if signed, err := b.client.PresignedGetObject(t.Context(), b.name, "x", time.Minute, nil); err != nil || signed.Host != c.want {
			t.Errorf("%+v: %v, %v", c, signed, err)
		}
	}
}

func TestProbe_NamesWhatFails(t *testing.T) {
	deny := func(matches func(*http.Request) bool) interceptor {
		return refusing(http.StatusForbidden, "AccessDenied", matches)
	}
	pretend := func(status int, body string, matches func(*http.Request) bool) interceptor {
		return func(w http.ResponseWriter, r *http.Request) bool {
			if !matches(r) {
				return false
			}
			w.WriteHeader(status)
			_, _ = w.Write([]byte(body))
			return true
		}
	}
	for _, c := range []struct {
		server        interceptor
		action, cause string
	}{
		{deny(isListing), "list objects", "s3:ListBucket"},
		{deny(func(r *http.Request) bool { return r.Method == http.MethodGet && !isListing(r) }), "tell a missing object", "s3:GetObject"},
		{deny(method(http.MethodPut)), "create an object", "s3:PutObject"},
		{dropping("X-Amz-Server-Side-Encryption"), "read an object back", "sse=AES256"},
		{dropping("Range"), "read a range", "Range header"},
		{pretend(http.StatusOK, "<ListBucketResult/>", isListing), "list a new object", "0 objects"},
		{deny(method(http.MethodDelete)), "delete an object", "s3:DeleteObject"},
		{pretend(http.StatusNoContent, "", method(http.MethodDelete)), "delete an object", "should not exist"},
	} {
		f := newFake(t)
		f.intercept = c.server
		_, err := Probe(t.Context(), f.open("&sse=AES256", nil))
		expectError(t, err, "cannot "+c.action)
		expectError(t, err, c.cause)
		if c.action != "delete an object" && len(f.objects) != 1 {
			t.Errorf("%s: the probe left objects: %v", c.action, f.objects)
		}
	}
}

func TestProbe_ReportsVersioning(t *testing.T) {
	f := newFake(t)
	f.intercept = func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("X-Amz-Version-Id", "v1")
		return false
	}
	if found, err := Probe(t.Context(), f.open("", nil)); err != nil || !found.Versioned {
		t.Errorf("%+v, %v", found, err)
	}
}

func TestS3_ArchivedObjects(t *testing.T) {
	f := newFake(t)
	for key, class := range map[string]string{"cold": "GLACIER", "colder": "DEEP_ARCHIVE", "thawed": "GLACIER", "instant": "GLACIER_IR"} {
		f.objects["prefix/"+key] = fakeObject{[]byte("x"), http.Header{"X-Amz-Storage-Class": {class}}}
	}
	f.intercept = refusing(http.StatusForbidden, "InvalidObjectState", func(r *http.Request) bool { return strings.Contains(r.URL.Path, "cold") })
	s := f.open("", nil)
	for o, err := range s.List(t.Context(), "") {
		readable, readErr := Readable(t.Context(), s, o)
		if err != nil || readErr != nil || o.Archived != (o.Key != "instant") || readable == strings.HasPrefix(o.Key, "cold") {
			t.Errorf("%+v is readable: %v; %v, %v", o, readable, err, readErr)
		}
	}
	if _, err := ReadAll(t.Context(), s, "cold", 1); !errors.Is(err, ErrArchived) {
		t.Error(err)
	}
}

func TestS3_PatientRequestsOutlastABusyServer(t *testing.T) {
	for name, request := range map[string]func(context.Context, Store) error{
		"put":    func(ctx context.Context, s Store) error { return PutBytes(ctx, s, "key", []byte("x")) },
		"delete": func(ctx context.Context, s Store) error { return s.Delete(ctx, "key") },
		"get": func(ctx context.Context, s Store) error {
			_, err := ReadAll(ctx, s, "key", 1)
			return err
		},
		"list": func(ctx context.Context, s Store) (err error) {
			for _, err = range s.List(ctx, "") {
				continue
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			f.objects["prefix/key"] = fakeObject{content: []byte("x")}
			var requests atomic.Int32
			f.intercept = refusing(http.StatusServiceUnavailable, "SlowDown", func(*http.Request) bool { return requests.Add(1) <= 2*attempts })
			s := f.open("", nil)
			if hasty, patient := request(t.Context(), s), request(Patient(t.Context()), s); hasty == nil || patient != nil {
				t.Errorf("without patience: %v; with it: %v", hasty, patient)
			}
		})
	}
}

func TestS3_PatientReadsOutlastBrokenResponses(t *testing.T) {
	get := func(position, length int64) func(context.Context, Store) (string, error) {
		return func(ctx context.Context, s Store) (string, error) {
			r, err := s.Get(ctx, "key", position, length)
			if err != nil {
				return "", err
			}
			defer r.Close()
			content, err := io.ReadAll(r)
			return string(content), err
		}
	}
	list := func(ctx context.Context, s Store) (keys string, _ error) {
		for o, err := range s.List(ctx, "") {
			if err != nil {
				return "", err
			}
			keys += o.Key
		}
		return keys, nil
	}
	for name, test := range map[string]struct {
		read       func(context.Context, Store) (string, error)
		afterBytes int
		want       string
	}{
		"an object":             {get(0, ToEnd), 2, "0123456789"},
		"before the first byte": {get(0, ToEnd), 0, "0123456789"},
		"a range":               {get(1, 7), 2, "1234567"},
		"a range past the end":  {get(3, 20), 2, "3456789"},
		"a listing":             {list, 30, "key"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			f.objects["prefix/key"] = fakeObject{content: []byte("0123456789")}
			f.breakResponses(3, test.afterBytes, func() {})
			s := f.open("", nil)
			if got, err := test.read(t.Context(), s); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("without patience: %q, %v", got, err)
			}
			if got, err := test.read(Patient(t.Context()), s); got != test.want || err != nil {
				t.Errorf("with patience: %q, %v", got, err)
			}
		})
	}
}

func TestS3_APatientReadContinuesAfterAReset(t *testing.T) {
	const content = "0123"
	for name, test := range map[string]struct {
		beforeReset string
		requests    int32
	}{
		"without bytes":       {"", 2},
		"with some bytes":     {content[:2], 2},
		"with the last bytes": {content, 1},
	} {
		f := newFake(t)
		f.objects["prefix/key"] = fakeObject{content: []byte(content)}
		var requests atomic.Int32
		f.intercept = func(http.ResponseWriter, *http.Request) bool {
			requests.Add(1)
			return false
		}
		r, err := f.open("", nil).Get(Patient(t.Context()), "key", 0, int64(len(content)))
		expectError(t, err, "")
		expectError(t, r.Close(), "")
		reset := iotest.ErrReader(&net.OpError{Op: "read", Err: syscall.ECONNRESET})
		r.(*resumingBody).body = io.NopCloser(iotest.DataErrReader(io.MultiReader(strings.NewReader(test.beforeReset), reset)))

		first := make([]byte, len(content))
		n, _ := r.Read(first) // it must not be empty, or a caller would repeat it without a limit
		rest, err := io.ReadAll(r)
		if n == 0 || string(first[:n])+string(rest) != content || err != nil || requests.Load() != test.requests {
			t.Errorf("%s: %q and %q in %d requests, %v", name, first[:n], rest, requests.Load(), err)
		}
		expectError(t, r.Close(), "")
	}
}

func TestS3_APatientReadNeverJoinsTwoObjects(t *testing.T) {
	f := newFake(t)
	f.objects["prefix/key"] = fakeObject{content: []byte("older")}
	f.breakResponses(1, 2, func() { f.objects["prefix/key"] = fakeObject{content: []byte("newer")} })
	if got, err := ReadAll(Patient(t.Context()), f.open("", nil), "key", 10); !errors.Is(err, errReplaced) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestS3_PatienceSparesAWrongEndpoint(t *testing.T) {
	closed := httptest.NewServer(nil)
	closed.Close()
	s, err := openURL("s3://bucket/prefix?region=test&endpoint="+closed.URL, validKeys)
	expectError(t, err, "")
	if _, err := ReadAll(t.Context(), s, "key", 1); err == nil || isBroken(err) {
		t.Errorf("a patient read would repeat this: %v", err)
	}
}

func TestS3_TestsConditionalWritesOnARateLimitedKey(t *testing.T) {
	f := newFake(t)
	var writes atomic.Int32
	f.intercept = refusing(http.StatusTooManyRequests, "TooManyRequests", func(r *http.Request) bool {
		return isConditional(r) && writes.Add(1) <= attempts
	})
	if found, err := f.open("", nil).capabilities(t.Context()); found.ConditionalWrites != Honoured {
		t.Errorf("%+v, %v", found, err)
	}
}

func TestS3_ListsOnlyDirectoriesOfS3Express(t *testing.T) {
	f := newFake(t)
	f.objects["prefix/a/x1"], f.objects["prefix/a/y1"] = fakeObject{}, fakeObject{}
	f.intercept = refusing(http.StatusBadRequest, "InvalidRequest", func(r *http.Request) bool { return r.URL.Query().Get("prefix") != "prefix/a/" })
	b := f.open("", nil)
	b.express = true
	var keys []string
	for o, err := range b.List(t.Context(), "a/x") {
		expectError(t, err, "")
		keys = append(keys, o.Key)
	}
	if !slices.Equal(keys, []string{"a/x1"}) {
		t.Errorf("listed %q", keys)
	}
}
