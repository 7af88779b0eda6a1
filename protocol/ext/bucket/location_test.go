package bucket

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestParseLocation(t *testing.T) {
	for text, want := range map[string]Location{
		"file:///var/tier/": {Dir: "/var/tier"},
		"file:///C:/a%20b":  {Dir: "C:/a b"},
		"s3://b":            {Bucket: "b"},
		"s3://b?sse=AES256": {Bucket: "b", Encryption: "AES256"},
		"s3://b?sse=aws:kms&sse-kms-key-id=alias/k": {Bucket: "b", Encryption: "aws:kms", KMSKeyID: "alias/k"},
		"s3://b/x/y/": {Bucket: "b", Prefix: "x/y/"},
		"s3://b/x?endpoint=http://127.0.0.1:9000&region=r&path-style=true": {Bucket: "b", Prefix: "x/", Endpoint: "http://127.0.0.1:9000", Region: "r", PathStyle: new(true)},
	} {
		if got, err := ParseLocation(text); err != nil || !cmp.Equal(got, want) {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{
		"", "/dir", "file://dir/x", "file:dir", "gs://b", "s3:///x", "s3://b:9000", "s3://key:hunter2@b", "s3://b/../x",
		"s3://b?endpoint=host", "s3://b?endpoint=http://key:hunter2@host", "s3://b?secret=hunter2", "s3://b?path-style=hunter2",
		"s3://b?sse=hunter2", "s3://b?sse-kms-key-id=hunter2", "s3://b?sse=AES256&sse-kms-key-id=k", "s3://b?sse=aws:kms&sse-kms-key-id=",
	} {
		if _, err := ParseLocation(text); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", text, err)
		}
	}
}
