package api

// inBurst reports whether the handler runs on a connection's goroutine, among pipelined requests.
func (c *Context) inBurst() bool { return c.origin == originNetwork && c.Request != nil }

// endBurst keeps a handler that is about to block from delaying the requests before it.
func (c *Context) endBurst() {
	if c.inBurst() {
		c.Request.EndBurst()
	}
}
