// Package streams holds the algorithms of streams groups (KIP-1071): it fits a topology to the
// cluster's topics, assigns the resulting tasks, and moves a member towards its target assignment.
// Every function is deterministic and leaves its arguments unchanged.
package streams

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// Task processes one partition of each input topic of a subtopology.
type Task struct {
	Subtopology string
	Partition   int32
}

// Compare orders tasks by subtopology and then by partition.
func (t Task) Compare(u Task) int {
	return cmp.Or(cmp.Compare(t.Subtopology, u.Subtopology), cmp.Compare(t.Partition, u.Partition))
}

// Role is what a member does with a task.
type Role uint8

// The roles.
const (
	Active  Role = iota // processes the input
	Standby             // keeps a copy of the state
	Warmup              // catches up before a move; in the protocol, but no assignor uses it
	roles
)

// Replica is a task in a role.
type Replica struct {
	Task
	Role Role
}

// As returns the task in a role.
func (t Task) As(role Role) Replica { return Replica{t, role} }

// Set is a set of replicas. In a member's assignment, the value of an active replica is the member
// epoch at which it was assigned. Every other value is 0.
type Set map[Replica]int32

// SetOf returns the tasks that a heartbeat reports, or nil if it has no report.
func SetOf(active, standby, warmup []kmsg.TaskIDs) Set {
	if active == nil {
		return nil
	}
	s := Set{}
	for role, list := range [roles][]kmsg.TaskIDs{active, standby, warmup} {
		for _, ids := range list {
			for _, partition := range ids.Partitions {
				s[Task{ids.SubtopologyID, partition}.As(Role(role))] = 0
			}
		}
	}
	return s
}

// Decode converts a record. Active tasks that were stored without an epoch get defaultEpoch.
func Decode(v *logrecord.StreamsTasks, defaultEpoch int32) Set {
	s := Set{}
	for role, list := range [roles][]logrecord.SubtopologyTasks{v.Active, v.Standby, v.Warmup} {
		for _, ids := range list {
			for i, partition := range ids.Partitions {
				switch r := (Replica{Task{ids.Subtopology, partition}, Role(role)}); {
				case r.Role != Active:
					s[r] = 0
				case len(ids.Epochs) == len(ids.Partitions):
					s[r] = ids.Epochs[i]
				default:
					s[r] = defaultEpoch
				}
			}
		}
	}
	return s
}

// Has reports whether r is in the set.
func (s Set) Has(r Replica) bool {
	_, ok := s[r]
	return ok
}

// Shared counts the replicas that are in both sets.
func (s Set) Shared(other Set) (n int) {
	for r := range s {
		if other.Has(r) {
			n++
		}
	}
	return n
}

// IDs returns the sorted tasks in a role. The result is never nil, which would mean "unchanged".
func (s Set) IDs(role Role) []kmsg.TaskIDs {
	list := []kmsg.TaskIDs{}
	replicas := slices.DeleteFunc(slices.Collect(maps.Keys(s)), func(r Replica) bool { return r.Role != role })
	slices.SortFunc(replicas, func(a, b Replica) int { return a.Compare(b.Task) })
	for i, r := range replicas {
		if i == 0 || r.Subtopology != replicas[i-1].Subtopology {
			list = append(list, kmsg.TaskIDs{SubtopologyID: r.Subtopology})
		}
		last := &list[len(list)-1]
		last.Partitions = append(last.Partitions, r.Partition)
	}
	return list
}

// Record returns the set without its epochs.
func (s Set) Record() *logrecord.StreamsTasks {
	var lists [roles][]logrecord.SubtopologyTasks
	for role := range roles {
		for _, ids := range s.IDs(role) {
			lists[role] = append(lists[role], logrecord.SubtopologyTasks{Subtopology: ids.SubtopologyID, Partitions: ids.Partitions})
		}
	}
	return &logrecord.StreamsTasks{Active: lists[Active], Standby: lists[Standby], Warmup: lists[Warmup]}
}

func (s Set) recordWithEpochs() logrecord.StreamsTasks {
	v := s.Record()
	for i, ids := range v.Active {
		for _, partition := range ids.Partitions {
			v.Active[i].Epochs = append(v.Active[i].Epochs, s[Task{ids.Subtopology, partition}.As(Active)])
		}
	}
	return *v
}
