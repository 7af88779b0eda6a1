package api

// AssignReplicasToDirs (key 73): a broker tells in which of its log directories replicas lie (KIP-858).
//
// Version 0, for controllers only.
//
// Where we differ from Apache Kafka: a replica whose old directory is gone is no eligible leader replica (KIP-966) any more, as its log may have been begun
// anew; and a partition without a leader is led again by whoever finds its log in another directory.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

func (h *Handlers) assignReplicasToDirs(c *Context, request *kmsg.AssignReplicasToDirsRequest) Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.AssignReplicasToDirs(request))
}
