package datadir

import (
	"os"
	"path"

	"sluice/storage/vfs"
)

// Probe syncs one block in dir, which shows whether its disk makes progress. It overwrites the start of
// the ReserveFile: that needs no space, and no commit of the file system's own journal, which would
// wait for the large writes of other files. A probe that fails shows nothing, so it has no result.
func Probe(fsys vfs.FS, dir string) {
	f, err := fsys.OpenFile(path.Join(dir, ReserveFile), os.O_WRONLY|os.O_CREATE|vfs.WriteThrough, 0o644)
	if err != nil {
		return
	}
	defer f.Close()
	if _, err := f.WriteAt(vfs.Aligned(vfs.BlockBytes), 0); err == nil {
		_ = f.Sync()
	}
}
