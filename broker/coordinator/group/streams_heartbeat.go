package group

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/internal/streams"
	"sluice/broker/coordinator/machine"
)

// The first StreamsGroupHeartbeat versions with the status MISSING_CLIENT_TAGS and with KIP-1331.
const (
	firstMissingClientTags   = 1
	firstTopologyDescription = 1
)

// StreamsHeartbeatResult is the outcome of a heartbeat.
type StreamsHeartbeatResult struct {
	Response *kmsg.StreamsGroupHeartbeatResponse
	// MissingTopics are internal topics that the caller should create. It must not modify them.
	MissingTopics []kmsg.TopicInfo
}

// ReportCreationFailure tells the member why the missing topics could not be created.
func (r StreamsHeartbeatResult) ReportCreationFailure(reason string) {
	r.explainMissingTopics("Creation failed: " + reason)
}

// ReportCreationDenied tells the member which missing topics it may not create.
func (r StreamsHeartbeatResult) ReportCreationDenied(topics []string) {
	r.explainMissingTopics("Unauthorized to CREATE on topics " + strings.Join(topics, ", "))
}

func (r StreamsHeartbeatResult) explainMissingTopics(reason string) {
	for i, s := range r.Response.Status {
		if s.StatusCode == streams.MissingInternalTopics {
			r.Response.Status[i] = *streams.Statusf(s.StatusCode, "%s; %s.", s.StatusDetail, reason)
		}
	}
}

// StreamsHeartbeat joins, leaves or stays in a streams group. The request must have no Refusal.
func (m *Machine) StreamsHeartbeat(nowMs int64, req *StreamsHeartbeatRequest) (StreamsHeartbeatResult, machine.Effects) {
	o := m.begin(nowMs)
	var result StreamsHeartbeatResult
	g, err := o.streamsGroupFor(req)
	switch {
	case err != nil:
	case req.MemberEpoch < joinEpoch:
		result.Response, err = g.leave(o, req)
	default:
		result.Response, err = g.heartbeat(o, req)
		result.MissingTopics = g.topology.layout.Missing
	}
	if err != nil {
		o.rollback()
		result = StreamsHeartbeatResult{Response: streamsRefusal(m.rejoinIfLost(req.MemberEpoch, err))}
	}
	return result, o.effects
}

// streamsGroupFor returns the request's group. A join creates it or replaces an empty classic group.
func (o *op) streamsGroupFor(req *StreamsHeartbeatRequest) (*streamsGroup, error) {
	if req.MemberEpoch == joinEpoch {
		if err := o.admitMember(req.Group, req.MemberID, req.InstanceID, topologyBytes(req.topologyRecord())); err != nil {
			return nil, err
		}
	}
	absent, classic := o.groups[req.Group] == nil, o.classic(req.Group)
	switch {
	case req.MemberEpoch == joinEpoch && (absent || classic != nil && isEmpty(classic)):
		o.replaceGroup(req.Group, newStreamsGroup(req.Group))
	case req.MemberEpoch > joinEpoch && absent:
		return nil, errorf(kerr.GroupIDNotFound, "Streams group %s not found.", req.Group)
	}
	return o.findStreamsGroup(req.Group)
}

func (g *streamsGroup) heartbeat(o *op, req *StreamsHeartbeatRequest) (*kmsg.StreamsGroupHeartbeatResponse, error) {
	cfg := new(o.env.Streams(g.id))
	owned := streams.SetOf(req.ActiveTasks, req.StandbyTasks, req.WarmupTasks)
	isNewGroup := g.topology.record == nil
	if err := g.admit(o, cfg, req, owned); err != nil {
		return nil, err
	}
	if err := g.acceptTopology(o, req.topologyRecord()); err != nil {
		return nil, err
	}
	before, why := g.putMember(o, req)
	m := g.members[req.MemberID]
	if req.MemberEpoch == joinEpoch && m.ProcessID != before.ProcessID {
		g.dropConflicts(o, m)
	}
	offsets, offsetsErr := taskOffsets(req.TaskOffsets, m.offsets)
	endOffsets, endOffsetsErr := taskOffsets(req.TaskEndOffsets, m.endOffsets)
	if err := cmp.Or(g.topology.checkTasks(req), offsetsErr, endOffsetsErr); err != nil {
		return nil, err
	}
	m.offsets, m.endOffsets = offsets, endOffsets
	g.noteShutdown(req)
	g.advanceEpoch(o, cfg, why)
	delay := g.updateTarget(o, cfg)
	reassigned := g.reconcile(o, m, owned)
	o.renewSession(g, m.id, cfg.SessionTimeoutMs)

	resp := &kmsg.StreamsGroupHeartbeatResponse{
		MemberID: m.id, MemberEpoch: m.Epoch, HeartbeatIntervalMillis: cfg.HeartbeatIntervalMs,
		TaskOffsetIntervalMillis: cfg.TaskOffsetIntervalMs, AcceptableRecoveryLag: cfg.AcceptableRecoveryLag,
		Status: g.statuses(cfg, m, req.Version, delay),
	}
	// A report that differs from the assignment may mean that the last response was lost. The
	// assignment is sent again, but not while a delayed target is about to replace it.
	if owned != nil {
		m.outdated = len(owned) != len(m.Assigned) || owned.Shared(m.Assigned) != len(owned)
	}
	if reassigned || m.outdated && delay == nil || req.MemberEpoch == joinEpoch {
		m.outdated = false
		tasks := describeTasks(m.Assigned)
		resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks = tasks.ActiveTasks, tasks.StandbyTasks, tasks.WarmupTasks
	}
	moved := !reflect.DeepEqual(before.Endpoint, m.Endpoint) || reassigned && m.Endpoint != nil
	if moved && !isNewGroup {
		g.endpointEpoch++
	}
	resp.EndpointInformationEpoch = g.endpointEpoch
	if moved || req.EndpointInformationEpoch != g.endpointEpoch {
		resp.PartitionsByUserEndpoint = g.endpoints(o.topics)
	}
	if cfg.KeepDescriptions && req.Version >= firstTopologyDescription && m.TopologyEpoch == g.topology.epoch {
		resp.TopologyDescriptionRequired = g.description.request(o.nowMs)
	}
	return resp, nil
}

func (g *streamsGroup) noteShutdown(req *StreamsHeartbeatRequest) {
	if req.ShutdownApplication {
		g.shutdownBy = cmp.Or(g.shutdownBy, req.MemberID)
	}
}

// statuses never returns nil, which a client would read as "unchanged".
func (g *streamsGroup) statuses(cfg *StreamsConfig, m *streamsMember, version int16, delay *streams.Status) []streams.Status {
	list := []streams.Status{}
	add := func(s *streams.Status) {
		if s != nil {
			list = append(list, *s)
		}
	}
	if m.TopologyEpoch < g.topology.epoch {
		add(streams.Statusf(streams.StaleTopology,
			"The member's topology epoch %d is behind the group's topology epoch %d.", m.TopologyEpoch, g.topology.epoch))
	}
	if len(m.Assigned) == 0 { // with this status, Kafka Streams would stop processing its tasks
		add(delay)
	}
	add(g.topology.layout.Problem)
	if g.shutdownBy != "" {
		add(streams.Statusf(streams.ShutdownApplication,
			"Streams group member %s encountered a fatal error and requested a shutdown for the entire application.", g.shutdownBy))
	}
	missing := slices.DeleteFunc(slices.Clone(cfg.RackAwareTags), func(key string) bool { _, ok := m.tag(key); return ok })
	if len(missing) > 0 && version >= firstMissingClientTags {
		add(streams.Statusf(streams.MissingClientTags, "Missing required client tags for rack-aware standby assignment: [%s]. "+
			"Configure them via 'client.tag.<tagKey>' in your Streams config.", strings.Join(missing, ", ")))
	}
	return list
}

func (g *streamsGroup) leave(o *op, req *StreamsHeartbeatRequest) (*kmsg.StreamsGroupHeartbeatResponse, error) {
	g.noteShutdown(req) // even if the failing member has already been fenced
	m, err := g.findMember(req.MemberID, req.InstanceID)
	if err != nil {
		return nil, err
	}
	if req.MemberEpoch == staticLeaveEpoch {
		g.suspendStatic(o, m)
	} else {
		g.fence(o, cause{event: memberLeft, memberID: m.id})
	}
	return &kmsg.StreamsGroupHeartbeatResponse{MemberID: m.id, MemberEpoch: req.MemberEpoch, AcceptableRecoveryLag: -1, Status: []streams.Status{}}, nil
}
