package controller

// A salvage on the only voter loses allocations of IDs for good. The controller cannot append while it
// opens its log, so a file remembers that until the next activation has committed the skip.

import (
	"errors"
	"io/fs"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/replication/metadata"
)

const skipIDsFile = "skip-ids"

// noteLostIDs precedes the salvage, or a crash in between would forget the loss.
func (c *Controller) noteLostIDs(s *survey) error {
	// A dynamic quorum has no configured voters, and its size is not known yet.
	if !c.options.Controller || len(c.options.Voters) > 1 || s.keepsAllCommitted() {
		return nil
	}
	return errors.Join(concatenate(c.options.FS, c.dir+"/"+skipIDsFile, nil), c.options.FS.SyncDir(c.dir))
}

// skipLostIDs is part of the activation.
func (c *Controller) skipLostIDs() error {
	fsys, name := c.options.FS, c.dir+"/"+skipIDsFile
	_, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if len(c.currentVoters()) > 1 { // this node has fetched the records again
		return fsys.Remove(name)
	}
	committed := func(_ kmsg.Response, err error) {
		if err == nil {
			err = fsys.Remove(name)
		}
		if err != nil {
			c.log.Warn("the next activation will skip producer and schema IDs again", zap.Error(err))
		}
	}
	return c.commit([]*task{{op: metadata.SkipLostProducerIDs(), respond: committed}})
}

// downtime tells whether the whole cluster has been down, and for how long. Nothing distinguishes that from a
// restore of all disks, after which the producers of the lost time may still run with their IDs.
type downtime struct {
	openedMs  int64 // when this controller started
	changedMs int64 // the time of the last committed change of the metadata; 0 in a new cluster
}

func (d *downtime) noteChange(timestampMs int64) { d.changedMs = max(d.changedMs, timestampMs) }

// lengthMs returns 0 if the metadata has changed since this controller started. The skip of IDs is such a
// change, so no other controller repeats it.
func (d *downtime) lengthMs(nowMs int64) int64 {
	if d.changedMs == 0 || d.changedMs >= d.openedMs {
		return 0
	}
	return nowMs - d.changedMs
}
