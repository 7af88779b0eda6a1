package partlog

import (
	"runtime"
	"sync"

	"sluice/storage/vfs"
)

// CloseAll closes logs with the guarantees of Close, but syncs their volume twice instead of
// syncing each file. It returns one error, or nil, for each log.
//
//  1. Write each log's files, with the leader epochs under a temporary name. Sync.
//  2. Rename the leader epoch files and write the manifests. Sync.
//  3. Raise the recovery points.
func CloseAll(logs []*Log, volume vfs.Volume) []error {
	errs := make([]error, len(logs))
	commits := make([]func() error, len(logs)) // nil once a log needs no further step
	inParallel(len(logs), func(i int) {
		if l := logs[i]; volume.Holds(l.dir) {
			errs[i] = l.closeWith(func() (err error) {
				commits[i], err = l.stageLocked()
				return err
			})
		} else {
			errs[i] = l.Close()
		}
	})
	afterSync := func(step func(i int, l *Log) error) {
		synced := volume.Sync()
		inParallel(len(logs), func(i int) {
			if commits[i] == nil {
				return
			}
			l, err := logs[i], synced
			l.mu.Lock()
			defer l.mu.Unlock()
			if err == nil {
				err = step(i, l)
			}
			if err != nil {
				commits[i], errs[i] = nil, l.failed("close", err)
			}
		})
	}
	afterSync(func(i int, l *Log) error {
		if err := commits[i](); err != nil {
			return err
		}
		l.saveManifestLocked()
		return nil
	})
	afterSync(func(_ int, l *Log) error {
		l.flushedLocked(l.end.Load())
		return nil
	})
	return errs
}

// stageLocked writes all state without syncing it. The caller holds both locks.
func (l *Log) stageLocked() (commit func() error, err error) {
	if err := l.writeFinalLocked(); err != nil {
		return nil, err
	}
	return l.epochs.Stage(l.end.Load())
}

// inParallel calls do for 0 to n-1, on one goroutine for each CPU.
func inParallel(n int, do func(i int)) {
	var wait sync.WaitGroup
	workers := runtime.GOMAXPROCS(0)
	for worker := range workers {
		wait.Go(func() {
			for i := worker; i < n; i += workers {
				do(i)
			}
		})
	}
	wait.Wait()
}
