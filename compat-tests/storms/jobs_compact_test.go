package storms

// The long jobs of the log cleaner.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
	"sluice/protocol/record"
)

const (
	tableTopic       = "table"
	tableKeys        = 10_000_000
	recordsPerBatch  = 500
	updatesPerSecond = 250_000
)

// A keyedLog is a topic of one partition whose keys are numbers.
type keyedLog struct {
	*jobCluster
	leader *leaderConn
	value  []byte  // of every record
	latest []int64 // the offset of each key's last record
	end    int64   // the log end offset
}

// newKeyedLog writes each key twice, in random order, to a topic that is not compacted yet.
func (c *jobCluster) newKeyedLog(keys, valueBytes int) *keyedLog {
	c.createTopic(tableTopic, 1, 1)
	c.setConfig(tableTopic, "segment.bytes", scaled(128<<20))
	c.setConfig(tableTopic, "segment.ms", time.Hour.Milliseconds())
	c.setConfig(tableTopic, "min.cleanable.dirty.ratio", 0)
	log := &keyedLog{jobCluster: c, leader: c.dialLeader(), value: make([]byte, valueBytes), latest: make([]int64, keys)}
	for batch := range slices.Chunk(rand.New(rand.NewPCG(1, 1)).Perm(2*keys), recordsPerBatch) {
		log.write(batch, time.Now().Add(-2*time.Hour))
	}
	log.write([]int{0}, time.Now()) // rolls the segment, so that all other records can be compacted
	return log
}

// The cleaner's offset map must fit beside a coordinator's offsets in every pass.
func TestCompactionBesideOffsets(t *testing.T) {
	requireCgroup(t)
	c := startJobCluster(t, "sluice", false, nil)
	const keys, groups = 4_000_000, 300 // 120 MiB of offsets, which is below the doctor's warning
	log := c.newKeyedLog(keys, 1)
	check := c.commitOffsets(groups, 4096)
	c.reassign("__consumer_offsets", coordinatorPartitions, 1)
	c.awaitLoads(c.client.Broker(1), check)
	if resident := procField(t, c.nodes[0].PID(), "status", "RssAnon") >> 10; resident < 120 {
		t.Fatalf("the node holds only %d MiB", resident)
	}
	c.setConfig(tableTopic, "cleanup.policy", "compact")
	log.awaitDirtyRatio(0)
	if peak := ownPeakMiB(t, c.nodes[0].brokerProcess.(*sluicetest.Process)); peak > containerMiB*15/16 {
		t.Errorf("the node has used %d MiB beside its binary", peak)
	}
	log.check(keys + 1)
}

func (c *jobCluster) compact() {
	keys := scaled(tableKeys)
	log := c.newKeyedLog(keys, 100)
	dirty := c.segments(1, tableTopic)
	disk := min(c.timeToRead(dirty), c.timeToRead(dirty)) // as in measure
	c.evict(dirty)
	c.measure(fmt.Sprintf("compact %g million keys", float64(keys)/1e6), func() {
		c.setConfig(tableTopic, "cleanup.policy", "compact")
		log.awaitDirtyRatio(0)
	}, func() time.Duration { return disk + c.timeToCopy(c.segments(1, tableTopic)) })
	log.check(keys + 1)
}

func (c *jobCluster) keepCompacted() {
	keys := scaled(tableKeys)
	log := c.newKeyedLog(keys, 100)
	c.setConfig(tableTopic, "cleanup.policy", "compact")
	log.awaitDirtyRatio(0)

	const defaultRatio = 0.5
	c.setConfig(tableTopic, "min.cleanable.dirty.ratio", defaultRatio)
	updates := rand.New(rand.NewPCG(2, 2)).Perm(2 * keys)
	c.measure(fmt.Sprintf("keep %g million keys compacted", float64(keys)/1e6), func() {
		const interval = time.Second * recordsPerBatch / updatesPerSecond
		due, tick := time.Now(), time.Tick(interval)
		for batch := range slices.Chunk(updates, recordsPerBatch) {
			for time.Now().Before(due) {
				<-tick
			}
			log.write(batch, due)
			due = due.Add(interval)
		}
		log.awaitDirtyRatio(defaultRatio)
	}, nil)
	log.check(keys * 5 / 2) // as many dirty records as clean ones, and some segments that count as neither
}

// write appends one batch, with a record for each number modulo the count of keys.
func (l *keyedLog) write(numbers []int, at time.Time) {
	builder := record.NewBuilder(record.Unattributed())
	for _, n := range numbers {
		key := n % len(l.latest)
		builder.Add(record.Record{TimestampMs: at.UnixMilli(), Key: []byte(strconv.Itoa(key)), Value: l.value})
		l.latest[key] = l.end
		l.end++
	}
	batch, err := builder.Build()
	must(l, err)
	l.leader.produce(tableTopic, 1, batch)
}

var cleanerCheckpoint = regexp.MustCompile(tableTopic + ` 0 (\d+)`)

// awaitDirtyRatio waits until the cleaner has no more work. As in both brokers, the segment with the first
// dirty offset counts as clean and as dirty.
func (l *keyedLog) awaitDirtyRatio(ratio float64) {
	l.await(func(context.Context) error {
		text, err := os.ReadFile(filepath.Join(l.nodes[0].dataDir, "cleaner-offset-checkpoint"))
		if err != nil {
			return err
		}
		match := cleanerCheckpoint.FindSubmatch(text)
		if match == nil {
			return fmt.Errorf("the checkpoint is %q", text)
		}
		firstDirty := fmt.Sprintf("%020s.log", match[1])
		var clean, dirty float64
		segments, err := filepath.Glob(filepath.Join(l.nodes[0].dataDir, tableTopic+"-0", "*.log*"))
		must(l, err)
		segments = slices.DeleteFunc(segments, func(name string) bool { return filepath.Ext(name) == ".deleted" })
		// During a swap, dirty segments are missing from the list.
		if slices.ContainsFunc(segments, func(name string) bool { return filepath.Ext(name) != ".log" }) {
			return errors.New("a compaction is in progress")
		}
		for i, next := range segments[1:] {
			info, err := os.Stat(segments[i])
			if err != nil {
				return err
			}
			if info.Name() < firstDirty {
				clean += float64(info.Size())
			}
			if filepath.Base(next) > firstDirty {
				dirty += float64(info.Size())
			}
		}
		if dirty > ratio*(clean+dirty) {
			return fmt.Errorf("%.0f bytes are clean and %.0f dirty", clean, dirty)
		}
		return nil
	})
}

// check expects the last record of every key, among at most so many records.
func (l *keyedLog) check(most int) {
	var records, latest int
	l.leader.consume(tableTopic, 1, l.end, func(b record.Batch) {
		for r, err := range b.Records(len(b)) {
			key, keyErr := strconv.Atoi(string(r.Key))
			if err != nil || keyErr != nil {
				l.Fatal(err, keyErr)
			}
			records++
			if r.Offset == l.latest[key] {
				latest++
			}
		}
	})
	l.Logf("%d records remain", records)
	if latest != len(l.latest) || records > most {
		l.Fatalf("%d of %d keys have their last record; want all, in at most %d records", latest, len(l.latest), most)
	}
}
