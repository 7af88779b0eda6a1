package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Serve calls a handler without a connection, for benchmarks. The handler must respond immediately.
func (h *Handlers) Serve(request kmsg.Request) Reply {
	c := &Context{Context: context.Background(), Key: request.Key(), Version: request.GetVersion(), NowMs: h.NowMs(), handlers: h}
	c.row, c.origin = h.table.find(c.Key), originInternal
	return h.invoke(c, inbound{request: request})
}

// Finish releases a reply as the server does after writing it, and returns its bytes of file ranges.
func (r Reply) Finish() (fromFiles int64) {
	if r.raw == nil {
		return 0
	}
	for i := range r.raw.segments {
		fromFiles += r.raw.segments[i].Length
	}
	if r.raw.Done != nil {
		r.raw.Done()
	}
	return fromFiles
}
