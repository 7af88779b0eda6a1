package datadir

import (
	"errors"
	"fmt"
	"io/fs"

	"sluice/broker/config"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// CheckRestart returns why a running node could not open its directories again. Open files hide a
// directory that has been deleted or unmounted. A log directory that fails in another way only goes
// offline.
func CheckRestart(fsys vfs.FS, c *config.Broker, ephemeral bool) error {
	dirs, metadataDir := Directories(c, ephemeral)
	for _, dir := range withMetadataDir(dirs, metadataDir) {
		_, err := checkpoint.ReadMetaProperties(fsys, dir)
		if errors.Is(err, fs.ErrNotExist) || err != nil && dir == metadataDir {
			return fmt.Errorf("the directory %s has no readable meta.properties: %w", dir, err)
		}
	}
	return nil
}
