package quorum

import "sluice/protocol/record"

// A Message is the content of a quorum request or response, independent of its wire version.
type Message interface{ isMessage() }

// VoteRequest requests a vote in Epoch or, with PreVote, a pre-vote for the next epoch.
type VoteRequest struct {
	Epoch     record.LeaderEpoch
	Candidate ReplicaKey
	Voter     ReplicaKey         // the intended receiver, or NoReplica
	LastEpoch record.LeaderEpoch // of the last record in the candidate's log
	EndOffset int64              // of the candidate's log
	PreVote   bool
}

// VoteResponse is the response to a VoteRequest.
type VoteResponse struct {
	Known
	Granted bool
}

// BeginQuorumEpochRequest announces a new leader.
type BeginQuorumEpochRequest struct {
	Epoch     record.LeaderEpoch
	LeaderID  NodeID
	Endpoints []record.VoterEndpoint // the leader's; if empty, those in the voter set apply
	Voter     ReplicaKey             // the intended receiver, or NoReplica
}

// BeginQuorumEpochResponse acknowledges it.
type BeginQuorumEpochResponse struct{ Known }

// EndQuorumEpochRequest announces that LeaderID resigned. Successors is in order of preference.
type EndQuorumEpochRequest struct {
	Epoch      record.LeaderEpoch
	LeaderID   NodeID
	Endpoints  []record.VoterEndpoint // as in BeginQuorumEpochRequest
	Successors []ReplicaKey
}

// EndQuorumEpochResponse acknowledges it.
type EndQuorumEpochResponse struct{ Known }

// FetchRequest requests records from Offset and acknowledges that all earlier ones are durable.
type FetchRequest struct {
	Replica          ReplicaKey
	Epoch            record.LeaderEpoch // current leader epoch
	Offset           int64
	LastFetchedEpoch record.LeaderEpoch
	HighWatermark    int64 // as the follower knows it
	MaxWaitMs        int32
	MaxBytes         int32
}

// FetchResponse carries batches, a diverging epoch or a snapshot id.
type FetchResponse struct {
	Known
	HighWatermark  int64 // exclusive, -1 unknown
	LogStartOffset int64
	// Diverging, when not nil, is the end of the last epoch that both logs may have in common.
	Diverging *EpochEnd
	// Snapshot, if set, must be fetched instead, because the requested records were deleted.
	Snapshot *SnapshotID
	// ReadFrom is the offset from which the driver fills Batches up to MaxBytes, -1 for none.
	ReadFrom int64
	MaxBytes int32
	Batches  []Batch
}

// FetchSnapshotRequest asks for a part of a snapshot.
type FetchSnapshotRequest struct {
	Replica  ReplicaKey
	Epoch    record.LeaderEpoch // current leader epoch
	Snapshot SnapshotID
	Position int64 // in the file
	MaxBytes int32
}

// FetchSnapshotResponse carries a part of a snapshot. If Error is NoError, the leader's driver must
// fill Size and Bytes from the file, or set Error to SnapshotNotFound or PositionOutOfRange.
type FetchSnapshotResponse struct {
	Known
	Snapshot SnapshotID
	Size     int64 // of the whole snapshot
	Position int64 // of Bytes in it
	MaxBytes int32 // limit for Bytes
	Bytes    []byte
}

// UpdateVoterRequest reports a voter's current endpoints and supported versions.
type UpdateVoterRequest struct {
	Foreign bool // the cluster id does not match
	Epoch   record.LeaderEpoch
	Voter   record.Voter
}

// UpdateVoterResponse is the response to an UpdateVoterRequest.
type UpdateVoterResponse struct{ Known }

// AddVoterRequest asks the leader to make a replica a voter.
type AddVoterRequest struct {
	Voter            record.Voter // the version range is ignored; the leader queries it
	TimeoutMs        int32
	AckWhenCommitted bool // respond after the commit rather than after the append
}

// RemoveVoterRequest asks the leader to drop a voter.
type RemoveVoterRequest struct{ Voter ReplicaKey }

// VoterChangeResponse is the response to an AddVoterRequest or a RemoveVoterRequest.
type VoterChangeResponse struct {
	Error   ErrorCode
	Message string // empty for the usual text of the code
}

// SupportedVersionsRequest queries a replica's kraft.version range. On the wire it is ApiVersions.
type SupportedVersionsRequest struct{}

// SupportedVersionsResponse is the inclusive kraft.version range. Max is -1 if the feature is
// unknown.
type SupportedVersionsResponse struct {
	Error    ErrorCode
	Min, Max int16
}

// An EpochEnd is an epoch and its end offset, exclusive.
type EpochEnd struct {
	Epoch     record.LeaderEpoch
	EndOffset int64
}

// Known is the common part of responses: the sender's view of the epoch, the leader and the
// leader's endpoints, which are empty if unknown.
type Known struct {
	Epoch     record.LeaderEpoch
	LeaderID  NodeID
	Endpoints []record.VoterEndpoint
	Error     ErrorCode
}

func (VoteRequest) isMessage()               {}
func (VoteResponse) isMessage()              {}
func (BeginQuorumEpochRequest) isMessage()   {}
func (BeginQuorumEpochResponse) isMessage()  {}
func (EndQuorumEpochRequest) isMessage()     {}
func (EndQuorumEpochResponse) isMessage()    {}
func (FetchRequest) isMessage()              {}
func (FetchResponse) isMessage()             {}
func (FetchSnapshotRequest) isMessage()      {}
func (FetchSnapshotResponse) isMessage()     {}
func (UpdateVoterRequest) isMessage()        {}
func (UpdateVoterResponse) isMessage()       {}
func (AddVoterRequest) isMessage()           {}
func (RemoveVoterRequest) isMessage()        {}
func (VoterChangeResponse) isMessage()       {}
func (SupportedVersionsRequest) isMessage()  {}
func (SupportedVersionsResponse) isMessage() {}

func (c *Core) known(e ErrorCode) Known { return Known{c.epoch, c.leaderID, c.leaderEndpoints, e} }
