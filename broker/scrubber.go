package broker

import (
	"sluice/internal/scrub"
	"sluice/replication/replica"
)

// newScrubber uses the system clock: its rate limit protects a real disk.
func (b *Broker) newScrubber() *scrub.Scrubber {
	return replica.AttachScrubber(b.replicas, scrub.Options{
		Request: b.newPeers("repair").Request,
		Config: func() scrub.Config {
			c := b.settings.Broker()
			return scrub.Config{IntervalMs: c.ScrubIntervalMs, BytesPerSecond: c.ScrubBytesPerSecond}
		},
		FS: b.fs, Dir: b.dirs[0].Path(), Log: b.log.Named("scrubber"),
	})
}
