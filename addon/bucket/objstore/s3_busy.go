package objstore

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"

	"sluice/internal/retry"
)

// busyPolicy outlasts the time that Amazon S3 takes to adapt to a burst of requests.
var busyPolicy = retry.Policy{First: 200 * time.Millisecond, Max: 5 * time.Second, Patience: time.Minute}

// sameKeyPolicy is for a server that takes one write a second for each key, such as Cloudflare R2.
var sameKeyPolicy = retry.Policy{First: 500 * time.Millisecond, Max: time.Second, Patience: 3 * time.Second}

func isRateLimited(err error) bool {
	return minio.ToErrorResponse(err).StatusCode == http.StatusTooManyRequests
}

type patientKey struct{}

// Patient returns a context whose requests are repeated for a minute while the server says that it is busy or
// has failed, or the connection breaks within a response. It is for work of many requests that would otherwise
// begin again, such as a restore.
func Patient(ctx context.Context) context.Context { return context.WithValue(ctx, patientKey{}, true) }

func isPatient(ctx context.Context) bool { return ctx.Value(patientKey{}) != nil }

// persist runs a request that can be repeated, and returns the client's error.
func persist(ctx context.Context, request func() error) error {
	if !isPatient(ctx) {
		return request()
	}
	return busyPolicy.Do(ctx, func(err error) bool { return isBusy(err) || isBroken(err) }, request)
}

// isBroken is false for a connection that was never made, so that a wrong endpoint shows at once.
func isBroken(err error) bool {
	failed, ofSocket := errors.AsType[*net.OpError](err)
	return errors.Is(err, io.ErrUnexpectedEOF) || ofSocket && failed.Op == "read"
}

var errReplaced = errors.New("the object was replaced while it was read")

// resumingBody is the body of a patient Get. After a broken connection it requests the rest.
type resumingBody struct {
	ctx              context.Context
	store            *s3Store
	key, etag        string
	position, length int64         // of the rest; the length may be ToEnd
	body             io.ReadCloser // nil from a break until the next response
}

func (r *resumingBody) Read(p []byte) (n int, err error) {
	err = busyPolicy.Do(r.ctx, isBroken, func() (err error) {
		n, err = r.readOnce(p)
		return err
	})
	return n, err
}

func (r *resumingBody) readOnce(p []byte) (int, error) {
	if r.length == 0 {
		return 0, io.EOF
	}
	if r.body == nil {
		body, header, err := r.store.get(r.ctx, r.key, r.position, r.length)
		if err != nil {
			return 0, err
		}
		if header.Get("ETag") != r.etag { // or the caller would get parts of two objects
			return 0, errors.Join(errReplaced, body.Close())
		}
		r.body = body
	}
	n, err := r.body.Read(p)
	r.position += int64(n)
	if r.length != ToEnd {
		r.length = max(r.length-int64(n), 0)
	}
	if !isBroken(err) {
		return n, err
	}
	_ = r.Close() // only read
	if n > 0 {    // another attempt would overwrite these bytes
		return n, nil
	}
	return 0, err
}

func (r *resumingBody) Close() error {
	body := r.body
	r.body = nil
	if body == nil {
		return nil
	}
	return body.Close()
}

func isBusy(err error) bool {
	response, _ := errors.AsType[minio.ErrorResponse](err)
	switch response.StatusCode {
	case http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}
