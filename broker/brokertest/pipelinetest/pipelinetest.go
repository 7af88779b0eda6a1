// Package pipelinetest lets the tests of a handler call it directly.
package pipelinetest

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/server"
)

// CapturedContext returns the context of an anonymous client's request to p, whose table it replaces. The
// connection stays open until the test ends.
func CapturedContext(t testing.TB, p *pipeline.Pipeline) *pipeline.Context {
	t.Helper()
	captured := make(chan *pipeline.Context, 1)
	capture := func(c *pipeline.Context, _ *kmsg.ApiVersionsRequest) pipeline.Reply {
		captured <- c
		return pipeline.NoReply()
	}
	p.Route([]pipeline.Row{pipeline.NewRow(kmsg.ApiVersions, 0, 0, capture, pipeline.LikeRequest).Requiring(pipeline.Public, pipeline.Public)}, pipeline.Hooks{})
	apitest.Serve(t, p, server.Limits{})().SendRequest(new(kmsg.ApiVersionsRequest))
	return <-captured
}
