// Package balance decides where replicas belong. It is the one planner behind `sluice cluster drain`,
// `balance` and `reassign`, the console and the automatic balancer.
//
// A plan is a sequence of steps, each of which moves one replica or changes one preferred leader.
// Every step lowers one of these costs and raises none above it:
//
//  1. the replicas on brokers that are drained or gone;
//  2. the replicas that share a rack with another of their partition;
//  3. the bytes by which disks exceed their limit;
//  4. the sum of the squares of the brokers' replica counts and bytes, each relative to its mean;
//  5. the sum of the squares of the brokers' preferred leader counts.
//
// The invariants, which the model test checks:
//
//   - Convergence. While sizes and brokers stay the same, carrying out Next again and again ends, and
//     never returns to an earlier assignment. Next is a prefix of the steps, so it lowers the costs too.
//   - A move keeps the replication factor, and adds replicas only to brokers that are up, are not
//     cordoned and have the space: no move takes a disk past its limit.
//   - A move leaves a partition's running replicas in no fewer racks, unless no other broker is in
//     the rack that it gives up.
//   - A partition that is being moved, or has no leader, is left alone. Stalls finds the moves that
//     cannot complete, and cancels none whose new replica the partition needs.
//   - Only cost 1 moves a partition that lacks an in-sync replica.
//   - While too many brokers are down, nothing but a drain moves.
//
// The package is a deterministic core, and does not modify its arguments.
package balance

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/topicpartition"
)

// Cluster is what the planner knows. The order of its lists does not matter.
type Cluster struct {
	Brokers    []Broker // the registered ones; any other that a partition names is Gone
	Partitions []Partition
}

// State says whether a broker can be counted on.
type State string

// The states of a broker.
const (
	Up   State = "up"
	Down State = "down" // fenced, stopping or unreachable, and expected back
	Gone State = "gone" // down for so long that its replicas are to be re-created
)

// Broker is a registered broker.
type Broker struct {
	ID       int32
	Rack     string // empty if it has none
	State    State
	Cordoned bool   // in all its log directories; the controller accepts no assignment that names it
	Disks    []Disk // the online log directories; empty unless the broker is Up
}

// Disk is a log directory.
type Disk struct {
	Path                    string
	TotalBytes, UsableBytes int64 // of its volume; not positive if TotalBytes is unknown
	FreeingBytes            int64 // of replicas that have left, but whose files may still exist; see Memory
	Cordoned                bool
	Logs                    []Log
}

// Log is a replica's data on a disk.
type Log struct {
	ID     topicpartition.Name
	Bytes  int64
	Future bool // a copy from another of the broker's disks, which is not complete yet
}

// Partition is a partition as the metadata has it.
type Partition struct {
	ID               topicpartition.Name
	Replicas, ISR    []int32 // during a reassignment, Replicas has the old and the new ones
	Adding, Removing []int32
	HasLeader        bool
}

// Reassigning reports whether a reassignment is in progress.
func (p *Partition) Reassigning() bool { return len(p.Adding) > 0 || len(p.Removing) > 0 }

// SetDisks takes the disks of a broker that is not fenced from its response, which is nil if there was
// none. Without disks the broker is Down: the sizes of its replicas and its free space are unknown.
func (b *Broker) SetDisks(response *kmsg.DescribeLogDirsResponse) {
	b.State, b.Disks = Down, nil
	if response == nil {
		return
	}
	for _, dir := range response.Dirs {
		if dir.ErrorCode != 0 {
			continue
		}
		d := Disk{Path: dir.Dir, TotalBytes: dir.TotalBytes, UsableBytes: dir.UsableBytes, Cordoned: dir.IsCordoned}
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				d.Logs = append(d.Logs, Log{ID: topicpartition.Of(t.Topic, p.Partition), Bytes: p.Size, Future: p.IsFuture})
			}
		}
		b.Disks = append(b.Disks, d)
	}
	if len(b.Disks) > 0 {
		b.State = Up
		b.Cordoned = b.Cordoned || !slices.ContainsFunc(b.Disks, func(d Disk) bool { return !d.Cordoned })
	}
}

// Copying returns the partitions that are being reassigned, or copied between a broker's disks.
func (c *Cluster) Copying() map[topicpartition.Name]bool {
	copying := map[topicpartition.Name]bool{}
	for i := range c.Partitions {
		if p := &c.Partitions[i]; p.Reassigning() {
			copying[p.ID] = true
		}
	}
	for _, b := range c.Brokers {
		for _, d := range b.Disks {
			for _, log := range d.Logs {
				if log.Future {
					copying[log.ID] = true
				}
			}
		}
	}
	return copying
}
