package controller

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/storage/checkpoint"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// partitionDir is the metadata partition's directory name.
const partitionDir = metadata.ClusterMetadataTopic + "-0"

// topicID is the reserved id of the metadata topic.
var topicID = uuid.MetadataTopic

// Kafka's defaults for the metadata log.
const (
	defaultSegmentBytes = 1 << 30
	defaultSegmentMs    = 7 * 24 * 3600 * 1000
)

// Open loads the log. The node joins the quorum in Run. A single voter is already active, and has
// written its bootstrap records, when Open returns.
func Open(o Options) (*Controller, error) {
	o.setDefaults()
	o.Machine.Random = o.Random
	c := &Controller{
		options: o, log: o.Log, refused: logRefusals(o.Log), dir: o.Dir + "/" + partitionDir,
		requests: map[quorum.Token]func(quorum.Message){},
		queue:    make(chan *task, queueLength), calls: make(chan func(), maxRequests), closing: make(chan struct{}), stopped: make(chan struct{}),
		network: o.Network,
	}
	if c.network == nil {
		c.network = newTCPNetwork(o)
	}
	c.leader.Store(&leaderView{})
	c.stop = sync.OnceFunc(func() { close(c.stopped) })
	c.close = sync.OnceValue(c.closeOnce)
	if err := c.open(); err != nil {
		c.stop()
		c.network.Close()
		c.working.Wait()
		if c.partition != nil {
			err = errors.Join(err, c.closeLog())
		}
		return nil, fmt.Errorf("metadata log %s: %w", c.dir, err)
	}
	return c, nil
}

func (c *Controller) open() error {
	fsys := c.options.FS
	config, err := c.quorumConfig()
	if err != nil {
		return err
	}
	c.downtime.openedMs = c.options.NowMs()
	c.options.Machine.CurrentVoters = c.currentVoters
	if c.options.Watcher != nil {
		c.options.Machine.Excluded = c.options.Watcher.Excluded
		c.options.Machine.HasEnded = c.hasEnded
	}
	c.options.Machine.KRaft = kraft{c}
	c.machine = metadata.NewMachine(c.options.Machine)
	if err := c.discardDiverged(); err != nil {
		return err
	}
	if err := c.verify(); err != nil {
		return err
	}
	if err := makeDurableDir(fsys, c.dir); err != nil {
		return err
	}
	if err := c.identify(); err != nil {
		return err
	}
	hard, err := readQuorumState(fsys, c.dir, config.Voters)
	if err != nil {
		return err
	}
	c.bootstrap, err = c.bootstrapRecords()
	if err != nil {
		return err
	}
	if err := c.openPartition(); err != nil {
		return err
	}
	state, err := c.loadSnapshots()
	if err != nil {
		return err
	}
	c.published(c.machine.Publish(metadata.NoBroker), c.machine.Save())
	if err := c.scan(&state); err != nil {
		return err
	}
	// A member whose log was discarded as damaged gets the bootstrap records from the leader.
	rejoins := hard.Epoch > 0 && !c.options.soleVoter()
	if c.options.Controller && c.bootstrap == nil && state.EndOffset == 0 && !rejoins {
		return errNoBootstrap
	}
	if err := c.mark.open(fsys, c.dir); err != nil {
		return err
	}
	state.CommittedEnd = c.mark.offset
	c.core, err = quorum.New(config, hard, state, c.options.MonotonicMs())
	if err != nil {
		return err
	}
	return c.advance()
}

// quorumConfig builds the quorum core's configuration.
func (c *Controller) quorumConfig() (quorum.Config, error) {
	o := &c.options
	config := quorum.Config{
		ID: quorum.NodeID(o.Machine.NodeID), DirectoryID: o.DirectoryID, Listener: o.Listener, AutoJoin: o.AutoJoin,
		CompareCommitted: true, DeferWhenEmpty: true, FastFailover: o.Watcher != nil,
		ElectionTimeoutMs: o.Timing.ElectionTimeoutMs, FetchTimeoutMs: o.Timing.FetchTimeoutMs, BackoffMaxMs: o.Timing.BackoffMaxMs,
		RequestTimeoutMs: o.Timing.RequestTimeoutMs, RetryBackoffMs: o.Timing.RetryBackoffMs,
		FetchMaxBytes: o.Timing.FetchMaxBytes, FetchSnapshotMaxBytes: o.Timing.FetchSnapshotMaxBytes, FetchMaxWaitMs: fetchMaxWaitMs,
	}
	var seed [32]byte
	if _, err := io.ReadFull(o.Random, seed[:]); err != nil {
		return config, fmt.Errorf("randomness for elections: %w", err)
	}
	config.Random = rand.New(rand.NewChaCha8(seed)).Int64N
	if o.Controller {
		config.Endpoints = o.Listeners
	}
	var err error
	config.Voters, err = o.staticVoters()
	if err != nil {
		return config, err
	}
	if ids := config.Voters.IDs(); o.Controller && len(ids) > 0 && !slices.Contains(ids, config.ID) {
		return config, fmt.Errorf("controller.quorum.voters: the voters %v must include this controller (%d)", ids, config.ID)
	}
	for _, server := range o.BootstrapServers {
		address, err := parseAddress(server)
		if err != nil {
			return config, fmt.Errorf("controller.quorum.bootstrap.servers: %w", err)
		}
		config.Bootstrap = append(config.Bootstrap, address)
	}
	return config, nil
}

// staticVoters returns controller.quorum.voters.
func (o *Options) staticVoters() (quorum.VoterSet, error) {
	var voters []record.Voter
	for _, v := range o.Voters {
		if v.Port < 0 || v.Port > math.MaxUint16 {
			return nil, fmt.Errorf("controller.quorum.voters: node %d has port %d", v.ID, v.Port)
		}
		voters = append(voters, record.Voter{ID: v.ID, Endpoints: []record.VoterEndpoint{{Name: o.Listener, Host: v.Host, Port: uint16(v.Port)}}})
	}
	set, err := quorum.NewVoterSet(voters)
	if err != nil {
		return nil, fmt.Errorf("controller.quorum.voters: %w", err)
	}
	return set, nil
}

func parseAddress(s string) (quorum.Address, error) {
	host, port, err := net.SplitHostPort(s)
	if err != nil {
		return quorum.Address{}, err
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return quorum.Address{}, fmt.Errorf("%s: the port must be a number from 0 to 65535", s)
	}
	return quorum.Address{Host: host, Port: uint16(number)}, nil
}

// spareBytes is disk space reserved for the metadata log, so that the node keeps running when other
// partitions fill the disk. It suffices for a few thousand topics.
const spareBytes = 1 << 20

// cachedFiles is the size of the metadata log's own open-file cache. It must stay well below the
// descriptor reserve (vfs.FilesOfMetadata), which the cached files may have been taken from.
const cachedFiles = 4

func (c *Controller) openPartition() (err error) {
	config := partlog.DefaultConfig()
	config.SegmentBytes, config.SegmentMs = defaultSegmentBytes, defaultSegmentMs
	if c.options.SegmentBytes > 0 {
		config.SegmentBytes = c.options.SegmentBytes
	}
	if c.options.SegmentMs > 0 {
		config.SegmentMs = c.options.SegmentMs
	}
	config.MaxMessageBytes = maxBatchBytes
	config.Delete = false // only snapshots allow deleting from this log
	// Recover the whole log at every start: it is small, critical and read anyway.
	c.partition, err = partlog.Open(partlog.Options{
		FS: c.options.FS, Dir: c.dir, Config: config, NowMs: c.options.NowMs(), Progress: c.progress, SpareBytes: spareBytes,
		Handles: segment.NewHandles(cachedFiles),
	})
	return err
}

// continues reports whether the log continues from a snapshot. It does not if its tail was lost, or
// a crash after fetching a snapshot left the old log, too short or divergent.
func (c *Controller) continues(from quorum.SnapshotID) bool {
	end := c.partition.LogEndOffset()
	return end >= from.EndOffset && (end == c.partition.LogStartOffset() || c.partition.LatestEpoch() >= from.Epoch)
}

func (c *Controller) progress(r partlog.Recovery) {
	if r.TruncatedBytes > 0 || r.SegmentsDropped > 0 || r.Repaired != "" {
		c.log.Warn("metadata log repaired", zap.Int64("segment", r.SegmentBase), zap.Int64("truncated_bytes", r.TruncatedBytes),
			zap.Int("segments_dropped", r.SegmentsDropped), zap.String("repaired", r.Repaired))
	}
}

// identify checks or writes partition.metadata.
func (c *Controller) identify() error {
	err := checkTopicID(c.options.FS, c.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return checkpoint.WritePartitionMetadata(c.options.FS, c.dir, topicID)
	}
	return err
}

func checkTopicID(fsys vfs.FS, dir string) error {
	id, err := checkpoint.ReadPartitionMetadata(fsys, dir)
	if err == nil && id != topicID {
		return fmt.Errorf("%s/%s has topic id %s, not that of the metadata topic, %s", dir, checkpoint.PartitionMetadataFile, id, topicID)
	}
	return err
}

// loadSnapshots loads the newest snapshot into the machine, sets the log start offset and removes
// partial snapshots.
func (c *Controller) loadSnapshots() (state quorum.LogState, err error) {
	entries, err := c.options.FS.ReadDir(c.dir)
	if err != nil {
		return state, err
	}
	var ids []quorum.SnapshotID // ascending, as their names are
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), checkpointSuffix+partSuffix) {
			if err := c.options.FS.Remove(c.dir + "/" + e.Name()); err != nil {
				return state, err
			}
		}
		if id, ok := parseSnapshotName(e.Name()); ok {
			ids = append(ids, id)
		}
	}
	c.snapshots.lastMs, c.snapshots.nextMs = c.options.MonotonicMs(), math.MaxInt64
	for i, id := range ids {
		machine := c.machine
		if id.EndOffset == 0 || i < len(ids)-1 {
			machine = nil // older snapshots are only served to followers until they expire
		}
		loaded, err := loadSnapshot(c.options.FS, c.dir+"/"+snapshotName(id), id, machine)
		if err != nil {
			return state, err
		}
		state.Snapshots = append(state.Snapshots, id)
		state.Voters, state.Versions = loaded.state.Voters, loaded.state.Versions
		if id.EndOffset > 0 {
			c.snapshots.stored = append(c.snapshots.stored, storedSnapshot{id, loaded.bytes, loaded.lastTimestampMs})
			c.snapshots.lastTimestampMs = loaded.lastTimestampMs
			c.downtime.noteChange(loaded.lastTimestampMs)
		}
	}
	newest := c.snapshots.latestEnd()
	switch {
	case newest > 0 && !c.continues(c.snapshots.stored[len(c.snapshots.stored)-1].id):
		if err := c.partition.TruncateFullyAndStartAt(newest); err != nil {
			return state, err
		}
		last := c.snapshots.stored[len(c.snapshots.stored)-1:]
		state.Snapshots = []quorum.SnapshotID{last[0].id}
		return state, c.snapshots.keep(c, last)
	case c.partition.LogStartOffset() > newest:
		return state, fmt.Errorf("the log starts at offset %d, and there is no snapshot of the earlier records", c.partition.LogStartOffset())
	}
	// partlog does not persist a start offset inside a segment, so records before the first
	// snapshot may have reappeared.
	if len(state.Snapshots) > 0 && state.Snapshots[0].EndOffset > 0 && c.partition.LogStartOffset() < state.Snapshots[0].EndOffset {
		if err := c.partition.AdvanceLogStartOffset(state.Snapshots[0].EndOffset); err != nil {
			return state, err
		}
	}
	c.snapshots.plan(c)
	return state, nil
}
