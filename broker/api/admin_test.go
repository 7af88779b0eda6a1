package api

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/delayed"
	"sluice/broker/metrics"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// adminHandlers are handlers over a cluster of the given brokers, of which the first is this node.
func adminHandlers(t testing.TB, settings map[string]string, brokers ...*logrecord.RegisterBrokerRecord) *Handlers {
	t.Helper()
	cluster := apitest.NewClusterOfOne(t, settings, brokers...)
	return New(
		pipeline.Node{NodeID: 1, NowMs: func() int64 { return 1 }, Metrics: metrics.New(""), Config: cluster.Config, Controller: cluster},
		Deps{TopicConfig: cluster.TopicConfig, Replicas: apitest.Followed{}, Waiting: delayed.New(), Listeners: apitest.Advertised{"PLAINTEXT": "localhost:9092", "INTERNAL": "kafka:19092"},
			ProducerChecks: apitest.NoLoss{}, OffsetChecks: apitest.NoLoss{}},
	)
}

// remoteBroker is another broker of the cluster.
func remoteBroker(id int32, fenced bool, endpoints ...string) *logrecord.RegisterBrokerRecord {
	b := &logrecord.RegisterBrokerRecord{BrokerID: id, Fenced: fenced}
	for i, listener := range endpoints {
		b.EndPoints = append(b.EndPoints, logrecord.Endpoint{Name: listener, Host: fmt.Sprint("host", id), Port: uint16(9092 + i)})
	}
	return b
}

// mustCreate creates topics that have to succeed.
func mustCreate(w apitest.Wire, topics ...kmsg.CreateTopicsRequestTopic) {
	w.T.Helper()
	for _, t := range apitest.Ask[*kmsg.CreateTopicsResponse](w, apitest.CreateTopics(topics...)).Topics {
		if t.ErrorCode != 0 {
			w.T.Fatalf("creating %s: %d %s", t.Topic, t.ErrorCode, nullable(t.ErrorMessage))
		}
	}
}

func nullable(s *string) string {
	if s == nil {
		return `\N`
	}
	return *s
}

func metadataRequest(version int16, topics ...string) *kmsg.MetadataRequest {
	request := kmsg.NewPtrMetadataRequest()
	request.Version = version
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = &name
		request.Topics = append(request.Topics, t)
	}
	return request
}

var noID uuid.UUID
