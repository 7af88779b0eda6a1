package storms

// The files of a long job, and the time that the disk needs for them without a broker.

import (
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"sluice/compat-tests/sluicetest"
)

// segments lists a topic's log files on a node (from 1), by partition and offset.
func (c *jobCluster) segments(node int, topic string) []string {
	names, err := filepath.Glob(filepath.Join(c.nodes[node-1].dataDir, topic+"-*", "*.log"))
	must(c, err)
	return names
}

func (c *jobCluster) awaitRemoval(node int, topic string) {
	sluicetest.Until(c, patience, "the removal of "+topic, func() bool { return len(c.segments(node, topic)) == 0 })
}

// evict removes files from the page cache. The kernel drops only clean pages, so it syncs them first.
func (c *jobCluster) evict(names []string) {
	for _, name := range names {
		f, err := os.Open(name)
		must(c, err)
		must(c, errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close()))
	}
}

func (c *jobCluster) concatenate(to io.Writer, names []string) {
	buffer := make([]byte, 1<<20)
	for _, name := range names {
		f, err := os.Open(name)
		must(c, err)
		// The wrappers make the copy use the buffer. Some file systems would only share the blocks.
		_, err = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{f}, buffer)
		must(c, errors.Join(err, f.Close()))
	}
}

// timeToRead reads files from the disk, one after the other.
func (c *jobCluster) timeToRead(names []string) time.Duration {
	c.evict(names)
	began := time.Now()
	c.concatenate(io.Discard, names)
	return time.Since(began)
}

// timeToCopy reads files from the disk, and writes and syncs a copy.
func (c *jobCluster) timeToCopy(names []string) time.Duration {
	c.evict(names)
	f, err := os.Create(filepath.Join(c.TempDir(), "copy"))
	must(c, err)
	began := time.Now()
	c.concatenate(f, names)
	must(c, f.Sync())
	took := time.Since(began)
	must(c, errors.Join(f.Close(), os.Remove(f.Name())))
	return took
}

func (c *jobCluster) checkReplicasEqual(topic string) {
	leader, follower := crc32.NewIEEE(), crc32.NewIEEE()
	c.concatenate(leader, c.segments(1, topic))
	c.concatenate(follower, c.segments(2, topic))
	if leader.Sum32() != follower.Sum32() || len(c.segments(2, topic)) == 0 {
		c.Fatalf("the replicas of %s differ", topic)
	}
}
