package quorum

import "fmt"

// ErrorCode is a Kafka error code.
type ErrorCode int16

// Error codes of quorum responses.
const (
	NoError               ErrorCode = 0
	NotLeaderOrFollower   ErrorCode = 6
	RequestTimedOut       ErrorCode = 7
	BrokerNotAvailable    ErrorCode = 8
	UnsupportedVersion    ErrorCode = 35
	InvalidRequest        ErrorCode = 42
	FencedLeaderEpoch     ErrorCode = 74
	UnknownLeaderEpoch    ErrorCode = 75
	SnapshotNotFound      ErrorCode = 98
	PositionOutOfRange    ErrorCode = 99
	InconsistentClusterID ErrorCode = 104
	InvalidVoterKey       ErrorCode = 125
	DuplicateVoter        ErrorCode = 126
	VoterNotFound         ErrorCode = 127
)

// clusterAuthorizationFailed comes from a peer's authorizer, never from its core.
const clusterAuthorizationFailed ErrorCode = 31

var errorNames = map[ErrorCode]string{
	NoError: "NONE", NotLeaderOrFollower: "NOT_LEADER_OR_FOLLOWER", RequestTimedOut: "REQUEST_TIMED_OUT", BrokerNotAvailable: "BROKER_NOT_AVAILABLE",
	UnsupportedVersion: "UNSUPPORTED_VERSION", InvalidRequest: "INVALID_REQUEST", FencedLeaderEpoch: "FENCED_LEADER_EPOCH",
	UnknownLeaderEpoch: "UNKNOWN_LEADER_EPOCH", SnapshotNotFound: "SNAPSHOT_NOT_FOUND", PositionOutOfRange: "POSITION_OUT_OF_RANGE",
	InconsistentClusterID: "INCONSISTENT_CLUSTER_ID", InvalidVoterKey: "INVALID_VOTER_KEY", DuplicateVoter: "DUPLICATE_VOTER", VoterNotFound: "VOTER_NOT_FOUND",
	clusterAuthorizationFailed: "CLUSTER_AUTHORIZATION_FAILED",
}

func (e ErrorCode) String() string {
	if name, ok := errorNames[e]; ok {
		return name
	}
	return fmt.Sprintf("error %d", int16(e))
}
