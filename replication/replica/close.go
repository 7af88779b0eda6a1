package replica

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/partlog"
)

// Close flushes and closes every log, writes the checkpoints and the marks of a clean shutdown, and closes the log directories. Run must
// have returned, and Apply is not called any more. Whoever asks for a replica is told that this broker does not lead it.
func (s *Set) Close() error {
	var errs []error
	for _, r := range s.table.replicas() {
		if m := r.move.Load(); m != nil && r.Gone() != nil { // its log's directory has failed, and the move has yet to find out
			s.mover.leave(m)
		}
	}
	replicas := s.table.usable()
	failed, unclean := s.closeLogs(replicas)
	// A copy in one directory may belong to a log in another one, so that what has not been opened counts for all of them.
	unopened := slices.ContainsFunc(s.dirs, (*directory).hasUnopened)
	for _, d := range s.dirs {
		errs = append(errs, failed[d], s.closeDirectory(d, replicas, failed[d] == nil && !unclean[d] && !unopened && !d.leftCopy.Load()))
	}
	return errors.Join(errs...)
}

// closingAtOnce is how many logs of a directory are closed at a time. Closing waits for the disk and not for the processor, and disks sync many
// files together nearly as fast as one.
const closingAtOnce = 64

// closeLogs closes logs, several at a time, and returns what went wrong in each directory, and where a log is left for the next start to repair: it has
// met a full disk, which was told then.
func (s *Set) closeLogs(replicas []*Replica) (failed map[*directory]error, unclean map[*directory]bool) {
	var mu sync.Mutex
	failed, unclean = map[*directory]error{}, map[*directory]bool{}
	var wait sync.WaitGroup
	room := make(chan struct{}, closingAtOnce*len(s.dirs))
	for _, r := range replicas {
		room <- struct{}{}
		s.several(&wait, func() {
			defer func() { <-room }()
			r.leave(&partition.NotLeader{LeaderID: partition.NoBroker, LeaderEpoch: r.role.Load().leaderEpoch})
			note := func(err error, d *directory) {
				if err == nil {
					return
				}
				mu.Lock()
				defer mu.Unlock()
				if fault := (*partlog.Fault)(nil); errors.As(err, &fault) && fault.Passing() {
					unclean[d] = true
					r.logger().Warn("a log that met a full disk is repaired by the next start")
				} else {
					failed[d] = errors.Join(failed[d], fmt.Errorf("close %s-%d: %w", r.topic, r.index, err))
				}
			}
			note(r.saveDoubt(), r.directory())
			note(r.log().Close(), r.directory())
			if m := r.move.Load(); m != nil && m.dir.offlineError() == nil {
				note(m.log.Close(), m.dir)
			}
		})
	}
	wait.Wait()
	return failed, unclean
}

// closeDirectory writes what the next start needs. The shutdown is clean only when every log was opened and could be closed. Before any was
// opened the directory is as the stop before has left it, and stays so.
func (s *Set) closeDirectory(d *directory, replicas []*Replica, clean bool) error {
	if d.offlineError() != nil {
		return d.dir.Close()
	}
	epoch := metadata.NoBrokerEpoch
	if s.options.BrokerEpoch != nil {
		epoch = s.options.BrokerEpoch()
	}
	var err error
	if !s.started {
		if d.dir.CleanShutdown() && epoch != metadata.NoBrokerEpoch { // the controller will ask for the registration that there has been since
			err = d.dir.MarkCleanShutdown(int64(epoch))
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
	return errors.Join(err, d.dir.Close())
}
