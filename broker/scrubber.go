package broker

import (
	"sluice/replication/replica"
)

// newScrubber uses the system clock: its rate limit protects a real disk.
func (b *Broker) newScrubber() *replica.Scrubber {
	return replica.AttachScrubber(b.replicas, replica.ScrubOptions{
		Request: b.newPeers("repair").Request,
		Config: func() replica.ScrubConfig {
			c := b.settings.Broker()
			return replica.ScrubConfig{IntervalMs: c.ScrubIntervalMs, BytesPerSecond: c.ScrubBytesPerSecond}
		},
		FS: b.fs, Dir: b.dirs[0].Path(), Log: b.log.Named("scrubber"),
	})
}
