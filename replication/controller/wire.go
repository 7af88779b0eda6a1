package controller

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/assert"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
)

const metadataTopic = metadata.ClusterMetadataTopic

func isMetadata(topic string) bool { return topic == metadataTopic }

func replicaKey(id int32, directory [16]byte) quorum.ReplicaKey {
	return quorum.ReplicaKey{ID: quorum.NodeID(id), DirectoryID: uuid.UUID(directory)}
}

// leaderEndpoint returns the leader's address for a response.
func leaderEndpoint(k quorum.Known, listener string) (quorum.Address, bool) {
	address, known := quorum.EndpointOf(k.Endpoints, listener)
	return address, known && k.LeaderID >= 0
}

// refusedKnown returns the header of a response with a top-level error.
func refusedKnown(e quorum.ErrorCode) quorum.Known {
	return quorum.Known{Epoch: -1, LeaderID: quorum.NoNode, Error: e}
}

// prevoteVersion is the first version of Vote with pre-votes.
const prevoteVersion = 2

// encodeRequest converts a core message to a Kafka request of the newest supported version.
func (c *Controller) encodeRequest(m quorum.Message) (req kmsg.Request, minVersion int16) {
	cluster := &c.options.Machine.ClusterID
	switch m := m.(type) {
	case quorum.VoteRequest:
		r := kmsg.NewPtrVoteRequest()
		r.ClusterID, r.VoterID = cluster, int32(m.Voter.ID)
		r.Topics = []kmsg.VoteRequestTopic{{Topic: metadataTopic, Partitions: []kmsg.VoteRequestTopicPartition{{
			CandidateEpoch: int32(m.Epoch), CandidateID: int32(m.Candidate.ID), CandidateDirectoryID: m.Candidate.DirectoryID, VoterDirectoryID: m.Voter.DirectoryID,
			LastOffsetEpoch: int32(m.LastEpoch), LastOffset: m.EndOffset, PreVote: m.PreVote,
		}}}}
		if m.PreVote {
			minVersion = prevoteVersion
		}
		req = r
	case quorum.BeginQuorumEpochRequest:
		r := kmsg.NewPtrBeginQuorumEpochRequest()
		r.ClusterID, r.VoterID = cluster, int32(m.Voter.ID)
		r.Topics = []kmsg.BeginQuorumEpochRequestTopic{{Topic: metadataTopic, Partitions: []kmsg.BeginQuorumEpochRequestTopicPartition{{
			VoterDirectoryID: m.Voter.DirectoryID, LeaderID: int32(m.LeaderID), LeaderEpoch: int32(m.Epoch),
		}}}}
		for _, e := range m.Endpoints {
			r.LeaderEndpoints = append(r.LeaderEndpoints, kmsg.BeginQuorumEpochRequestLeaderEndpoint{Name: e.Name, Host: e.Host, Port: e.Port})
		}
		req = r
	case quorum.EndQuorumEpochRequest:
		r := &kmsg.EndQuorumEpochRequest{ClusterID: cluster}
		p := kmsg.EndQuorumEpochRequestTopicPartition{LeaderID: int32(m.LeaderID), LeaderEpoch: int32(m.Epoch)}
		for _, s := range m.Successors {
			p.PreferredSuccessors = append(p.PreferredSuccessors, int32(s.ID))
			p.PreferredCandidates = append(p.PreferredCandidates, kmsg.EndQuorumEpochRequestTopicPartitionPreferredCandidate{CandidateID: int32(s.ID), CandidateDirectoryID: s.DirectoryID})
		}
		r.Topics = []kmsg.EndQuorumEpochRequestTopic{{Topic: metadataTopic, Partitions: []kmsg.EndQuorumEpochRequestTopicPartition{p}}}
		for _, e := range m.Endpoints {
			r.LeaderEndpoints = append(r.LeaderEndpoints, kmsg.EndQuorumEpochRequestLeaderEndpoint{Name: e.Name, Host: e.Host, Port: e.Port})
		}
		req = r
	case quorum.FetchRequest:
		req = encodeFetch(m, cluster)
	case quorum.FetchSnapshotRequest:
		r := kmsg.NewPtrFetchSnapshotRequest()
		r.ClusterID, r.ReplicaID, r.MaxBytes = cluster, int32(m.Replica.ID), m.MaxBytes
		r.Topics = []kmsg.FetchSnapshotRequestTopic{{Topic: metadataTopic, Partitions: []kmsg.FetchSnapshotRequestTopicPartition{{
			CurrentLeaderEpoch: int32(m.Epoch), Position: m.Position, ReplicaDirectoryID: m.Replica.DirectoryID,
			SnapshotID: kmsg.FetchSnapshotRequestTopicPartitionSnapshotID{EndOffset: m.Snapshot.EndOffset, Epoch: int32(m.Snapshot.Epoch)},
		}}}}
		req = r
	case quorum.UpdateVoterRequest:
		r := kmsg.NewPtrUpdateRaftVoterRequest()
		r.ClusterID, r.CurrentLeaderEpoch, r.VoterID, r.VoterDirectoryID = cluster, int32(m.Epoch), m.Voter.ID, m.Voter.DirectoryID
		r.KRaftVersionFeature.MinSupportedVersion, r.KRaftVersionFeature.MaxSupportedVersion = m.Voter.MinKRaftVersion, m.Voter.MaxKRaftVersion
		for _, e := range m.Voter.Endpoints {
			r.Listeners = append(r.Listeners, kmsg.UpdateRaftVoterRequestListener{Name: e.Name, Host: e.Host, Port: e.Port})
		}
		req = r
	case quorum.AddVoterRequest:
		r := kmsg.NewPtrAddRaftVoterRequest()
		r.ClusterID, r.TimeoutMillis, r.VoterID, r.VoterDirectoryID, r.AckWhenCommitted = cluster, m.TimeoutMs, m.Voter.ID, m.Voter.DirectoryID, m.AckWhenCommitted
		for _, e := range m.Voter.Endpoints {
			r.Listeners = append(r.Listeners, kmsg.AddRaftVoterRequestListener{Name: e.Name, Host: e.Host, Port: e.Port})
		}
		req = r
	case quorum.RemoveVoterRequest:
		r := &kmsg.RemoveRaftVoterRequest{ClusterID: cluster, VoterID: int32(m.Voter.ID), VoterDirectoryID: m.Voter.DirectoryID}
		req = r
	case quorum.SupportedVersionsRequest:
		r := kmsg.NewPtrApiVersionsRequest()
		r.ClientSoftwareName, r.ClientSoftwareVersion = "sluice", "1"
		req = r
	}
	assert.That(req != nil, "request %T", m)
	if req.Key() == int16(kmsg.ApiVersions) {
		req.SetVersion(4) // the first to list features with minimum level 0
	}
	return req, minVersion
}

func encodeFetch(m quorum.FetchRequest, cluster *string) *kmsg.FetchRequest {
	r := kmsg.NewPtrFetchRequest()
	r.ClusterID, r.ReplicaID, r.ReplicaState.ID, r.MaxWaitMillis, r.MaxBytes = cluster, int32(m.Replica.ID), int32(m.Replica.ID), m.MaxWaitMs, m.MaxBytes
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch, p.FetchOffset, p.LastFetchedEpoch = int32(m.Epoch), m.Offset, int32(m.LastFetchedEpoch)
	p.ReplicaDirectoryID, p.HighWatermark = m.Replica.DirectoryID, m.HighWatermark
	r.Topics = []kmsg.FetchRequestTopic{{Topic: metadataTopic, TopicID: topicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return r
}

// decodeResponse converts a Kafka response to a core message, or fails if it is malformed.
func (c *Controller) decodeResponse(resp kmsg.Response) (quorum.Message, error) {
	switch r := resp.(type) {
	case *kmsg.VoteResponse:
		topic, _ := only(r.Topics)
		p, one := only(topic.Partitions)
		known := c.known(p.ErrorCode, p.LeaderID, p.LeaderEpoch)
		for _, e := range r.NodeEndpoints {
			c.addEndpoint(&known, e.NodeID, e.Host, int32(e.Port))
		}
		known, err := answered(r.ErrorCode, one, known)
		return quorum.VoteResponse{Known: known, Granted: p.VoteGranted}, err
	case *kmsg.BeginQuorumEpochResponse:
		topic, _ := only(r.Topics)
		p, one := only(topic.Partitions)
		known := c.known(p.ErrorCode, p.LeaderID, p.LeaderEpoch)
		for _, e := range r.NodeEndpoints {
			c.addEndpoint(&known, e.NodeID, e.Host, int32(e.Port))
		}
		known, err := answered(r.ErrorCode, one, known)
		return quorum.BeginQuorumEpochResponse{Known: known}, err
	case *kmsg.EndQuorumEpochResponse:
		topic, _ := only(r.Topics)
		p, one := only(topic.Partitions)
		known := c.known(p.ErrorCode, p.LeaderID, p.LeaderEpoch)
		for _, e := range r.NodeEndpoints {
			c.addEndpoint(&known, e.NodeID, e.Host, int32(e.Port))
		}
		known, err := answered(r.ErrorCode, one, known)
		return quorum.EndQuorumEpochResponse{Known: known}, err
	case *kmsg.FetchResponse:
		return c.decodeFetch(r)
	case *kmsg.FetchSnapshotResponse:
		topic, _ := only(r.Topics)
		p, one := only(topic.Partitions)
		known := c.known(p.ErrorCode, p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch)
		for _, e := range r.NodeEndpoints {
			c.addEndpoint(&known, e.NodeID, e.Host, int32(e.Port))
		}
		known, err := answered(r.ErrorCode, one, known)
		return quorum.FetchSnapshotResponse{
			Known: known, Snapshot: quorum.SnapshotID{EndOffset: p.SnapshotID.EndOffset, Epoch: record.LeaderEpoch(p.SnapshotID.Epoch)},
			Size: p.Size, Position: p.Position, Bytes: p.Bytes,
		}, err
	case *kmsg.UpdateRaftVoterResponse:
		known := c.known(r.ErrorCode, r.CurrentLeader.LeaderID, r.CurrentLeader.LeaderEpoch)
		c.addEndpoint(&known, r.CurrentLeader.LeaderID, r.CurrentLeader.Host, r.CurrentLeader.Port)
		return quorum.UpdateVoterResponse{Known: known}, nil
	case *kmsg.AddRaftVoterResponse:
		return quorum.VoterChangeResponse{Error: quorum.ErrorCode(r.ErrorCode), Message: text(r.ErrorMessage)}, nil
	case *kmsg.RemoveRaftVoterResponse:
		return quorum.VoterChangeResponse{Error: quorum.ErrorCode(r.ErrorCode), Message: text(r.ErrorMessage)}, nil
	case *kmsg.ApiVersionsResponse:
		versions := quorum.SupportedVersionsResponse{Error: quorum.ErrorCode(r.ErrorCode), Max: -1}
		for _, f := range r.SupportedFeatures {
			if f.Name == metadata.FeatureKRaftVersion {
				versions.Min, versions.Max = f.MinVersion, f.MaxVersion
			}
		}
		return versions, nil
	}
	return nil, fmt.Errorf("response %T", resp)
}

// only returns a list's single element, or false if it does not have exactly one.
func only[T any](list []T) (one T, ok bool) {
	if len(list) != 1 {
		return one, false
	}
	return list[0], true
}

// answered returns known for a single-partition response, and only the error code for a top-level
// error.
func answered(refused int16, one bool, known quorum.Known) (quorum.Known, error) {
	switch {
	case refused != 0:
		return refusedKnown(quorum.ErrorCode(refused)), nil
	case !one:
		return known, errNotOnePartition
	}
	return known, nil
}

var errNotOnePartition = errors.New("the response does not have exactly one partition")

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func (c *Controller) known(code int16, leaderID, epoch int32) quorum.Known {
	return quorum.Known{Error: quorum.ErrorCode(code), LeaderID: max(quorum.NodeID(leaderID), quorum.NoNode), Epoch: record.LeaderEpoch(epoch)}
}

func (c *Controller) addEndpoint(k *quorum.Known, node int32, host string, port int32) {
	if quorum.NodeID(node) == k.LeaderID && k.LeaderID >= 0 && host != "" && port > 0 && port <= 1<<16-1 {
		k.Endpoints = []record.VoterEndpoint{{Name: c.options.Listener, Host: host, Port: uint16(port)}}
	}
}

func (c *Controller) decodeFetch(r *kmsg.FetchResponse) (quorum.Message, error) {
	topic, _ := only(r.Topics)
	p, one := only(topic.Partitions)
	known := c.known(p.ErrorCode, p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch)
	for _, b := range r.Brokers {
		c.addEndpoint(&known, b.NodeID, b.Host, b.Port)
	}
	known, err := answered(r.ErrorCode, one, known)
	if err != nil || r.ErrorCode != 0 {
		return quorum.FetchResponse{Known: known}, err
	}
	m := quorum.FetchResponse{Known: known, HighWatermark: p.HighWatermark, LogStartOffset: p.LogStartOffset, ReadFrom: -1}
	if d := p.DivergingEpoch; d.Epoch >= 0 {
		m.Diverging = &quorum.EpochEnd{Epoch: record.LeaderEpoch(d.Epoch), EndOffset: d.EndOffset}
	}
	if s := p.SnapshotID; s.Epoch >= 0 || s.EndOffset >= 0 {
		m.Snapshot = &quorum.SnapshotID{EndOffset: s.EndOffset, Epoch: record.LeaderEpoch(s.Epoch)}
	}
	m.Batches, err = parseBatches(p.RecordBatches)
	return m, err
}

// parseBatches splits fetched bytes into batches, dropping a trailing partial one.
func parseBatches(bytes []byte) (batches []quorum.Batch, err error) {
	for len(bytes) >= record.HeaderBytes && record.SizeOf(bytes) <= int64(len(bytes)) {
		b, rest, err := record.Split(bytes)
		if err != nil {
			return nil, err
		}
		if bytes = rest; !b.ValidCRC() {
			return nil, fmt.Errorf("the batch at offset %d has a wrong checksum", b.BaseOffset())
		}
		batch := quorum.Batch{BaseOffset: b.BaseOffset(), Count: b.NextOffset() - b.BaseOffset(), Epoch: b.LeaderEpoch(), Payload: b}
		if b.IsControl() {
			batch.Controls, err = controlsOf(b)
			if err != nil {
				return nil, err
			}
		}
		batches = append(batches, batch)
	}
	return batches, nil
}
