package repair

import (
	"errors"
	"fmt"
	"io"
	"path"

	"sluice/storage/checkpoint"
	"sluice/storage/journal"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// Open locks a log directory, replays its journal and lists its logs. Given a partition directory, it
// lists only that log. The caller closes the lock.
func Open(fsys vfs.FS, dir string) (logs []Log, lock io.Closer, err error) {
	if _, err := fsys.ReadDir(dir); err != nil {
		return nil, nil, err
	}
	only := ""
	if !isLogDirectory(fsys, dir) {
		if _, _, err := logdir.ParseDirName(path.Base(dir)); err != nil || !isLogDirectory(fsys, path.Dir(dir)) {
			return nil, nil, fmt.Errorf("%s is neither a log directory (it has no %s) nor a partition in one", dir, checkpoint.MetaPropertiesFile)
		}
		dir, only = path.Dir(dir), path.Base(dir)
	}
	lock, err = fsys.Lock(path.Join(dir, ".lock"))
	if errors.Is(err, vfs.ErrLocked) {
		err = fmt.Errorf("%s is %w: stop the broker first", dir, vfs.ErrLocked)
	}
	if err != nil {
		return nil, nil, err
	}
	// The next start would otherwise replay it over the repaired files.
	if _, err = journal.Replay(fsys, dir, false); err == nil {
		logs, err = list(fsys, dir, only)
	}
	if err != nil {
		return nil, nil, errors.Join(err, lock.Close())
	}
	return logs, lock, nil
}

func isLogDirectory(fsys vfs.FS, dir string) bool {
	_, err := fsys.Stat(path.Join(dir, checkpoint.MetaPropertiesFile))
	return err == nil
}

func list(fsys vfs.FS, dir, only string) (logs []Log, err error) {
	entries, err := fsys.ReadDir(dir)
	read := func(name string) map[checkpoint.TopicPartition]int64 {
		offsets, readErr := checkpoint.ReadOffsets(fsys, path.Join(dir, name))
		if !errors.As(readErr, new(*checkpoint.Corrupt)) { // a corrupt file counts as empty
			err = errors.Join(err, readErr)
		}
		return offsets
	}
	flushed, cleaned, start := read(checkpoint.RecoveryPointFile), read(checkpoint.CleanerOffsetFile), read(checkpoint.LogStartOffsetFile)
	for _, entry := range entries {
		tp, kind, err := logdir.ParseDirName(entry.Name())
		if err == nil && entry.IsDir() && kind == logdir.Current && (only == "" || only == entry.Name()) {
			logs = append(logs, Log{
				FS: fsys, Dir: path.Join(dir, entry.Name()), Partition: tp,
				RecoveryPoint: flushed[tp], CleanedTo: cleaned[tp], LogStartOffset: start[tp],
			})
		}
	}
	return logs, err
}
