package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"go.uber.org/zap"

	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// Close flushes and closes every log, writes the checkpoints and clean shutdown markers, and closes
// the log directories. Run must have returned, and Apply must not be called again. Later requests
// fail with *partition.NotLeader.
func (s *Set) Close() error {
	s.setServing(false)
	var errs []error
	for _, r := range s.table.replicas() {
		if m := r.move.Load(); m != nil && r.Gone() != nil { // the move has not yet noticed that its source failed
			s.mover.leave(m)
		}
	}
	replicas := s.table.usable()
	failed, unclean := s.closeLogs(replicas)
	// An unopened log may have a future log in any directory, so it makes all of them unclean.
	unopened := slices.ContainsFunc(s.dirs, (*directory).hasUnopened)
	for _, d := range s.dirs {
		errs = append(errs, failed[d], s.closeDirectory(d, replicas, failed[d] == nil && !unclean[d] && !unopened && !d.leftCopy.Load()))
	}
	return errors.Join(errs...)
}

func (s *Set) setServing(serving bool) {
	for _, d := range s.dirs {
		d.dir.SetServing(serving)
	}
}

// maxConcurrentCloses is the number of concurrent log closes per directory. Closing is I/O-bound, and a
// disk syncs many files together nearly as fast as one.
const maxConcurrentCloses = 64

// closeLogs closes logs concurrently. It returns the errors by directory, and the directories that
// need recovery at the next start because of an already reported full disk.
func (s *Set) closeLogs(replicas []*Replica) (failed map[*directory]error, unclean map[*directory]bool) {
	for _, r := range replicas {
		r.leave(&partition.NotLeader{LeaderID: partition.NoBroker, LeaderEpoch: r.role.Load().leaderEpoch})
	}
	closed := s.closeByVolume(replicas)
	var mu sync.Mutex
	failed, unclean = map[*directory]error{}, map[*directory]bool{}
	var wait sync.WaitGroup
	room := make(chan struct{}, maxConcurrentCloses*len(s.dirs))
	for _, r := range replicas {
		room <- struct{}{}
		s.spawn(&wait, func() {
			defer func() { <-room }()
			note := func(err error, d *directory) {
				if err == nil {
					return
				}
				mu.Lock()
				defer mu.Unlock()
				if fault := (*partlog.Fault)(nil); errors.As(err, &fault) && fault.Passing() {
					unclean[d] = true
					r.logger().Warn("log not closed cleanly: disk full; the next start recovers it")
				} else {
					failed[d] = errors.Join(failed[d], fmt.Errorf("close %s-%d: %w", r.topic, r.index, err))
				}
			}
			note(r.saveDoubt(), r.directory())
			note(cmp.Or(closed[r.log()], r.log().Close()), r.directory())
			if m := r.move.Load(); m != nil && m.dir.offlineError() == nil {
				note(m.log.Close(), m.dir)
			}
		})
	}
	wait.Wait()
	return failed, unclean
}

// closeByVolume closes the written logs of each directory that has enough of them to share their
// syncs, and returns the results.
func (s *Set) closeByVolume(replicas []*Replica) map[*partlog.Log]error {
	written := map[*directory][]*partlog.Log{}
	for _, r := range replicas {
		if r.LogEndOffset() > 0 {
			written[r.directory()] = append(written[r.directory()], r.log())
		}
	}
	var wait sync.WaitGroup
	errs := make([][]error, len(s.dirs))
	for i, d := range s.dirs {
		s.spawn(&wait, func() {
			if volume := d.dir.SyncVolumeFor(len(written[d])); volume != nil {
				errs[i] = partlog.CloseAll(written[d], volume)
			}
		})
	}
	wait.Wait()
	closed := map[*partlog.Log]error{}
	for i, d := range s.dirs {
		for j, err := range errs[i] {
			closed[written[d][j]] = err
		}
	}
	return closed
}

// closeDirectory writes the checkpoints, and the clean shutdown marker if every log was opened and
// closed. Before the first Apply it preserves the state of the previous shutdown.
func (s *Set) closeDirectory(d *directory, replicas []*Replica, clean bool) error {
	synced := d.closeSyncer()
	if d.offlineError() != nil {
		return d.dir.Close()
	}
	if synced != nil { // the next start needs the journal, which a clean shutdown would remove
		return errors.Join(synced, d.dir.Close())
	}
	epoch := metadata.NoBrokerEpoch
	if s.options.BrokerEpoch != nil {
		epoch = s.options.BrokerEpoch()
	}
	var err error
	if !s.started {
		if d.dir.CleanShutdown() && epoch != metadata.NoBrokerEpoch { // the controller expects the latest broker epoch
			err = d.dir.MarkCleanShutdown(int64(epoch))
		} else if d.syncer != nil && epoch != metadata.NoBrokerEpoch {
			err = d.syncer.SetBrokerEpoch(int64(epoch))
		}
		return errors.Join(err, d.dir.Close())
	}
	for _, name := range []string{recoveryPoints, logStartOffsets, highWatermarks} {
		next := offsetsIn(d, func() []*Replica { return replicas }, name)
		err = errors.Join(err, checkpointed[name].write(d.dir, next))
	}
	if err == nil && clean {
		err = d.dir.MarkCleanShutdown(int64(epoch))
	}
	if vfs.Passing(err) && d.dir.Failure() == nil {
		s.options.Log.Warn("log directory not closed cleanly; the next start recovers it", zap.String("dir", d.Path()), zap.Error(err))
		err = nil
	}
	return errors.Join(err, d.dir.Close())
}
