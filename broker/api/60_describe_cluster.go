package api

// DescribeCluster (key 60): the brokers and the cluster id.
//
// Versions 0–2: 1 selects brokers or controllers (KIP-919), and each listener describes only its
// own kind; 2 can include fenced brokers (KIP-1073).
//
// As in Kafka, to clients the controller is some live broker, as any of them forwards; a
// controller listener names the active controller.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
)

// Kinds of endpoints that DescribeCluster can ask for.
const (
	brokerEndpoints     int8 = 1
	controllerEndpoints int8 = 2
)

func (h *Handlers) describeCluster(c *pipeline.Context, request *kmsg.DescribeClusterRequest) pipeline.Reply {
	response := kmsg.NewPtrDescribeClusterResponse()
	refuse := func(code *kerr.Error, format string, args ...any) pipeline.Reply {
		if request.Version == 0 {
			code = kerr.InvalidRequest
		}
		message := fmt.Sprintf(format, args...)
		response.ErrorCode, response.ErrorMessage = code.Code, &message
		return pipeline.Respond(response)
	}
	own, ownName, otherName := brokerEndpoints, "BROKER", "CONTROLLER"
	if h.Kind == pipeline.ControllerListener {
		own, ownName, otherName = controllerEndpoints, otherName, ownName
	}
	switch {
	case request.Version == 0 && own == brokerEndpoints, request.Version > 0 && request.EndpointType == own:
	case request.Version == 0, request.EndpointType == brokerEndpoints, request.EndpointType == controllerEndpoints:
		return refuse(kerr.MismatchedEndpointType, "The request was sent to an endpoint of type %s, but we wanted an endpoint of type %s", ownName, otherName)
	default:
		return refuse(kerr.UnsupportedEndpointType, "Unsupported endpoint type %d", request.EndpointType)
	}
	if h.Kind == pipeline.ControllerListener {
		return h.describeControllers(c, request, response)
	}
	v := h.clusterView(c)
	response.EndpointType = brokerEndpoints
	response.ClusterID = v.image.ClusterID()
	response.ControllerID = v.controller()
	response.ClusterAuthorizedOperations = c.Operations(request.IncludeClusterAuthorizedOperations, acl.Cluster, acl.ClusterName)
	for b := range v.image.Brokers() {
		host, port, ok := v.endpoint(b)
		if !ok || b.Fenced && !request.IncludeFencedBrokers {
			continue
		}
		out := kmsg.DescribeClusterResponseBroker{NodeID: int32(b.ID), Host: host, Port: port, IsFenced: b.Fenced}
		if b.Rack != "" {
			out.Rack = &b.Rack
		}
		response.Brokers = append(response.Brokers, out)
	}
	return pipeline.Respond(response)
}

// describeControllers lists the registered controllers with their endpoints on the request's
// listener.
func (h *Handlers) describeControllers(c *pipeline.Context, request *kmsg.DescribeClusterRequest, response *kmsg.DescribeClusterResponse) pipeline.Reply {
	image := h.Controller.Image()
	response.EndpointType, response.ClusterID = controllerEndpoints, image.ClusterID()
	response.ControllerID = int32(image.ControllerID())
	response.ClusterAuthorizedOperations = c.Operations(request.IncludeClusterAuthorizedOperations, acl.Cluster, acl.ClusterName)
	for controller := range image.Controllers() {
		if at, ok := controller.Endpoints[c.Listener]; ok {
			response.Brokers = append(response.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: int32(controller.ID), Host: at.Host, Port: int32(at.Port)})
		}
	}
	return pipeline.Respond(response)
}
