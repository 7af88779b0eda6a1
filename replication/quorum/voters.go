package quorum

import (
	"fmt"
	"slices"
	"strings"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// NodeID is a replica's node.id.
type NodeID int32

// NoNode stands for no leader.
const NoNode NodeID = -1

// A ReplicaKey identifies a replica by node id and metadata directory id (KIP-853).
type ReplicaKey struct {
	ID          NodeID
	DirectoryID uuid.UUID // zero when it is not known
}

// NoReplica stands for no vote, and for a replica that was not named.
var NoReplica = ReplicaKey{ID: NoNode}

// String is the form in Kafka's messages.
func (k ReplicaKey) String() string {
	directory := "<undefined>"
	if !k.DirectoryID.IsZero() {
		directory = k.DirectoryID.String()
	}
	return fmt.Sprintf("ReplicaKey(id=%d, directoryId=%s)", k.ID, directory)
}

// matches reports whether k identifies other. A zero directory id in k matches any.
func (k ReplicaKey) matches(other ReplicaKey) bool {
	return k.ID == other.ID && (k.DirectoryID.IsZero() || k.DirectoryID == other.DirectoryID)
}

func compareKeys(a, b ReplicaKey) int {
	if a.ID != b.ID {
		return int(a.ID) - int(b.ID)
	}
	return a.DirectoryID.Compare(b.DirectoryID)
}

// KeyOf is the key of a voter.
func KeyOf(v record.Voter) ReplicaKey { return ReplicaKey{NodeID(v.ID), v.DirectoryID} }

// Address is where a replica listens.
type Address struct {
	Host string
	Port uint16
}

// A VoterSet is an immutable list of voters, sorted by their unique ids.
type VoterSet []record.Voter

// NewVoterSet sorts voters and rejects duplicate ids.
func NewVoterSet(voters []record.Voter) (VoterSet, error) {
	v := slices.Clone(voters)
	slices.SortFunc(v, func(a, b record.Voter) int { return int(a.ID) - int(b.ID) })
	for i := 1; i < len(v); i++ {
		if v[i].ID == v[i-1].ID {
			return nil, fmt.Errorf("voter %d occurs twice", v[i].ID)
		}
	}
	return v, nil
}

func (v VoterSet) find(id NodeID) (record.Voter, bool) {
	i, found := slices.BinarySearchFunc(v, id, func(a record.Voter, id NodeID) int { return int(a.ID) - int(id) })
	if !found {
		return record.Voter{}, false
	}
	return v[i], true
}

// has reports whether key is a voter. Static voters match any directory id.
func (v VoterSet) has(key ReplicaKey) bool {
	voter, found := v.find(key.ID)
	return found && KeyOf(voter).matches(key)
}

func (v VoterSet) only(key ReplicaKey) bool { return len(v) == 1 && v.has(key) }
func (v VoterSet) majority() int            { return len(v)/2 + 1 }

// IDs returns the ids of the voters, ascending.
func (v VoterSet) IDs() []NodeID {
	ids := make([]NodeID, len(v))
	for i, voter := range v {
		ids[i] = NodeID(voter.ID)
	}
	return ids
}

func (v VoterSet) endpoints(id NodeID) []record.VoterEndpoint {
	voter, _ := v.find(id)
	return voter.Endpoints
}

// String lists the keys in the form of Kafka's messages.
func (v VoterSet) String() string {
	keys := make([]string, len(v))
	for i, voter := range v {
		keys[i] = KeyOf(voter).String()
	}
	return "[" + strings.Join(keys, ", ") + "]"
}

func (v VoterSet) with(voter record.Voter) VoterSet {
	next := slices.DeleteFunc(slices.Clone(v), func(old record.Voter) bool { return old.ID == voter.ID })
	i, _ := slices.BinarySearchFunc(next, voter.ID, func(a record.Voter, id int32) int { return int(a.ID) - int(id) })
	return slices.Insert(next, i, voter)
}

func (v VoterSet) without(id NodeID) VoterSet {
	return slices.DeleteFunc(slices.Clone(v), func(old record.Voter) bool { return NodeID(old.ID) == id })
}

// needsUpdate reports whether the set has an outdated entry for voter.
func (v VoterSet) needsUpdate(voter record.Voter) bool {
	old, found := v.find(NodeID(voter.ID))
	return found && KeyOf(old).matches(KeyOf(voter)) && !sameVoter(old, voter)
}

func sameVoter(a, b record.Voter) bool {
	return KeyOf(a) == KeyOf(b) && a.MinKRaftVersion == b.MinKRaftVersion && a.MaxKRaftVersion == b.MaxKRaftVersion && sameEndpoints(a.Endpoints, b.Endpoints)
}

func sameEndpoints(a, b []record.VoterEndpoint) bool {
	if len(a) != len(b) {
		return false
	}
	for _, e := range a {
		if found, ok := EndpointOf(b, e.Name); !ok || found != (Address{e.Host, e.Port}) {
			return false
		}
	}
	return true
}

// EndpointOf returns the address of the named listener, ignoring case.
func EndpointOf(endpoints []record.VoterEndpoint, listener string) (Address, bool) {
	for _, e := range endpoints {
		if strings.EqualFold(e.Name, listener) {
			return Address{e.Host, e.Port}, true
		}
	}
	return Address{}, false
}

// VotersAt is the voter set in effect from an offset on.
type VotersAt struct {
	Offset int64 // of the record, or of a snapshot's last record
	Voters VoterSet
}

// VersionAt is the kraft.version in effect from an offset on.
type VersionAt struct {
	Offset       int64 // as in VotersAt
	KRaftVersion int16
}

// A history holds the voter sets and kraft.version levels by offset, so that truncation can restore
// earlier ones.
type history struct {
	static   VoterSet
	voters   []VotersAt  // ascending
	versions []VersionAt // ascending
}

func (h *history) lastVoters() VoterSet {
	if len(h.voters) == 0 {
		return h.static
	}
	return h.voters[len(h.voters)-1].Voters
}

// mayDecide reports whether a replica is in the last committed voter set or any later one.
func (h *history) mayDecide(key ReplicaKey, highWatermark int64) bool {
	if len(h.voters) == 0 {
		return h.static.has(key)
	}
	for _, v := range slices.Backward(h.voters) {
		if v.Voters.has(key) {
			return true
		}
		if v.Offset < highWatermark {
			break
		}
	}
	return false
}

// lastVotersOffset returns the offset of the newest voter set. Static voters have none.
func (h *history) lastVotersOffset() (offset int64, found bool) {
	if len(h.voters) == 0 {
		return 0, false
	}
	return h.voters[len(h.voters)-1].Offset, true
}

func (h *history) lastVersion() int16 {
	if len(h.versions) == 0 {
		return 0
	}
	return h.versions[len(h.versions)-1].KRaftVersion
}

func (h *history) at(offset int64) (version int16, voters VoterSet) {
	for _, v := range h.versions {
		if v.Offset <= offset {
			version = v.KRaftVersion
		}
	}
	for _, v := range h.voters {
		if v.Offset <= offset {
			voters = v.Voters
		}
	}
	if version == 0 {
		return 0, nil
	}
	return version, voters
}

// append records a batch's control records and reports whether the voter set changed.
func (h *history) append(b Batch) (changed bool) {
	for i, control := range b.Controls {
		offset := b.BaseOffset + int64(i)
		switch r := control.(type) {
		case record.KRaftVersion:
			h.versions = append(h.versions, VersionAt{offset, r.KRaftVersion})
		case record.Voters:
			if set, err := NewVoterSet(r.Voters); err == nil && len(set) > 0 {
				h.voters = append(h.voters, VotersAt{offset, set})
				changed = true
			}
		}
	}
	return changed
}

// truncate drops the entries at or after end.
func (h *history) truncate(end int64) {
	h.voters = slices.DeleteFunc(slices.Clone(h.voters), func(v VotersAt) bool { return v.Offset >= end })
	h.versions = slices.DeleteFunc(slices.Clone(h.versions), func(v VersionAt) bool { return v.Offset >= end })
}

// forget drops the entries superseded before start.
func (h *history) forget(start int64) {
	for len(h.voters) > 1 && h.voters[1].Offset < start {
		h.voters = h.voters[1:]
	}
	for len(h.versions) > 1 && h.versions[1].Offset < start {
		h.versions = h.versions[1:]
	}
}

// checkControls validates control records received from the leader.
func checkControls(controls []record.Control) error {
	for _, control := range controls {
		switch r := control.(type) {
		case record.KRaftVersion:
			if r.KRaftVersion < 0 || r.KRaftVersion > MaxKRaftVersion {
				return fmt.Errorf("kraft.version %d is not known", r.KRaftVersion)
			}
		case record.Voters:
			set, err := NewVoterSet(r.Voters)
			if err == nil && len(set) == 0 {
				err = fmt.Errorf("empty voter set")
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
