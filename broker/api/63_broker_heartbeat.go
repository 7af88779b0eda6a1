package api

// BrokerHeartbeat (key 63): a broker renews its session and requests unfencing or shutdown
// (KIP-631).
//
// Versions 0–2, for controllers only: 1 adds the log directories that have failed (KIP-858), 2 the
// cordoned ones (KIP-1066).
//
// Differences from Apache Kafka: a heartbeat that reports a failed directory does not unfence
// the broker; the next one does. A broker cleared to shut down may register again before its
// session expires.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) brokerHeartbeat(c *pipeline.Context, request *kmsg.BrokerHeartbeatRequest) pipeline.Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.BrokerHeartbeat(request))
}
