package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	maxDescriptionBytes = 1 << 20
	descriptionRetryMs  = 30_000 // before the coordinator asks for a description again
)

// The values of TopologyDescriptionStatus that the coordinator uses.
const (
	descriptionNotStored = 1
	descriptionAvailable = 3
)

// The node types.
const (
	sourceNode    = 1
	processorNode = 2
	sinkNode      = 3
)

// topologyDescription is the processor graph of a streams group (KIP-1331). It is kept in memory,
// and a new coordinator requests it again.
type topologyDescription struct {
	graph       *kmsg.StreamsGroupDescribeResponseGroupTopologyDescription
	bytes       int64 // an estimate of graph's memory
	tooLarge    bool
	requestedMs int64
}

// request reports whether a heartbeat response should ask for the description.
func (d *topologyDescription) request(nowMs int64) bool {
	ageMs := nowMs - d.requestedMs
	if d.graph != nil || d.tooLarge || d.requestedMs != 0 && ageMs >= 0 && ageMs < descriptionRetryMs {
		return false
	}
	d.requestedMs = nowMs
	return true
}

func (d *topologyDescription) describe() (*kmsg.StreamsGroupDescribeResponseGroupTopologyDescription, int8) {
	if d.graph == nil {
		return nil, descriptionNotStored
	}
	return d.graph, descriptionAvailable
}

// UpdateTopologyDescription keeps the request's description, which the caller must not modify.
func (m *Machine) UpdateTopologyDescription(req *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) *kmsg.StreamsGroupTopologyDescriptionUpdateResponse {
	resp := kmsg.NewPtrStreamsGroupTopologyDescriptionUpdateResponse()
	if err := m.updateTopologyDescription(req); err != nil {
		resp.ErrorCode, resp.ErrorMessage = codeOf(err), new(err.Error())
	}
	return resp
}

func (m *Machine) updateTopologyDescription(req *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) error {
	g, err := m.findStreamsGroup(req.Group)
	if err == nil {
		_, err = g.findMember(req.MemberID, nil)
	}
	switch {
	case isBlank(&req.MemberID):
		return errorf(kerr.InvalidRequest, "MemberId can't be empty.")
	case isBlank(&req.Group):
		return errorf(kerr.InvalidRequest, "GroupId can't be empty.")
	case err != nil:
		return err
	case req.TopologyEpoch != g.topology.epoch:
		return errorf(kerr.InvalidRequest, "Topology epoch %d does not match the group's current topology epoch %d.",
			req.TopologyEpoch, g.topology.epoch)
	case isDescriptionTooLarge(req):
		g.description.tooLarge = true
		return errorf(kerr.StreamsTopologyDescriptionUpdateFailed, "The topology description exceeds %d bytes.", maxDescriptionBytes)
	case !hasValidNodeTypes(&req.TopologyDescription):
		return errorf(kerr.InvalidRequest, "The topology description has a node of an invalid type.")
	}
	bytes := int64(decodedPerByte * len(req.AppendTo(nil)))
	g.addBytes(bytes - g.description.bytes) // It counts, because the group has a member.
	g.description.bytes = bytes
	g.description.graph = new(kmsg.StreamsGroupDescribeResponseGroupTopologyDescription(req.TopologyDescription))
	return nil
}

func isDescriptionTooLarge(req *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) bool {
	encoded := req.AppendTo(nil) // nil if a string exceeds the protocol's limit
	return encoded == nil || len(encoded) > maxDescriptionBytes
}

func hasValidNodeTypes(d *kmsg.TopologyDescription) bool {
	for _, s := range d.Subtopologies {
		if slices.ContainsFunc(s.Nodes, func(n kmsg.TopologyDescriptionNode) bool { return n.NodeType < sourceNode || n.NodeType > sinkNode }) {
			return false
		}
	}
	return !slices.ContainsFunc(d.GlobalStores, func(s kmsg.TopologyDescriptionGlobalStore) bool {
		return s.Source.NodeType != sourceNode || s.Processor.NodeType != processorNode
	})
}
