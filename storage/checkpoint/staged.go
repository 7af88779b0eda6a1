package checkpoint

import (
	"errors"
	"os"

	"sluice/storage/vfs"
)

// Stage writes the next content of a file under a temporary name, and syncs nothing. The caller
// makes it durable, calls commit to replace the file, and then makes the name durable.
func Stage(fsys vfs.FS, name string, content []byte) (commit func() error, err error) {
	temporary := name + temporarySuffix
	if err := writeUnsynced(fsys, temporary, content); err != nil {
		return nil, err
	}
	return func() error { return fsys.Rename(temporary, name) }, nil
}

func writeUnsynced(fsys vfs.FS, name string, content []byte) error {
	f, err := fsys.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	return errors.Join(err, f.Close())
}
