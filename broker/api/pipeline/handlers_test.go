package pipeline_test

import (
	"testing"

	"sluice/broker/api"
	"sluice/broker/api/pipeline"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/delayed"
	"sluice/broker/metrics"
)

// The tests of the package run with the real handlers, which they cannot import themselves.
func init() {
	pipeline.AllRows = api.Rows
	pipeline.WithHandlers = func(t testing.TB) *pipeline.Pipeline {
		cluster := apitest.NewClusterOfOne(t, nil)
		return api.New(
			pipeline.Node{NodeID: 1, NowMs: func() int64 { return 1 }, Metrics: metrics.New(""), Config: cluster.Config, Controller: cluster},
			api.Deps{TopicConfig: cluster.TopicConfig, Replicas: apitest.Followed{}, Waiting: delayed.New()},
		).Pipeline
	}
}
