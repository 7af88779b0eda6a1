package objstore

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"

	"sluice/internal/base/retry"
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
// has failed. It is for work of many requests that would otherwise begin again, such as a restore.
func Patient(ctx context.Context) context.Context { return context.WithValue(ctx, patientKey{}, true) }

// persist runs a request that can be repeated, and returns the client's error.
func persist(ctx context.Context, request func() error) error {
	if ctx.Value(patientKey{}) == nil {
		return request()
	}
	return busyPolicy.Do(ctx, isBusy, request)
}

func isBusy(err error) bool {
	response, _ := errors.AsType[minio.ErrorResponse](err)
	switch response.StatusCode {
	case http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}
