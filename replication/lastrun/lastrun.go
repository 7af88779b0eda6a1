// Package lastrun decides, once for each start of a broker, what the end of its last run may have lost.
// The registration, the salvage of a damaged log, the audit of each log and the checks after a loss all
// read their answer from the table Rules.
//
// The table trusts the disk. A snapshot of a running disk, and a drive that drops what it has flushed,
// look like a crash that has lost nothing. So every crash leaves a doubt, which package withhold
// resolves with the other replicas before such a log leads.
package lastrun

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/uuid"
	"sluice/replication/internal/withhold"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
)

// An End is how the last run has ended for one topic in one log directory.
type End int8

const (
	// Stopped is a clean shutdown.
	Stopped End = iota
	// Crashed is a kill or a power failure with an intact journal, which has been replayed.
	Crashed
	// CrashedWithoutEpoch is Crashed with a journal of format version 9, which names no broker epoch.
	CrashedWithoutEpoch
	// CrashedUnsynced is a crash after acknowledgements that had not waited for a sync: the topic had
	// opted out, or a directory's journal is missing or damaged, as after a run of Kafka.
	CrashedUnsynced
	// Unknown is a directory that has no trace of a run, such as a new disk.
	Unknown
)

// A Rule says what an End means for a log.
type Rule struct {
	// Eligible keeps the replica among the eligible leader replicas (KIP-966), if all directories name
	// the broker epoch that the controller has. If the controller has dropped the replica all the same,
	// the directory is from an earlier run.
	Eligible bool
	// Loses means that acknowledged records may be gone without a trace. The checkpointed high watermark
	// then proves no batch durable, and the log's next leader starts the checks of package afterloss.
	Loses bool
	// Always is the doubt about a log that shows no sign of a loss.
	Always withhold.Doubt
	// EndsEarly is the doubt about a log that ends before its checkpointed high watermark.
	EndsEarly withhold.Doubt
	// StartsLate is the doubt about a log that begins after its checkpointed start. Retention on a full
	// disk can be ahead of that checkpoint until a clean stop.
	StartsLate withhold.Doubt
	// Missing is the doubt about an electable replica that has neither a directory nor a checkpoint. A
	// run that syncs leaves that behind only for a partition without records.
	Missing withhold.Doubt
}

const (
	none       = withhold.None
	unverified = withhold.Unverified
	short      = withhold.Short
	damaged    = withhold.Damaged
)

// Rules has the rule of each End.
var Rules = [...]Rule{
	Stopped:             {Eligible: true, Always: none, EndsEarly: damaged, StartsLate: damaged, Missing: none},
	Crashed:             {Eligible: true, Always: unverified, EndsEarly: damaged, StartsLate: short, Missing: none},
	CrashedWithoutEpoch: {Always: unverified, EndsEarly: damaged, StartsLate: short, Missing: none},
	CrashedUnsynced:     {Loses: true, Always: unverified, EndsEarly: short, StartsLate: short, Missing: short},
	Unknown:             {Always: unverified, EndsEarly: short, StartsLate: short, Missing: short},
}

// A Run is what the log directories say about the last run. It never changes.
type Run struct {
	ends     map[*logdir.Dir]End
	unsynced map[uuid.UUID]bool // the topics that any directory has marked
	// lostJournal is set if any directory has CrashedUnsynced. That holds for all of them, because the
	// crash may have taken a partition's directory, and the partition may now be created in another.
	lostJournal bool
	epoch       int64 // on which all directories agree, or checkpoint.NoBrokerEpoch
}

// Of judges directories that have just been opened.
func Of(dirs logdir.Dirs) Run {
	r := Run{ends: map[*logdir.Dir]End{}, unsynced: map[uuid.UUID]bool{}, epoch: checkpoint.NoBrokerEpoch}
	for i, d := range dirs {
		end, epoch := endOf(d)
		if !Rules[end].Eligible {
			epoch = checkpoint.NoBrokerEpoch
		}
		r.ends[d] = end
		r.lostJournal = r.lostJournal || end == CrashedUnsynced
		for _, topic := range d.Journal().Unsynced {
			r.unsynced[topic] = true
		}
		if i > 0 && epoch != r.epoch {
			epoch = checkpoint.NoBrokerEpoch
		}
		r.epoch = epoch
	}
	return r
}

// endOf also returns the broker epoch that the directory names, if any.
func endOf(d *logdir.Dir) (_ End, brokerEpoch int64) {
	isCurrent := func(p logdir.Partition) bool { return p.Kind == logdir.Current }
	switch journal := d.Journal(); {
	case d.Failure() != nil:
		return Unknown, checkpoint.NoBrokerEpoch
	case d.CleanShutdown():
		return Stopped, d.PreviousBrokerEpoch()
	case journal.Synced && journal.BrokerEpoch != nil:
		return Crashed, *journal.BrokerEpoch
	case journal.Synced:
		return CrashedWithoutEpoch, checkpoint.NoBrokerEpoch
	case slices.ContainsFunc(d.Partitions(), isCurrent):
		return CrashedUnsynced, checkpoint.NoBrokerEpoch
	}
	return Unknown, checkpoint.NoBrokerEpoch
}

// LostJournal reports whether a directory has logs, but neither a clean shutdown marker nor a journal.
func (r Run) LostJournal(d *logdir.Dir) bool { return r.ends[d] == CrashedUnsynced }

// Rule returns the rule for a topic's logs in a directory.
func (r Run) Rule(d *logdir.Dir, topic uuid.UUID) Rule {
	if r.lostJournal || r.unsynced[topic] {
		return Rules[CrashedUnsynced]
	}
	return Rules[r.ends[d]]
}

// Declare tells the controller which replicas stay eligible. Kafka's field can say only all or none. So
// if some topics did not sync, it says none, and a field that Kafka ignores has the details.
func (r Run) Declare(req *kmsg.BrokerRegistrationRequest) {
	req.PreviousBrokerEpoch = r.epoch
	if len(r.unsynced) > 0 {
		req.PreviousBrokerEpoch = checkpoint.NoBrokerEpoch
		losswire.PutCrash(&req.UnknownTags, losswire.Crash{
			BrokerEpoch: r.epoch, Unsynced: slices.SortedFunc(maps.Keys(r.unsynced), uuid.UUID.Compare),
		})
	}
}
