// Package bucket says where an object store is. It is apart from package objstore, so that a
// configuration can name a store without linking the S3 client. The packages below it keep logs and
// backups in such a store.
package bucket

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Location says where a store is. Exactly one of Dir and Bucket is set.
type Location struct {
	Dir    string // a slash path
	Bucket string
	Prefix string // is put before each key as it is

	// The rest is for a bucket. Empty fields come from the environment.
	Endpoint, Region     string
	PathStyle            *bool // nil lets the client choose by the endpoint
	AccessKey, SecretKey string

	Encryption string // EncryptionS3, EncryptionKMS, or empty for the bucket's default
	KMSKeyID   string // only with EncryptionKMS; empty for the account's default key
}

// The values of the parameter sse, as in the header x-amz-server-side-encryption.
const (
	EncryptionS3  = "AES256"
	EncryptionKMS = "aws:kms"
)

var errForm = errors.New("want s3://BUCKET/PREFIX or file:///DIR")

// ParseLocation reads file:///DIR, or s3://BUCKET/PREFIX with the optional parameters endpoint,
// region, path-style, sse and sse-kms-key-id. Its errors do not repeat the text, which may hold a
// secret by mistake.
func ParseLocation(text string) (Location, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil, u.Opaque != "", u.Fragment != "":
		return Location{}, errForm
	case u.User != nil:
		return Location{}, errors.New("credentials do not belong in the URL; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case u.Scheme == "file":
		return parseDirectory(u)
	case u.Scheme == "s3" && u.Host != "":
		return parseBucket(u)
	}
	return Location{}, errForm
}

func parseDirectory(u *url.URL) (Location, error) {
	if u.Host != "" || u.Path == "" || u.RawQuery != "" {
		return Location{}, errors.New("want file:///DIR, with three slashes and no parameters")
	}
	dir := path.Clean(u.Path)
	if len(dir) > 2 && dir[2] == ':' { // file:///C:/data
		dir = dir[1:]
	}
	return Location{Dir: dir}, nil
}

func parseBucket(u *url.URL) (Location, error) {
	if u.Port() != "" {
		return Location{}, errors.New("a bucket has no port; name a server with ?endpoint=http://HOST:PORT")
	}
	l := Location{Bucket: u.Host}
	if prefix := strings.Trim(u.Path, "/"); prefix != "" {
		if !fs.ValidPath(prefix) || prefix == "." {
			return Location{}, errors.New("the prefix has an empty, . or .. element")
		}
		l.Prefix = prefix + "/"
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return Location{}, errForm
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		switch value := query.Get(name); name {
		case "endpoint":
			l.Endpoint = value
			_, err = ParseEndpoint(value)
		case "region":
			l.Region = value
		case "path-style":
			on, invalid := strconv.ParseBool(value)
			if invalid != nil {
				err = errors.New("path-style must be true or false")
			}
			l.PathStyle = &on
		case "sse":
			l.Encryption = value
			if value != EncryptionS3 && value != EncryptionKMS {
				err = errors.New("sse must be " + EncryptionS3 + " or " + EncryptionKMS)
			}
		case "sse-kms-key-id":
			l.KMSKeyID = value
			if value == "" || query.Get("sse") != EncryptionKMS {
				err = errors.New("sse-kms-key-id needs a value and sse=" + EncryptionKMS)
			}
		default:
			err = fmt.Errorf("unknown parameter %q; want endpoint, region, path-style, sse or sse-kms-key-id", name)
		}
		if err != nil {
			return Location{}, err
		}
	}
	return l, nil
}

// ParseEndpoint reads the URL of an S3 server.
func ParseEndpoint(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" {
		return nil, errors.New("the endpoint must be http://HOST[:PORT] or https://HOST[:PORT]")
	}
	return u, nil
}

// WriterFeature is in a broker's registration. Its highest level is 1 if the broker has a store that is not
// read-only, and 0 otherwise. No level is ever finalized.
const WriterFeature = "sluice.tiered.writer"
