package controller

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
)

// This file converts each quorum API's request to a core message, and the reply to a response.

// requestError returns a request's top-level error code, or 0. Quorum requests must name only the
// metadata partition.
func (c *Controller) requestError(clusterID *string, aboutThePartition bool) int16 {
	switch {
	case !c.validCluster(clusterID):
		return kerr.InconsistentClusterID.Code
	case !aboutThePartition:
		return kerr.InvalidRequest.Code
	}
	return 0
}

// validCluster reports whether a request's cluster id is absent or matches.
func (c *Controller) validCluster(id *string) bool {
	return id == nil || *id == c.options.Machine.ClusterID
}

// vote handles Vote.
func (c *Controller) vote(req *kmsg.VoteRequest, listener string) rpc {
	resp := req.ResponseKind().(*kmsg.VoteResponse)
	about := len(req.Topics) == 1 && isMetadata(req.Topics[0].Topic) && len(req.Topics[0].Partitions) == 1 && req.Topics[0].Partitions[0].Partition == 0
	resp.ErrorCode = c.requestError(req.ClusterID, about)
	if resp.ErrorCode != 0 {
		return fixedResponse(resp)
	}
	p := req.Topics[0].Partitions[0]
	return rpc{quorum.VoteRequest{
		Epoch: record.LeaderEpoch(p.CandidateEpoch), Candidate: replicaKey(p.CandidateID, p.CandidateDirectoryID), Voter: replicaKey(req.VoterID, p.VoterDirectoryID),
		LastEpoch: record.LeaderEpoch(p.LastOffsetEpoch), EndOffset: p.LastOffset, PreVote: p.PreVote,
	}, func(m quorum.Message) kmsg.Response {
		r := m.(quorum.VoteResponse)
		partition := kmsg.VoteResponseTopicPartition{ErrorCode: int16(r.Error), LeaderID: int32(r.LeaderID), LeaderEpoch: int32(r.Epoch), VoteGranted: r.Granted}
		resp.Topics = []kmsg.VoteResponseTopic{{Topic: metadataTopic, Partitions: []kmsg.VoteResponseTopicPartition{partition}}}
		if e, known := leaderEndpoint(r.Known, listener); known && req.Version >= 1 {
			resp.NodeEndpoints = []kmsg.VoteResponseNodeEndpoint{{NodeID: int32(r.LeaderID), Host: e.Host, Port: e.Port}}
		}
		return resp
	}}
}

// beginQuorumEpoch handles a new leader's announcement.
func (c *Controller) beginQuorumEpoch(req *kmsg.BeginQuorumEpochRequest, listener string) rpc {
	resp := req.ResponseKind().(*kmsg.BeginQuorumEpochResponse)
	about := len(req.Topics) == 1 && isMetadata(req.Topics[0].Topic) && len(req.Topics[0].Partitions) == 1 && req.Topics[0].Partitions[0].Partition == 0
	resp.ErrorCode = c.requestError(req.ClusterID, about)
	if resp.ErrorCode != 0 {
		return fixedResponse(resp)
	}
	p := req.Topics[0].Partitions[0]
	begin := quorum.BeginQuorumEpochRequest{Epoch: record.LeaderEpoch(p.LeaderEpoch), LeaderID: quorum.NodeID(p.LeaderID), Voter: replicaKey(req.VoterID, p.VoterDirectoryID)}
	for _, e := range req.LeaderEndpoints {
		begin.Endpoints = append(begin.Endpoints, endpoint(e.Name, e.Host, e.Port))
	}
	return rpc{begin, func(m quorum.Message) kmsg.Response {
		r := m.(quorum.BeginQuorumEpochResponse)
		partition := kmsg.BeginQuorumEpochResponseTopicPartition{ErrorCode: int16(r.Error), LeaderID: int32(r.LeaderID), LeaderEpoch: int32(r.Epoch)}
		resp.Topics = []kmsg.BeginQuorumEpochResponseTopic{{Topic: metadataTopic, Partitions: []kmsg.BeginQuorumEpochResponseTopicPartition{partition}}}
		if e, known := leaderEndpoint(r.Known, listener); known && req.Version >= 1 {
			resp.NodeEndpoints = []kmsg.BeginQuorumEpochResponseNodeEndpoint{{NodeID: int32(r.LeaderID), Host: e.Host, Port: e.Port}}
		}
		return resp
	}}
}

// endQuorumEpoch handles a leader's resignation.
func (c *Controller) endQuorumEpoch(req *kmsg.EndQuorumEpochRequest, listener string) rpc {
	resp := req.ResponseKind().(*kmsg.EndQuorumEpochResponse)
	about := len(req.Topics) == 1 && isMetadata(req.Topics[0].Topic) && len(req.Topics[0].Partitions) == 1 && req.Topics[0].Partitions[0].Partition == 0
	resp.ErrorCode = c.requestError(req.ClusterID, about)
	if resp.ErrorCode != 0 {
		return fixedResponse(resp)
	}
	p := req.Topics[0].Partitions[0]
	end := quorum.EndQuorumEpochRequest{Epoch: record.LeaderEpoch(p.LeaderEpoch), LeaderID: quorum.NodeID(p.LeaderID)}
	for _, e := range req.LeaderEndpoints {
		end.Endpoints = append(end.Endpoints, endpoint(e.Name, e.Host, e.Port))
	}
	if req.Version >= 1 {
		for _, s := range p.PreferredCandidates {
			end.Successors = append(end.Successors, replicaKey(s.CandidateID, s.CandidateDirectoryID))
		}
	} else {
		for _, id := range p.PreferredSuccessors {
			end.Successors = append(end.Successors, quorum.ReplicaKey{ID: quorum.NodeID(id)})
		}
	}
	return rpc{end, func(m quorum.Message) kmsg.Response {
		r := m.(quorum.EndQuorumEpochResponse)
		partition := kmsg.EndQuorumEpochResponseTopicPartition{ErrorCode: int16(r.Error), LeaderID: int32(r.LeaderID), LeaderEpoch: int32(r.Epoch)}
		resp.Topics = []kmsg.EndQuorumEpochResponseTopic{{Topic: metadataTopic, Partitions: []kmsg.EndQuorumEpochResponseTopicPartition{partition}}}
		if e, known := leaderEndpoint(r.Known, listener); known && req.Version >= 1 {
			resp.NodeEndpoints = []kmsg.EndQuorumEpochResponseNodeEndpoint{{NodeID: int32(r.LeaderID), Host: e.Host, Port: e.Port}}
		}
		return resp
	}}
}

// fetch handles a follower's Fetch of the metadata log.
func (c *Controller) fetch(req *kmsg.FetchRequest, listener string) rpc {
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	about := len(req.Topics) == 1 && req.Topics[0].TopicID == topicID && len(req.Topics[0].Partitions) == 1 && req.Topics[0].Partitions[0].Partition == 0
	resp.ErrorCode = c.requestError(req.ClusterID, about)
	if resp.ErrorCode != 0 {
		return fixedResponse(resp)
	}
	p := req.Topics[0].Partitions[0]
	replicaID := req.ReplicaID
	if req.Version >= 15 {
		replicaID = req.ReplicaState.ID
	}
	return rpc{quorum.FetchRequest{
		Replica: replicaKey(replicaID, p.ReplicaDirectoryID), Epoch: record.LeaderEpoch(p.CurrentLeaderEpoch), Offset: p.FetchOffset,
		LastFetchedEpoch: record.LeaderEpoch(p.LastFetchedEpoch), HighWatermark: p.HighWatermark, MaxWaitMs: req.MaxWaitMillis, MaxBytes: min(req.MaxBytes, maxBatchBytes),
	}, func(m quorum.Message) kmsg.Response {
		r := m.(quorum.FetchResponse)
		partition := kmsg.NewFetchResponseTopicPartition()
		partition.ErrorCode, partition.HighWatermark, partition.LogStartOffset, partition.RecordBatches = int16(r.Error), r.HighWatermark, r.LogStartOffset, []byte{}
		partition.CurrentLeader.LeaderID, partition.CurrentLeader.LeaderEpoch = int32(r.LeaderID), int32(r.Epoch)
		if d := r.Diverging; d != nil {
			partition.DivergingEpoch.Epoch, partition.DivergingEpoch.EndOffset = int32(d.Epoch), d.EndOffset
		}
		if s := r.Snapshot; s != nil {
			partition.SnapshotID.Epoch, partition.SnapshotID.EndOffset = int32(s.Epoch), s.EndOffset
		}
		for _, b := range r.Batches {
			partition.RecordBatches = b.Payload.(record.Batch)
		}
		resp.Topics = []kmsg.FetchResponseTopic{{Topic: metadataTopic, TopicID: topicID, Partitions: []kmsg.FetchResponseTopicPartition{partition}}}
		if e, known := leaderEndpoint(r.Known, listener); known && req.Version >= 17 {
			resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: int32(r.LeaderID), Host: e.Host, Port: int32(e.Port)}}
		}
		return resp
	}}
}

// fetchSnapshot handles a follower's request for a chunk of a snapshot.
func (c *Controller) fetchSnapshot(req *kmsg.FetchSnapshotRequest, listener string) rpc {
	resp := req.ResponseKind().(*kmsg.FetchSnapshotResponse)
	resp.ErrorCode = c.requestError(req.ClusterID, len(req.Topics) == 1 && len(req.Topics[0].Partitions) == 1)
	if resp.ErrorCode != 0 {
		return fixedResponse(resp)
	}
	topic, p := req.Topics[0].Topic, req.Topics[0].Partitions[0]
	partition := kmsg.NewFetchSnapshotResponseTopicPartition()
	partition.Partition = p.Partition
	if !isMetadata(topic) || p.Partition != 0 {
		partition.ErrorCode = kerr.UnknownTopicOrPartition.Code
		resp.Topics = []kmsg.FetchSnapshotResponseTopic{{Topic: topic, Partitions: []kmsg.FetchSnapshotResponseTopicPartition{partition}}}
		return fixedResponse(resp)
	}
	return rpc{quorum.FetchSnapshotRequest{
		Replica: replicaKey(req.ReplicaID, p.ReplicaDirectoryID), Epoch: record.LeaderEpoch(p.CurrentLeaderEpoch),
		Snapshot: quorum.SnapshotID{EndOffset: p.SnapshotID.EndOffset, Epoch: record.LeaderEpoch(p.SnapshotID.Epoch)}, Position: p.Position, MaxBytes: req.MaxBytes,
	}, func(m quorum.Message) kmsg.Response {
		r := m.(quorum.FetchSnapshotResponse)
		partition.ErrorCode, partition.Bytes = int16(r.Error), []byte{}
		partition.CurrentLeader.LeaderID, partition.CurrentLeader.LeaderEpoch = int32(r.LeaderID), int32(r.Epoch)
		if r.Error == quorum.NoError {
			partition.SnapshotID.EndOffset, partition.SnapshotID.Epoch = r.Snapshot.EndOffset, int32(r.Snapshot.Epoch)
			partition.Size, partition.Position, partition.Bytes = r.Size, r.Position, r.Bytes
		}
		resp.Topics = []kmsg.FetchSnapshotResponseTopic{{Topic: metadataTopic, Partitions: []kmsg.FetchSnapshotResponseTopicPartition{partition}}}
		if e, known := leaderEndpoint(r.Known, listener); known && req.Version >= 1 {
			resp.NodeEndpoints = []kmsg.FetchSnapshotResponseNodeEndpoint{{NodeID: int32(r.LeaderID), Host: e.Host, Port: e.Port}}
		}
		return resp
	}}
}

// updateRaftVoter handles an update of a voter's endpoints and supported versions.
func (c *Controller) updateRaftVoter(req *kmsg.UpdateRaftVoterRequest, listener string) rpc {
	voter := record.Voter{
		ID: req.VoterID, DirectoryID: req.VoterDirectoryID,
		MinKRaftVersion: req.KRaftVersionFeature.MinSupportedVersion, MaxKRaftVersion: req.KRaftVersionFeature.MaxSupportedVersion,
	}
	for _, l := range req.Listeners {
		voter.Endpoints = append(voter.Endpoints, endpoint(l.Name, l.Host, l.Port))
	}
	foreign := !c.validCluster(req.ClusterID)
	return rpc{quorum.UpdateVoterRequest{Foreign: foreign, Epoch: record.LeaderEpoch(req.CurrentLeaderEpoch), Voter: voter}, func(m quorum.Message) kmsg.Response {
		resp, r := req.ResponseKind().(*kmsg.UpdateRaftVoterResponse), m.(quorum.UpdateVoterResponse)
		resp.ErrorCode = int16(r.Error)
		resp.CurrentLeader.LeaderID, resp.CurrentLeader.LeaderEpoch = int32(r.LeaderID), int32(r.Epoch)
		if e, known := quorum.EndpointOf(r.Endpoints, listener); known {
			resp.CurrentLeader.Host, resp.CurrentLeader.Port = e.Host, int32(e.Port)
		}
		return resp
	}}
}

// addRaftVoter handles AddRaftVoter (KIP-853).
func (c *Controller) addRaftVoter(req *kmsg.AddRaftVoterRequest) rpc {
	resp := req.ResponseKind().(*kmsg.AddRaftVoterResponse)
	if !c.validCluster(req.ClusterID) {
		resp.ErrorCode, resp.ErrorMessage = c.inconsistentCluster(*req.ClusterID)
		return fixedResponse(resp)
	}
	voter := record.Voter{ID: req.VoterID, DirectoryID: req.VoterDirectoryID}
	for _, l := range req.Listeners {
		voter.Endpoints = append(voter.Endpoints, endpoint(l.Name, l.Host, l.Port))
	}
	add := quorum.AddVoterRequest{Voter: voter, TimeoutMs: req.TimeoutMillis, AckWhenCommitted: req.Version < 1 || req.AckWhenCommitted}
	return rpc{add, func(m quorum.Message) kmsg.Response {
		resp.ErrorCode, resp.ErrorMessage = voterChange(m.(quorum.VoterChangeResponse))
		return resp
	}}
}

// removeRaftVoter handles RemoveRaftVoter (KIP-853).
func (c *Controller) removeRaftVoter(req *kmsg.RemoveRaftVoterRequest) rpc {
	resp := req.ResponseKind().(*kmsg.RemoveRaftVoterResponse)
	if !c.validCluster(req.ClusterID) {
		resp.ErrorCode, resp.ErrorMessage = c.inconsistentCluster(*req.ClusterID)
		return fixedResponse(resp)
	}
	return rpc{quorum.RemoveVoterRequest{Voter: replicaKey(req.VoterID, req.VoterDirectoryID)}, func(m quorum.Message) kmsg.Response {
		resp.ErrorCode, resp.ErrorMessage = voterChange(m.(quorum.VoterChangeResponse))
		return resp
	}}
}

func (c *Controller) inconsistentCluster(id string) (int16, *string) {
	message := fmt.Sprintf("The given id \"%s\" doesn't match the cluster id \"%s\"", id, c.options.Machine.ClusterID)
	return kerr.InconsistentClusterID.Code, &message
}

// voterChange returns the code and message, with a default message for errors other than
// NOT_LEADER_OR_FOLLOWER.
func voterChange(r quorum.VoterChangeResponse) (code int16, message *string) {
	switch {
	case r.Message != "":
		message = &r.Message
	case r.Error != quorum.NoError && r.Error != quorum.NotLeaderOrFollower:
		message = description(int16(r.Error))
	}
	return int16(r.Error), message
}

// endpoint builds a voter endpoint. Listener names are case-insensitive and stored in upper case.
func endpoint(name, host string, port uint16) record.VoterEndpoint {
	return record.VoterEndpoint{Name: strings.ToUpper(name), Host: host, Port: port}
}

func description(code int16) *string {
	text := "The server experienced an unexpected error when processing the request."
	if known, ok := errors.AsType[*kerr.Error](kerr.ErrorForCode(code)); ok {
		text = metadata.ErrorText(known)
	}
	return &text
}

// describeQuorum handles DescribeQuorum.
func (c *Controller) describeQuorum(req *kmsg.DescribeQuorumRequest) rpc {
	resp := req.ResponseKind().(*kmsg.DescribeQuorumResponse)
	resp.ErrorMessage = new(string) // Kafka sends "", not null, here and for the partition
	if len(req.Topics) != 1 || !isMetadata(req.Topics[0].Topic) || len(req.Topics[0].Partitions) != 1 || req.Topics[0].Partitions[0].Partition != 0 {
		code := kerr.UnknownTopicOrPartition.Code
		for _, t := range req.Topics {
			topic := kmsg.DescribeQuorumResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.DescribeQuorumResponseTopicPartition{Partition: p.Partition, ErrorCode: code, ErrorMessage: description(code)})
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return fixedResponse(resp)
	}
	return rpc{answer: func(quorum.Message) kmsg.Response {
		var partition kmsg.DescribeQuorumResponseTopicPartition
		if d, leads := c.core.Describe(); leads {
			partition = c.describe(resp, d)
		} else {
			partition.ErrorCode, partition.ErrorMessage = kerr.NotLeaderForPartition.Code, description(kerr.NotLeaderForPartition.Code)
		}
		resp.Topics = []kmsg.DescribeQuorumResponseTopic{{Topic: metadataTopic, Partitions: []kmsg.DescribeQuorumResponseTopicPartition{partition}}}
		return resp
	}}
}

func (c *Controller) describe(resp *kmsg.DescribeQuorumResponse, d quorum.Description) (p kmsg.DescribeQuorumResponseTopicPartition) {
	p.ErrorMessage = new(string)
	p.LeaderID, p.LeaderEpoch, p.HighWatermark = int32(d.LeaderID), int32(d.Epoch), d.HighWatermark
	since1970 := c.options.NowMs() - c.options.MonotonicMs()
	timestamp := func(ms int64) int64 {
		if ms < 0 {
			return ms // not known
		}
		return ms + since1970
	}
	states := func(views []quorum.ReplicaView) (to []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) {
		for _, v := range views {
			to = append(to, kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
				ReplicaID: int32(v.Key.ID), ReplicaDirectoryID: v.Key.DirectoryID, LogEndOffset: v.LogEndOffset,
				LastFetchTimestamp: timestamp(v.LastFetchMs), LastCaughtUpTimestamp: timestamp(v.LastCaughtUpMs),
			})
		}
		return to
	}
	p.CurrentVoters, p.Observers = states(d.Voters), states(d.Observers)
	for _, voter := range d.VoterSet {
		node := kmsg.DescribeQuorumResponseNode{NodeID: voter.ID}
		for _, e := range voter.Endpoints {
			if e.Name != "" { // a quorum of one may have no controller listener
				node.Listeners = append(node.Listeners, kmsg.DescribeQuorumResponseNodeListener{Name: e.Name, Host: e.Host, Port: e.Port})
			}
		}
		resp.Nodes = append(resp.Nodes, node)
	}
	return p
}
