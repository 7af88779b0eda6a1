package api

// BrokerRegistration (key 62): a broker joins the cluster, fenced (KIP-631).
//
// Versions 0–4, for controllers only: 1 adds ZooKeeper migration, which is rejected; 2 adds the log
// directories (KIP-858); 3 the broker epoch before a clean shutdown (KIP-966); 4 lets features have
// a minimum level of 0.
//
// As in Kafka, an id that a live broker holds gets DUPLICATE_BROKER_REGISTRATION.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) brokerRegistration(c *pipeline.Context, request *kmsg.BrokerRegistrationRequest) pipeline.Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.RegisterBroker(request))
}
