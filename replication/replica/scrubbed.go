package replica

import (
	"errors"
	"slices"

	"sluice/replication/internal/scrub"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/partlog"
)

type (
	// Scrubber verifies logs in the background and repairs them from other replicas.
	Scrubber = scrub.Scrubber
	// ScrubOptions are a Scrubber's dependencies.
	ScrubOptions = scrub.Options
	// ScrubConfig is a Scrubber's schedule.
	ScrubConfig = scrub.Config
)

// AttachScrubber creates the scrubber for the set's replicas; it sets o.Replicas. Call it before
// the first Apply. The caller runs the scrubber, and stops it before closing the set.
func AttachScrubber(s *Set, o ScrubOptions) *Scrubber {
	o.Replicas = func() (all []scrub.Replica) {
		for _, r := range s.table.usable() {
			all = append(all, scrubbed{r})
		}
		return all
	}
	s.scrubber = scrub.New(o)
	return s.scrubber
}

// readChecked reads l up to end, and has the scrubber examine any damage that it meets.
func (r *Replica) readChecked(l *partlog.Log, q partition.ReadQuery, end int64) (partlog.Slice, error) {
	slice, err := l.Read(q.Offset, q.MaxBytes, q.AtLeastOne, end)
	if err != nil && l.Offloaded(q.Offset) {
		return r.readOffloaded(l, q, end)
	}
	if err != nil && damaged(err) && r.set.scrubber != nil {
		r.set.scrubber.Suspect(scrubbed{r}, q.Offset, 0)
		if q.Isolation != partition.ReadLogEnd && r.awaitsHealthyCopy() {
			err = &partition.AwaitsHealthyCopy{Err: err}
		}
	}
	slice.VerifyWith(scrubbed{r})
	return slice, err
}

// awaitsHealthyCopy reports whether another leader or a repair may soon supply what is damaged here.
func (r *Replica) awaitsHealthyCopy() bool {
	s := scrubbed{r}
	hasSource := len(s.Peers()) > 0 || s.Copies() != nil
	return hasSource && (!r.set.scrubber.FailedToRepair(s) || r.yields() && r.set.canResign())
}

// scrubLog has the scrubber verify the whole log ahead of its pass.
func (r *Replica) scrubLog() {
	if r.set.scrubber != nil {
		r.set.scrubber.SuspectLog(scrubbed{r})
	}
}

// quarantined reports whether the log has known damage. Such a log must not be compacted.
func (r *Replica) quarantined() bool { return len(r.log().Quarantined()) > 0 }

// scrubbed implements scrub.Replica.
type scrubbed struct{ *Replica }

var _ scrub.Replica = scrubbed{}

var errRefetching = errors.New("the log has a gap and is being fetched again")

func (r scrubbed) Log() *partlog.Log { return r.log() }

// Unreadable implements partlog.Verifier.
func (r scrubbed) Unreadable(offset, bytes int64) {
	if r.set.scrubber != nil {
		r.set.scrubber.Suspect(r, offset, bytes)
	}
}

func (r scrubbed) Gone() error {
	if _, gap := r.gapOffset(); gap {
		return errRefetching
	}
	return r.Replica.Gone()
}

func (r scrubbed) Peers() (peers []metadata.BrokerID) {
	p, ok := r.metadata()
	if !ok {
		return nil
	}
	for _, id := range slices.Concat(p.ISR, p.Replicas) {
		if id != r.set.options.NodeID && r.set.alive(partition.BrokerID(id)) && !slices.Contains(peers, id) {
			peers = append(peers, id)
		}
	}
	return peers
}

func (r scrubbed) Broker() metadata.BrokerID { return r.set.options.NodeID }

func (r scrubbed) Assignment() []metadata.BrokerID {
	p, ok := r.metadata()
	if !ok {
		return nil
	}
	return p.Replicas
}

func (r scrubbed) ComparesWith() (peers []metadata.BrokerID, due bool) {
	p, ok := r.metadata()
	if !ok || len(p.Replicas) == 1 || !r.config.Load().Log.Compact {
		return nil, false
	}
	isr := slices.Sorted(slices.Values(p.ISR))
	self := slices.Index(isr, r.Broker())
	if self < 0 {
		return nil, true
	}
	return slices.Concat(isr[self+1:], isr[:self]), true
}

func (r scrubbed) CompactedTo() int64 {
	return min(r.removals.compactedTo.Load(), r.LogEndOffset())
}

func (r scrubbed) KeepFrom() int64 { return cleanerLog(r).KeepFrom() }

func (r scrubbed) Swap(removedTo, compactedTo int64, swap func() error) error {
	return cleanerLog(r).Swap(removedTo, compactedTo, swap)
}

func (r scrubbed) Compacted(offset int64) bool {
	return r.config.Load().Log.Compact || offset < max(r.cleanedTo.Load(), r.CompactedTo())
}

// GapAccepted reads the ledger from its file, because the scrubber does not take the write lock.
func (r scrubbed) GapAccepted(offset int64) bool {
	l, err := readLedger(r.set.options.FS, r.directory().dir.PartitionPath(r.partition()))
	if err != nil {
		return true // unknown: leave the gap to the next pass
	}
	return offset < l.AcceptedTo || slices.ContainsFunc(l.Accepted, func(gap offsetRange) bool { return gap.From <= offset && offset < gap.To })
}

func (r scrubbed) ResetCleaner() error {
	r.set.cleaner.Wait(cleanerLog(r))
	if !r.config.Load().Log.Compact {
		return nil
	}
	r.cleanedTo.Lower(r.LogStartOffset())
	return r.set.checkpointer.lower(r.Replica)
}

func (r scrubbed) Reinstate() {
	r.set.cleaner.Retry(cleanerLog(r))
	r.Replica.Reinstate()
}

var errNoCopy = errors.New("tiered storage has no copy")

// Copies returns a function that reads local offsets from tiered storage, or nil if the log is not tiered.
func (r scrubbed) Copies() func(offset int64, maxBytes int, waitMs int64) ([]byte, error) {
	t := r.Tiered()
	if r.set.remote == nil || !t.Config.Log.Tiered {
		return nil
	}
	return func(offset int64, maxBytes int, waitMs int64) ([]byte, error) {
		copiedTo := r.set.remote.CopiedTo(t)
		if offset >= copiedTo {
			return nil, errNoCopy
		}
		slice, err := r.set.remote.Read(t, partition.ReadQuery{Offset: offset, MaxBytes: maxBytes, AtLeastOne: true, WaitMs: waitMs}, copiedTo)
		if err != nil {
			return nil, err
		}
		defer slice.Close()
		if slice.Remote() == nil {
			return nil, errNoCopy
		}
		return slice.Remote().Content, nil
	}
}
