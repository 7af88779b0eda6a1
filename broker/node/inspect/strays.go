package inspect

import (
	"path"
	"strings"

	"sluice/protocol/ext/report"
	"sluice/replication/replica"
	"sluice/storage/logdir"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Strays finds the stray partitions with records. It reads the disks, because the operator deletes
// such directories without telling the broker. It leaves out what it cannot read.
func Strays(fsys vfs.FS, dirs []replica.DirectoryState) (found report.Strays) {
	for _, d := range dirs {
		if d.Offline != nil { // a failed disk may block its reader
			continue
		}
		entries, _ := fsys.ReadDir(d.Path)
		for _, e := range entries {
			_, kind, err := logdir.ParseDirName(e.Name())
			if err != nil || kind != logdir.Stray || logdir.IsTruncated(e.Name()) { // truncated records expire
				continue
			}
			stray := path.Join(d.Path, e.Name())
			if bytes := recordBytes(fsys, stray); bytes > 0 {
				found.Add(stray)
				found.Bytes += bytes
			}
		}
	}
	return found
}

// recordBytes does not descend, so it is 0 for the test controls' store of snapshots, which is named
// like a stray partition.
func recordBytes(fsys vfs.FS, dir string) (bytes int64) {
	files, _ := fsys.ReadDir(dir)
	for _, f := range files {
		if !strings.HasSuffix(f.Name(), segment.LogSuffix) {
			continue
		}
		if info, err := f.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}
