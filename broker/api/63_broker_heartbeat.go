package api

// BrokerHeartbeat (key 63): a broker says that it is alive, and what it wants: to be unfenced, or to leave (KIP-631).
//
// Versions 0–2, for controllers only: 1 adds the log directories that have failed (KIP-858), 2 those that take no new replicas (KIP-1066).
//
// Where we differ from Apache Kafka: a heartbeat that tells of a directory's failure does not unfence the broker, the next one does; and a broker that is told
// to end may register again at once, not only when its session is over.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

func (h *Handlers) brokerHeartbeat(c *Context, request *kmsg.BrokerHeartbeatRequest) Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.BrokerHeartbeat(request))
}
