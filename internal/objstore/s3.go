package objstore

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	awsEndpoint = "https://s3.amazonaws.com"
	// attempts is low because callers retry, and report the failure in between.
	attempts = 3
	// idleConnections lets all readers and uploaders keep their connections.
	idleConnections    = 128
	credentialsTimeout = 10 * time.Second
)

// bucket is a Store with the S3 API.
type bucket struct {
	client       minio.Core
	transport    *http.Transport
	name, prefix string
}

func openS3(l Location, getenv func(string) string) (Store, error) {
	endpoint, err := parseEndpoint(cmp.Or(l.Endpoint, getenv("AWS_ENDPOINT_URL_S3"), getenv("AWS_ENDPOINT_URL"), awsEndpoint))
	if err != nil {
		return nil, err
	}
	secure := endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	transport.MaxIdleConnsPerHost = idleConnections
	o := &minio.Options{
		Creds: credentialsFor(l, getenv), Secure: secure, Transport: transport, MaxRetries: attempts,
		Region: cmp.Or(l.Region, getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION")),
	}
	if l.PathStyle != nil {
		o.BucketLookup = minio.BucketLookupDNS
		if *l.PathStyle {
			o.BucketLookup = minio.BucketLookupPath
		}
	}
	client, err := minio.New(endpoint.Host, o)
	if err != nil {
		return nil, err
	}
	return &bucket{client: minio.Core{Client: client}, transport: transport, name: l.Bucket, prefix: l.Prefix}, nil
}

// credentialsFor takes the first of: static keys, the environment, the shared credentials file, and
// the role of a web identity, container or instance.
func credentialsFor(l Location, getenv func(string) string) *credentials.Credentials {
	if l.AccessKey != "" {
		return credentials.NewStaticV4(l.AccessKey, l.SecretKey, "")
	}
	if key := getenv("AWS_ACCESS_KEY_ID"); key != "" {
		return credentials.NewStaticV4(key, getenv("AWS_SECRET_ACCESS_KEY"), getenv("AWS_SESSION_TOKEN"))
	}
	providers := []credentials.Provider{&credentials.FileAWSCredentials{Filename: getenv("AWS_SHARED_CREDENTIALS_FILE"), Profile: getenv("AWS_PROFILE")}}
	role := cmp.Or(getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI"))
	if role != "" || !strings.EqualFold(getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		providers = append(providers, &credentials.IAM{Client: &http.Client{Timeout: credentialsTimeout}})
	}
	return credentials.NewChainCredentials(providers)
}

// Close closes the idle connections.
func (b *bucket) Close() error {
	b.transport.CloseIdleConnections()
	return nil
}

func (b *bucket) URL(key string) string { return "s3://" + b.name + "/" + b.prefix + key }

// Put sends one request even for a large object. An interrupted multipart upload would leave parts
// that are billed, but that no listing shows.
func (b *bucket) Put(ctx context.Context, key string, content io.ReaderAt, size int64) error {
	return b.put(ctx, key, content, size, minio.PutObjectOptions{})
}

func (b *bucket) Create(ctx context.Context, key string, content []byte) error {
	var o minio.PutObjectOptions
	o.SetMatchETagExcept("*")
	return b.put(ctx, key, bytes.NewReader(content), int64(len(content)), o)
}

func (b *bucket) put(ctx context.Context, key string, content io.ReaderAt, size int64, o minio.PutObjectOptions) error {
	o.DisableContentSha256 = true // not every server decodes signed chunks
	_, err := b.client.PutObject(ctx, b.name, b.prefix+key, io.NewSectionReader(content, 0, size), size, "", "", o)
	return translate(err)
}

func (b *bucket) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	var o minio.GetObjectOptions
	ranged := length != ToEnd || position > 0
	if length != ToEnd {
		o.Set("Range", fmt.Sprintf("bytes=%d-%d", position, position+length-1))
	} else if ranged {
		o.Set("Range", fmt.Sprintf("bytes=%d-", position))
	}
	body, _, header, err := b.client.GetObject(ctx, b.name, b.prefix+key, o)
	switch {
	case minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return http.NoBody, nil
	case err != nil:
		return nil, translate(err)
	case position > 0 && header.Get("Content-Range") == "":
		_ = body.Close() // only read
		return nil, fmt.Errorf("the server of bucket %s ignores the Range header", b.name)
	}
	return body, nil
}

func (b *bucket) Delete(ctx context.Context, key string) error {
	err := b.client.RemoveObject(ctx, b.name, b.prefix+key, minio.RemoveObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil
	}
	return translate(err)
}

func (b *bucket) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true}) {
			more := yield(Object{Key: strings.TrimPrefix(o.Key, b.prefix), Bytes: o.Size}, translate(o.Err))
			if !more || o.Err != nil {
				return
			}
		}
		if err := ctx.Err(); err != nil { // the client ends a cancelled listing as if it were complete
			yield(Object{}, err)
		}
	}
}

func translate(err error) error {
	switch code := minio.ToErrorResponse(err).Code; code {
	case "":
		return err
	case minio.NoSuchKey:
		return ErrNotFound
	case minio.PreconditionFailed:
		return ErrExists
	default:
		return fmt.Errorf("%s: %w", code, err)
	}
}
