package group

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/internal/streams"
	"sluice/protocol/logrecord"
)

// The limits of a heartbeat, besides those of its topology.
const (
	maxClientTags      = 100
	maxTaskOffsetBytes = 2 << 20 // of one list, which is kept in memory but not in the log
	taskOffsetBytes    = 16      // without the subtopology ID
)

// StreamsHeartbeatRequest is a StreamsGroupHeartbeat request and its sender.
type StreamsHeartbeatRequest struct {
	*kmsg.StreamsGroupHeartbeatRequest
	ClientID   string
	ClientHost string
}

// Topics yields the topic names in the request's topology, with repetitions.
func (r *StreamsHeartbeatRequest) Topics() iter.Seq[string] { return streams.Topics(r.subtopologies()) }

func (r *StreamsHeartbeatRequest) subtopologies() []logrecord.Subtopology {
	if r.Topology == nil {
		return nil
	}
	return r.Topology.Subtopologies
}

func (r *StreamsHeartbeatRequest) topologyRecord() *logrecord.StreamsTopology {
	if r.Topology == nil {
		return nil
	}
	return &logrecord.StreamsTopology{Epoch: r.Topology.Epoch, Subtopologies: r.Topology.Subtopologies}
}

// Refusal returns the error response to an invalid request, or nil. It needs no group state, so
// the caller runs it before it queues the request for the machine.
func (r *StreamsHeartbeatRequest) Refusal() *kmsg.StreamsGroupHeartbeatResponse {
	if problem := cmp.Or(r.identityProblem(), r.joinProblem(), r.reportProblem()); problem != "" {
		return StreamsHeartbeatError(kerr.InvalidRequest.Code, &problem)
	}
	if r.Topology != nil && r.Topology.Epoch < 0 { // Kafka could not load the record
		return StreamsHeartbeatError(kerr.StreamsInvalidTopologyEpoch.Code, new("The topology epoch must not be negative."))
	}
	if err := streams.Validate(r.subtopologies()); err != nil {
		return streamsRefusal(errorf(kerr.StreamsInvalidTopology, "%v", err))
	}
	return nil
}

func (r *StreamsHeartbeatRequest) identityProblem() string {
	switch {
	case isBlank(&r.MemberID):
		return "MemberId can't be empty."
	case isBlank(&r.Group):
		return "GroupId can't be empty."
	case isBlank(r.InstanceID):
		return "InstanceId can't be empty."
	case isBlank(r.RackID):
		return "RackId can't be empty."
	case r.MemberEpoch == staticLeaveEpoch && r.InstanceID == nil:
		return "InstanceId can't be null."
	case r.MemberEpoch < staticLeaveEpoch:
		return fmt.Sprintf("MemberEpoch is %d, but must be greater than or equal to -2.", r.MemberEpoch)
	case len(r.ClientTags) > maxClientTags:
		return fmt.Sprintf("ClientTags has more than %d entries.", maxClientTags)
	case len(r.tags()) < len(r.ClientTags):
		return "ClientTags has a key twice."
	}
	return ""
}

func (r *StreamsHeartbeatRequest) joinProblem() string {
	empty := func(tasks []kmsg.TaskIDs) bool { return tasks != nil && len(tasks) == 0 }
	switch {
	case slices.ContainsFunc(r.subtopologies(), func(s logrecord.Subtopology) bool { return len(s.SourceTopicRegex) > 0 }):
		return "Regular expressions for source topics are not supported yet."
	case r.MemberEpoch != joinEpoch && r.Topology != nil:
		return "Topology can only be provided when (re-)joining."
	case r.MemberEpoch != joinEpoch:
	case r.RebalanceTimeoutMillis == unchangedTimeout:
		return "RebalanceTimeoutMs must be provided in first request."
	case !empty(r.ActiveTasks):
		return "ActiveTasks must be empty when (re-)joining."
	case !empty(r.StandbyTasks):
		return "StandbyTasks must be empty when (re-)joining."
	case !empty(r.WarmupTasks):
		return "WarmupTasks must be empty when (re-)joining."
	case r.Topology == nil:
		return "Topology must be non-null when (re-)joining."
	}
	return ""
}

func (r *StreamsHeartbeatRequest) reportProblem() string {
	if absent := r.ActiveTasks == nil; absent != (r.StandbyTasks == nil) || absent != (r.WarmupTasks == nil) {
		return "If one task-type is non-null, all must be non-null."
	}
	tasks := 0
	for _, ids := range slices.Concat(r.ActiveTasks, r.StandbyTasks, r.WarmupTasks) {
		if tasks += max(len(ids.Partitions), 1); tasks > streams.MaxTasks {
			return fmt.Sprintf("The member reports more than %d tasks.", streams.MaxTasks)
		}
	}
	return ""
}

// taskOffsets converts a reported list. A nil list leaves the previous offsets in place.
func taskOffsets(list []kmsg.TaskOffset, previous map[streams.Task]int64) (map[streams.Task]int64, error) {
	if list == nil {
		return previous, nil
	}
	offsets, size := map[streams.Task]int64{}, 0
	for _, entry := range list {
		task := streams.Task{Subtopology: entry.SubtopologyID, Partition: entry.Partition}
		if _, seen := offsets[task]; seen {
			return previous, errorf(kerr.InvalidRequest, "Task offsets contain a duplicate entry for subtopology %s and partition %d.",
				task.Subtopology, task.Partition)
		}
		if size += taskOffsetBytes + len(task.Subtopology); size > maxTaskOffsetBytes {
			return previous, errorf(kerr.InvalidRequest, "Task offsets exceed %d bytes.", maxTaskOffsetBytes)
		}
		offsets[task] = entry.Offset
	}
	return offsets, nil
}

// applyTo overwrites the fields that the request sets.
func (r *StreamsHeartbeatRequest) applyTo(m logrecord.StreamsMember) logrecord.StreamsMember {
	m.ClientID, m.ClientHost = r.ClientID, r.ClientHost
	m.InstanceID = cmp.Or(r.InstanceID, m.InstanceID)
	m.RackID = cmp.Or(r.RackID, m.RackID)
	if r.ProcessID != nil {
		m.ProcessID = *r.ProcessID
	}
	if r.RebalanceTimeoutMillis != unchangedTimeout {
		m.RebalanceTimeoutMs = r.RebalanceTimeoutMillis
	}
	if r.MemberEpoch == joinEpoch {
		m.TopologyEpoch, m.Endpoint = r.Topology.Epoch, nil
	}
	if r.UserEndpoint != nil {
		m.Endpoint = &logrecord.StreamsEndpoint{Host: r.UserEndpoint.Host, Port: r.UserEndpoint.Port}
	}
	if r.ClientTags != nil {
		m.ClientTags = r.tags()
	}
	return m
}

func (r *StreamsHeartbeatRequest) tags() (tags []logrecord.KeyValue) {
	for _, tag := range r.ClientTags {
		tags = append(tags, logrecord.KeyValue{Key: tag.Key, Value: tag.Value})
	}
	return sortedByKey(tags)
}

// sortedByKey returns a sorted copy with the first value of each key.
func sortedByKey(pairs []logrecord.KeyValue) []logrecord.KeyValue {
	sorted := slices.SortedStableFunc(slices.Values(pairs), func(a, b logrecord.KeyValue) int { return cmp.Compare(a.Key, b.Key) })
	return slices.CompactFunc(sorted, func(a, b logrecord.KeyValue) bool { return a.Key == b.Key })
}

// StreamsHeartbeatError returns a response with only an error code and an optional message.
func StreamsHeartbeatError(code int16, message *string) *kmsg.StreamsGroupHeartbeatResponse {
	return &kmsg.StreamsGroupHeartbeatResponse{ErrorCode: code, ErrorMessage: message, AcceptableRecoveryLag: -1, Status: []streams.Status{}}
}

func streamsRefusal(err error) *kmsg.StreamsGroupHeartbeatResponse {
	return StreamsHeartbeatError(codeOf(err), new(err.Error()))
}
