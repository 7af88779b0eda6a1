package objstore

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"

	"sluice/internal/clock"
	"sluice/internal/retry"
)

const (
	// creatorHeader holds a random token of the Create call that wrote an object. The content cannot
	// tell a repeated request from a rival, which may write the same bytes.
	creatorHeader = "X-Amz-Meta-Sluice-Creator"
	// conflictBackoff is the pause after a conditional PUT has met another request for its key.
	conflictBackoff = 100 * time.Millisecond
	// defaultSettle is how long createUnconditionally waits for a rival's PUT.
	defaultSettle = time.Second
)

// Create is atomic if the server honours If-None-Match. See createUnconditionally for other servers.
func (b *s3Store) Create(ctx context.Context, key string, content []byte) error {
	server, err := b.capabilities(ctx)
	if err != nil {
		return err
	}
	c := creation{bucket: b, key: key, content: content, token: rand.Text()}
	if server.ConditionalWrites == Honoured {
		return c.createConditionally(ctx)
	}
	return c.createUnconditionally(ctx)
}

// creation is one call of Create.
type creation struct {
	bucket     *s3Store
	key, token string
	content    []byte
}

func (c creation) createConditionally(ctx context.Context) error {
	for attempt := range retry.Every(conflictBackoff).Loop(ctx) {
		_, err := c.put(ctx, true)
		status := minio.ToErrorResponse(err).StatusCode
		if status != http.StatusPreconditionFailed && status != http.StatusConflict {
			return c.bucket.translate(err)
		}
		// The client repeats a request whose response is lost, so the object may be this call's own.
		token, _, readErr := c.read(ctx)
		switch {
		case readErr == nil && token == c.token:
			return nil
		case readErr == nil:
			return ErrExists
		case !errors.Is(readErr, ErrNotFound):
			return readErr
		case attempt == attempts:
			return fmt.Errorf("%d conditional writes met other requests for the object: %w", attempts, c.bucket.translate(err))
		}
	}
	return ctx.Err()
}

// createUnconditionally checks, writes, waits and reads back. Of the callers that pass the check
// together, only the last to write succeeds, provided that each PUT takes effect within the settle
// time of its check. A slower one replaces the winner's object, and both succeed.
func (c creation) createUnconditionally(ctx context.Context) error {
	switch _, _, err := c.read(ctx); {
	case err == nil:
		return ErrExists
	case !errors.Is(err, ErrNotFound):
		return err
	}
	if _, err := c.put(ctx, false); err != nil {
		return c.bucket.translate(err)
	}
	if err := clock.Sleep(ctx, clock.System(), c.bucket.settle); err != nil {
		return err
	}
	token, sameContent, err := c.read(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("read the new object back: %w", err)
	case !sameContent, token != "" && token != c.token: // a server may drop the token
		return ErrExists
	}
	return nil
}

// put returns the client's own error.
func (c creation) put(ctx context.Context, conditional bool) (minio.UploadInfo, error) {
	o := minio.PutObjectOptions{UserMetadata: map[string]string{creatorHeader: c.token}}
	if conditional {
		o.SetMatchETagExcept("*")
	}
	return c.bucket.put(ctx, c.key, bytes.NewReader(c.content), int64(len(c.content)), o)
}

// read returns the token of the object that has the key now, and whether it has this call's content.
func (c creation) read(ctx context.Context) (token string, sameContent bool, err error) {
	body, header, err := c.bucket.get(ctx, c.key, 0, ToEnd)
	if err != nil {
		return "", false, err
	}
	defer body.Close()
	stored, err := io.ReadAll(io.LimitReader(body, int64(len(c.content))+1))
	return header.Get(creatorHeader), bytes.Equal(stored, c.content), err
}

// capabilities asks the server on first use, and again after a failure. Concurrent first calls each
// ask, so that none waits beyond its own deadline.
func (b *s3Store) capabilities(ctx context.Context) (Capabilities, error) {
	if known := b.known.Load(); known != nil {
		return *known, nil
	}
	c := creation{bucket: b, key: newProbeKey(), content: []byte(probeContent), token: rand.Text()}
	found, err := c.discover(ctx)
	_ = b.Delete(ctx, c.key) // Create does not need deletions; Probe checks them
	if err != nil {
		return Capabilities{}, fmt.Errorf("test conditional writes: %w", b.translate(err))
	}
	b.known.Store(&found)
	return found, nil
}

// discover writes an object, and then again with the condition that there is none. The plain write
// comes first, so that a refusal of the second can only concern the condition.
func (c creation) discover(ctx context.Context) (Capabilities, error) {
	written, err := c.put(ctx, false)
	if err != nil {
		return Capabilities{}, err
	}
	found := Capabilities{Versioned: written.VersionID != "" && written.VersionID != "null"}
	_, err = c.put(ctx, true)
	switch refusal := minio.ToErrorResponse(err); {
	case err == nil:
		found.ConditionalWrites = Ignored
	case refusal.StatusCode == http.StatusPreconditionFailed, refusal.StatusCode == http.StatusConflict:
		found.ConditionalWrites = Honoured
	case refusal.StatusCode == http.StatusNotImplemented, refusal.Code == minio.NotImplemented,
		refusal.Code == minio.InvalidArgument, refusal.Code == "InvalidRequest":
		found.ConditionalWrites = Refused
	default: // an outage must not weaken Create for the life of the process
		return Capabilities{}, err
	}
	return found, nil
}
