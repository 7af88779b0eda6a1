package api

// AssignReplicasToDirs (key 73): a broker reports the log directory of its replicas (KIP-858).
//
// Version 0, for controllers only.
//
// Differences from Apache Kafka: a replica whose old directory is gone leaves the ELR
// (KIP-966), because its log may have been recreated. A replica that finds its log in another
// directory can lead a leaderless partition again.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) assignReplicasToDirs(c *pipeline.Context, request *kmsg.AssignReplicasToDirsRequest) pipeline.Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.AssignReplicasToDirs(request))
}
