package controller

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/quorum"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// quorumStateFile persists the epoch, leader and vote, in Kafka's format.
const quorumStateFile = "quorum-state"

// quorumStateV0 is the file's content with static voters (kraft.version 0), in Kafka's field order.
type quorumStateV0 struct {
	ClusterID     string        `json:"clusterId"` // always empty
	LeaderID      int32         `json:"leaderId"`
	LeaderEpoch   int32         `json:"leaderEpoch"`
	VotedID       int32         `json:"votedId"`
	AppliedOffset int64         `json:"appliedOffset"` // always 0
	CurrentVoters []quorumVoter `json:"currentVoters"`
	DataVersion   int16         `json:"data_version"`
}

type quorumVoter struct {
	VoterID int32 `json:"voterId"`
}

// quorumStateV1 is the file's content with dynamic voters (kraft.version 1).
type quorumStateV1 struct {
	LeaderID         int32     `json:"leaderId"`
	LeaderEpoch      int32     `json:"leaderEpoch"`
	VotedID          int32     `json:"votedId"`
	VotedDirectoryID uuid.UUID `json:"votedDirectoryId"`
	DataVersion      int16     `json:"data_version"`
}

// quorumState decodes both versions.
type quorumState struct {
	LeaderID         int32         `json:"leaderId"`
	LeaderEpoch      int32         `json:"leaderEpoch"`
	VotedID          int32         `json:"votedId"`
	VotedDirectoryID uuid.UUID     `json:"votedDirectoryId"`
	CurrentVoters    []quorumVoter `json:"currentVoters"`
	DataVersion      *int16        `json:"data_version"`
}

func writeQuorumState(fsys vfs.FS, dir string, s quorum.HardState, kraftVersion int16, voters quorum.VoterSet) error {
	var content any
	if kraftVersion > 0 {
		content = quorumStateV1{LeaderID: int32(s.LeaderID), LeaderEpoch: int32(s.Epoch), VotedID: int32(s.Voted.ID), VotedDirectoryID: s.Voted.DirectoryID, DataVersion: 1}
	} else {
		v0 := quorumStateV0{LeaderID: int32(s.LeaderID), LeaderEpoch: int32(s.Epoch), VotedID: int32(s.Voted.ID), CurrentVoters: []quorumVoter{}}
		for _, id := range voters.IDs() {
			v0.CurrentVoters = append(v0.CurrentVoters, quorumVoter{int32(id)})
		}
		content = v0
	}
	line, err := json.Marshal(content)
	if err != nil {
		return err
	}
	return checkpoint.WriteFile(fsys, dir+"/"+quorumStateFile, line)
}

// noState is the state of a node that has never voted.
var noState = quorum.HardState{LeaderID: quorum.NoNode, Voted: quorum.NoReplica}

// readQuorumState reads the file, which may be missing. Its static voters must match the configured ones.
func readQuorumState(fsys vfs.FS, dir string, voters quorum.VoterSet) (quorum.HardState, error) {
	path := dir + "/" + quorumStateFile
	content, err := checkpoint.ReadFile(fsys, path, 1<<20)
	if errors.Is(err, fs.ErrNotExist) {
		return noState, nil
	}
	if err != nil {
		return noState, err
	}
	return parseQuorumState(path, content, voters)
}

func parseQuorumState(path string, content []byte, voters quorum.VoterSet) (quorum.HardState, error) {
	corrupt := func(format string, args ...any) (quorum.HardState, error) {
		return noState, &checkpoint.Corrupt{Path: path, Reason: fmt.Sprintf(format, args...)}
	}
	line, _, _ := bytes.Cut(content, []byte("\n"))
	var s quorumState
	if err := json.Unmarshal(line, &s); err != nil {
		return corrupt("%v", err)
	}
	switch {
	case s.DataVersion == nil:
		return corrupt("data_version is missing")
	case *s.DataVersion != 0 && *s.DataVersion != 1:
		return corrupt("data_version %d is unknown", *s.DataVersion)
	case s.LeaderEpoch < 0 || s.LeaderID < -1 || s.VotedID < -1:
		return corrupt("leaderEpoch %d, leaderId %d, votedId %d", s.LeaderEpoch, s.LeaderID, s.VotedID)
	}
	// The file lists no voters if the node knew none yet, or if they are in the log.
	if *s.DataVersion == 0 && len(s.CurrentVoters) > 0 && len(voters) > 0 {
		var named []quorum.NodeID
		for _, v := range s.CurrentVoters {
			named = append(named, quorum.NodeID(v.VoterID))
		}
		slices.Sort(named)
		if !slices.Equal(named, voters.IDs()) {
			return noState, fmt.Errorf("%s lists the voters %v, but controller.quorum.voters has %v", path, named, voters.IDs())
		}
	}
	state := quorum.HardState{Epoch: record.LeaderEpoch(s.LeaderEpoch), LeaderID: quorum.NodeID(s.LeaderID), Voted: quorum.NoReplica}
	if s.VotedID >= 0 {
		state.Voted = quorum.ReplicaKey{ID: quorum.NodeID(s.VotedID), DirectoryID: s.VotedDirectoryID}
	}
	return state, nil
}
