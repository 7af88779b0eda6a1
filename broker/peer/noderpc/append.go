package noderpc

import "sluice/protocol/uuid"

// Append is the request of AppendAt.
type Append struct {
	Topic       uuid.UUID `json:"topic"`
	Partition   int32     `json:"partition"`
	LeaderEpoch int32     `json:"leaderEpoch"`
	Offset      int64     `json:"offset"` // the log end offset that the caller expects
	Batch       []byte    `json:"batch"`
}

// Appended is the response of AppendAt.
type Appended struct {
	// Contended means that the broker has refused an append since the previous one that it made.
	Contended bool `json:"contended"`
}
