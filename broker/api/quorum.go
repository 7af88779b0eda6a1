package api

import "github.com/twmb/franz-go/pkg/kmsg"

// inQuorum answers a request with what the quorum says to it, which may take as long as the requester has said.
func (h *Handlers) inQuorum(c *Context, request kmsg.Request) Reply {
	return c.beside(func() kmsg.Response {
		response, err := h.Quorum.Serve(c, request, c.Listener)
		if err != nil {
			return c.failed(request, err)
		}
		return response
	})
}
