package node

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/autocreate"
)

// CreateTopics sends the request to the active controller. As for a client's request, a broker then
// waits until the cluster serves the new topics.
func (n *Node) CreateTopics(ctx context.Context, request *kmsg.CreateTopicsRequest) (*kmsg.CreateTopicsResponse, error) {
	if n.role != nil {
		n.topicCreator().AwaitBrokersFor(ctx, request.Topics)
	}
	response, err := request.RequestWith(ctx, n.channel)
	if err != nil || n.role == nil {
		return response, err
	}
	h := n.clients.handlers.Handlers
	creator := autocreate.Creator{Controller: h.Controller, Replicas: h.Replicas}
	creator.AwaitPropagation(ctx, n.nodeID(), h.TopicPeers, request, response)
	return response, nil
}
