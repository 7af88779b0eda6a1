package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/brokertest/pipelinetest"
)

// Reroute applies the changes that a test has made to the dependencies.
func (h *Handlers) Reroute() { h.route() }

// anonymousContext returns the context of a request from the network.
func anonymousContext(t testing.TB, h *Handlers) *pipeline.Context {
	defer h.route()
	return pipelinetest.CapturedContext(t, h.Pipeline)
}

// Direct returns a function that serves a Produce or Fetch without a connection, for benchmarks. It releases
// the response as the server does after writing it, and returns its bytes of file ranges.
func (h *Handlers) Direct(t testing.TB) func(kmsg.Request) (fromFiles int64) {
	c := anonymousContext(t, h)
	c.Request = nil
	return func(request kmsg.Request) (fromFiles int64) {
		c.Key, c.Version = request.Key(), request.GetVersion()
		var reply pipeline.Reply
		switch r := request.(type) {
		case *kmsg.ProduceRequest:
			reply = h.producing.Serve(c, r)
		case *kmsg.FetchRequest:
			reply = h.fetching.Serve(c, r)
		}
		for _, s := range reply.Segments() {
			fromFiles += s.Length
		}
		reply.Discard()
		return fromFiles
	}
}

// RecordHandlers returns the handlers of Produce and Fetch.
func (h *Handlers) RecordHandlers() []any { return []any{h.producing, h.fetching} }
