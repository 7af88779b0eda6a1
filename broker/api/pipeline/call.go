package pipeline

import (
	"context"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/codec"
)

// Call runs an in-process request against the controller APIs and waits for the response. Version
// 0 selects the latest version, which Call stores in the request.
func (h *Pipeline) Call(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	c, err := h.internalContext(ctx, h.controllerTable, request)
	if err != nil {
		return nil, fmt.Errorf("controllers: %w", err)
	}
	return h.invokeAndWait(c, request)
}

// callFor is Call on behalf of a client, whose identity the request keeps.
func (h *Pipeline) callFor(client *Context, request kmsg.Request) (kmsg.Response, error) {
	c, err := h.internalContext(context.WithoutCancel(client), h.controllerTable, request)
	if err != nil {
		return nil, err
	}
	c.origin, c.Principal = originForwarded, client.Principal
	c.RemoteAddr, c.ClientID = client.RemoteAddr, client.ClientID
	return h.invokeAndWait(c, request)
}

func (h *Pipeline) invokeAndWait(c *Context, request kmsg.Request) (kmsg.Response, error) {
	later := make(chan Reply, 1)
	c.sink = func(r Reply) { later <- r }
	reply := h.invoke(c, inbound{request: request})
	if reply.kind == replyPending {
		select {
		case reply = <-later:
		case <-c.Done():
			return nil, c.Err()
		}
	}
	if reply.kind != replyRespond {
		reply.Discard()
		return nil, fmt.Errorf("no response to %s: %s", c.row.Name, reply.reason)
	}
	reply.response.SetVersion(c.Version)
	return reply.response, nil
}

// Answer runs an in-process request against this listener's APIs without waiting or forwarding.
// answered receives the encoded response body, inline or on the goroutine that completes it.
func (h *Pipeline) Answer(ctx context.Context, request kmsg.Request, answered func(body []byte, err error)) {
	c, err := h.internalContext(ctx, h.table, request)
	if err != nil {
		answered(nil, err)
		return
	}
	c.sink = func(r Reply) { answered(r.body(c.Version)) }
	if reply := h.invoke(c, inbound{request: request}); reply.kind != replyPending {
		c.sink(reply)
	}
}

func (h *Pipeline) internalContext(ctx context.Context, table index, request kmsg.Request) (*Context, error) {
	row := table.findOrPrivate(request.Key())
	if row == nil {
		return nil, fmt.Errorf("unsupported API %s", kmsg.NameForKey(request.Key()))
	}
	if request.GetVersion() == 0 {
		request.SetVersion(row.Max)
	}
	return &Context{
		Context: ctx, Principal: internalPrincipal, Key: row.Key, Version: request.GetVersion(),
		NowMs: h.NowMs(), pipeline: h, row: row, origin: originInternal,
	}, nil
}

// body encodes a reply without the response header.
func (r Reply) body(version int16) ([]byte, error) {
	switch r.kind {
	case replyRespond:
		r.response.SetVersion(version)
		return codec.AppendResponse(nil, r.response)
	case replyRaw:
		defer r.Discard()
		var body []byte
		for _, s := range r.raw.segments {
			if body = append(body, s.Bytes...); s.Source == nil {
				continue
			}
			from := len(body)
			body = append(body, make([]byte, s.Length)...)
			if _, err := io.ReadFull(io.NewSectionReader(s.Source, s.Offset, s.Length), body[from:]); err != nil {
				return nil, err
			}
		}
		return body, nil
	case replyNone:
		return nil, nil
	}
	return nil, fmt.Errorf("request dropped: %s", r.reason)
}
