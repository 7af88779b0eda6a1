package objstore

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice/protocol/ext/bucket"
)

// fakeS3 serves one bucket, in path style. Like a bucket with Object Lock, it demands a checksum.
type fakeS3 struct {
	t   *testing.T
	url string
	// intercept, if set, sees each request first, and reports whether it has responded.
	intercept func(w http.ResponseWriter, r *http.Request) bool

	mu      sync.Mutex
	objects map[string]fakeObject
}

type fakeObject struct {
	content []byte
	header  http.Header
}

func newFake(t *testing.T) *fakeS3 {
	f := &fakeS3{t: t, objects: map[string]fakeObject{"other/x": {}}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f.intercept == nil || !f.intercept(w, r) {
			f.serve(w, r)
		}
	}))
	t.Cleanup(server.Close)
	f.url = server.URL
	return f
}

func refuse(w http.ResponseWriter, status int, code string) bool {
	w.WriteHeader(status)
	_, _ = io.WriteString(w, "<Error><Code>"+code+"</Code></Error>")
	return true
}

func (f *fakeS3) serve(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := strings.TrimPrefix(r.URL.Path, "/bucket/")
	object, exists := f.objects[key]
	switch signature := r.Header.Get("Authorization"); {
	case signature == "":
		refuse(w, http.StatusForbidden, "AccessDenied")
	case !strings.Contains(signature, "Credential=key/"):
		refuse(w, http.StatusForbidden, "InvalidAccessKeyId")
	case key == "":
		f.list(w, r.URL.Query().Get("prefix"))
	case exists && isConditional(r):
		refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
	case r.Method == http.MethodPut:
		f.put(w, r, key)
	case r.Method == http.MethodDelete:
		delete(f.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case !exists:
		refuse(w, http.StatusNotFound, "NoSuchKey")
	default:
		maps.Copy(w.Header(), object.header)
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum(object.content)))
		http.ServeContent(w, r, "", time.Unix(1, 0), bytes.NewReader(object.content))
	}
}

// breakResponses ends the next responses after some bytes of their body, and calls then after each.
func (f *fakeS3) breakResponses(count int32, afterBytes int, then func()) {
	var broken atomic.Int32
	f.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if broken.Add(1) > count {
			return false
		}
		whole := httptest.NewRecorder()
		f.serve(whole, r)
		then()
		maps.Copy(w.Header(), whole.Header())
		w.Header().Set("Content-Length", fmt.Sprint(whole.Body.Len()))
		w.WriteHeader(whole.Code)
		_, _ = w.Write(whole.Body.Next(afterBytes)) // the server then closes the connection
		return true
	}
}

func isConditional(r *http.Request) bool { return r.Header.Get("If-None-Match") == "*" }

func (f *fakeS3) put(w http.ResponseWriter, r *http.Request, key string) {
	content, _ := io.ReadAll(r.Body)
	if sum := md5.Sum(content); r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]) {
		refuse(w, http.StatusBadRequest, "BadDigest")
		return
	}
	kept := r.Header.Clone()
	maps.DeleteFunc(kept, func(name string, _ []string) bool {
		return !strings.HasPrefix(name, "X-Amz-Meta-") && !strings.HasPrefix(name, "X-Amz-Server-Side-")
	})
	f.objects[key] = fakeObject{content, kept}
}

func (f *fakeS3) list(w io.Writer, prefix string) {
	type object struct {
		Key          string
		Size         int
		StorageClass string
	}
	var result struct {
		XMLName  xml.Name `xml:"ListBucketResult"`
		Contents []object
	}
	for key, o := range f.objects {
		if strings.HasPrefix(key, prefix) {
			result.Contents = append(result.Contents, object{key, len(o.content), o.header.Get("X-Amz-Storage-Class")})
		}
	}
	_ = xml.NewEncoder(w).Encode(result)
}

// env is an environment in which instance metadata is off.
type env map[string]string

func (e env) get(name string) string {
	if name == "AWS_EC2_METADATA_DISABLED" {
		return "true"
	}
	return e[name]
}

var validKeys = env{"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret"}

// open returns a client with more URL parameters. A nil environment has valid keys.
func (f *fakeS3) open(parameters string, e env) *s3Store {
	f.t.Helper()
	if e == nil {
		e = validKeys
	}
	b, err := openURL("s3://bucket/prefix?region=test&endpoint="+f.url+parameters, e)
	if err != nil {
		f.t.Fatal(err)
	}
	b.settle = 0
	return b
}

func openURL(url string, e env) (*s3Store, error) {
	l, err := bucket.ParseLocation(url)
	if err != nil {
		return nil, err
	}
	store, err := Open(l, nil, e.get)
	if err != nil {
		return nil, err
	}
	return store.(*s3Store), nil
}
