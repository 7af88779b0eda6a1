package objstore

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"sluice/internal/progress"
)

// stallTimeout is how long a read of a response's body may wait for the next byte.
const stallTimeout = 30 * time.Second

// errStalled counts as a broken connection, so a patient request is repeated.
var errStalled = fmt.Errorf("the server has sent nothing for %v: %w", stallTimeout, io.ErrUnexpectedEOF)

// checkedTransport turns two kinds of bad response, which the client would not notice, into failures. It
// also reports the progress of transfers.
type checkedTransport struct{ http.RoundTripper }

func (t checkedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(request.Context())
	request = request.WithContext(ctx)
	if request.ContentLength > 0 {
		request.Body = readCloser{progress.Reader(ctx, request.Body), request.Body}
	}
	response, err := t.RoundTripper.RoundTrip(request)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	body := &watchedBody{Reader: progress.Reader(ctx, response.Body), Closer: response.Body, ctx: ctx, cancel: cancel}
	response.Body = body
	if response.StatusCode != http.StatusOK || !request.URL.Query().Has("list-type") {
		return response, nil
	}
	// A server can fail after it has sent the status. The client takes any XML for a listing's last page.
	var page bytes.Buffer
	if isBadPage(io.TeeReader(body, &page)) {
		response.StatusCode = http.StatusInternalServerError
		response.Status = "200 OK without a listing"
	}
	body.Reader = io.MultiReader(&page, body.Reader)
	return response, nil
}

// isBadPage reads a page, and reports whether it is anything but a whole listing. It is false if the read
// fails, because the client then meets that error itself.
func isBadPage(page io.Reader) bool {
	var parsed struct {
		XMLName xml.Name
		Error   *struct{}
	}
	err := xml.NewDecoder(page).Decode(&parsed)
	if err != nil {
		return errors.Is(err, io.EOF) || errors.As(err, new(*xml.SyntaxError))
	}
	// Servers other than Amazon's vary the end of the root's name.
	return !strings.HasPrefix(parsed.XMLName.Local, "ListBucket") || parsed.Error != nil
}

// watchedBody ends a read that has stalled. The requests of a restore have no deadline, because a large
// object may take any time.
type watchedBody struct {
	io.Reader
	io.Closer
	ctx    context.Context // of the request
	cancel context.CancelCauseFunc
}

func (b *watchedBody) Read(p []byte) (int, error) {
	watch := time.AfterFunc(stallTimeout, func() { b.cancel(errStalled) })
	defer watch.Stop()
	n, err := b.Reader.Read(p)
	if err != nil && errors.Is(context.Cause(b.ctx), errStalled) {
		return n, errStalled
	}
	return n, err
}

func (b *watchedBody) Close() error {
	defer b.cancel(nil)
	return b.Closer.Close()
}
