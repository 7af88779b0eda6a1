package datadir

import (
	"cmp"

	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// closeLogs keeps other users out of the logs that Kafka or an earlier release has created in dir, and
// returns the first error. It leaves dir itself and its other entries alone, because they may be shared.
func closeLogs(fsys vfs.FS, dir string) error {
	entries, err := fsys.ReadDir(dir)
	for _, e := range entries {
		if _, _, notLog := logdir.ParseDirName(e.Name()); notLog == nil && e.IsDir() {
			err = cmp.Or(err, vfs.CloseToOthers(fsys, dir+"/"+e.Name()))
		}
	}
	return err
}
