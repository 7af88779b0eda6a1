package connect

import (
	"context"

	"sluice/addon/records/recordjson"

	"github.com/twmb/franz-go/pkg/kgo"
)

// MaxHeaders limits the headers of a record that a command reads from its input.
const MaxHeaders = recordjson.MaxHeaders

// ErrTooManyHeaders is the error for a record that exceeds MaxHeaders.
var ErrTooManyHeaders = recordjson.ErrTooManyHeaders

// maxBufferedHeaders limits the headers of unacknowledged records. kgo limits their bytes, but an
// empty header has none and still takes memory.
const maxBufferedHeaders = 10 * MaxHeaders

// Producer produces records from a command's input. It is not safe for concurrent use.
type Producer struct {
	client  *kgo.Client
	headers int // produced since the last flush, so at least the number still buffered
}

// Producer returns a Producer that uses the client.
func (c *Client) Producer() *Producer { return &Producer{client: c.Client} }

// Produce is kgo.Client.Produce, but also blocks while too many headers are buffered.
func (p *Producer) Produce(ctx context.Context, r *kgo.Record, promise func(*kgo.Record, error)) {
	if p.headers+len(r.Headers) > maxBufferedHeaders {
		if err := p.client.Flush(ctx); err != nil {
			promise(r, err)
			return
		}
		p.headers = 0
	}
	p.headers += len(r.Headers)
	p.client.Produce(ctx, r, promise)
}
