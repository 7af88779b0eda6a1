package node

// This file connects the watch over the disks to the parts that act on its decisions.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sluice/broker/config"
	"sluice/broker/node/datadir"
	"sluice/broker/node/diskwatch"
	"sluice/broker/node/lifecycle"
	"sluice/replication/metadata"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// timeDisks returns the node's file system with its directories timed. Memory needs no timing.
func (n *Node) timeDisks() vfs.FS {
	if n.options.Ephemeral {
		n.timed = vfs.NewTimed(n.fs, nil, nil)
		return n.fs
	}
	dirs := datadir.All(n.static, false)
	if !n.static.IsBroker {
		_, metadataDir := datadir.Directories(n.static, false)
		dirs = []string{metadataDir}
	}
	n.timed = vfs.NewTimed(n.fs, dirs, n.metrics.SyncObserver)
	return n.timed
}

func (n *Node) logDir(path string) *logdir.Dir {
	if i := slices.IndexFunc(n.dirs, func(d *logdir.Dir) bool { return d.Path() == path }); i >= 0 {
		return n.dirs[i]
	}
	return nil
}

// newDisks follows datadir.Open. Without fast failover there are no pulses, so the watch knows no other
// node and only observes.
func (n *Node) newDisks(metadataDir string) *lifecycle.Disks {
	var dirs []diskwatch.Dir
	for _, t := range n.timed.Timers() {
		dir := diskwatch.Dir{Metadata: t.Dir() == metadataDir}
		if d := n.logDir(t.Dir()); d != nil {
			dir.ID = d.ID()
		}
		dirs = append(dirs, dir)
	}
	return lifecycle.NewDisks(lifecycle.DiskOptions{
		NodeID: n.nodeID(), TimeoutMs: cmp.Or(n.static.FailoverTimeoutMs, config.DefaultFailoverTimeoutMs), FS: n.timed, Dirs: dirs,
		Offline: func(dir string) bool {
			d := n.logDir(dir)
			return d != nil && d.Failure() != nil && dir != metadataDir
		},
		Probe:   func(dir string) { datadir.Probe(n.timed, dir) },
		Cluster: n.watchedCluster, Act: n.actOnDisks, NowMs: monotonicMs(), Log: n.log,
	})
}

// watchDisks runs the watch until the node has closed, since a stop needs it to tell a stall from a
// long flush.
func (n *Node) watchDisks() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.disks.Run(ctx)
	}()
	n.stopWatch = func() {
		cancel()
		<-done
	}
}

func (n *Node) watchedCluster() (c diskwatch.Cluster) {
	for _, v := range n.controller.Voters() {
		c.Voters = append(c.Voters, metadata.BrokerID(v.ID))
	}
	if n.hasStarted.Load() && n.role != nil {
		c.Image = n.controller.Image()
		c.MinInSync = n.minInSync
		if since := n.applyingSince.Load(); since != nil {
			c.ApplyingMs = time.Since(*since).Milliseconds()
		}
	}
	return c
}

func (n *Node) actOnDisks(d diskwatch.Decision, troubled bool) {
	n.changeStanding(func(s *standing) {
		if d.Resign {
			n.controller.StepDown(metadata.NoBroker)
		}
		s.disks = d.Stance
	})
	if troubled && n.pulses != nil && !n.currentStanding().shut {
		n.pulses.Hurry() // the replies tell of the other disks, and of a new controller
	}
}

// leftForDisk returns the reason if the broker has had itself fenced, or is about to.
func (n *Node) leftForDisk() error {
	if stance, cause := n.disks.Stance(); stance == diskwatch.Leave {
		return errors.New("the broker has handed over its partitions: " + cause)
	}
	return nil
}

const (
	// stopPatience is how long a disk may complete no sync before a stop gives up on it.
	stopPatience = 10 * time.Second
	// stopGrace is the least time that a step of a stop gets, for what needs no disk.
	stopGrace = 2 * time.Second
)

// unlessStalled returns the result of a step of a stop, or abandons the step on a stalled disk. The next
// start then recovers as after a crash, which loses nothing that was synced.
func (n *Node) unlessStalled(what string, step func() error) error {
	if n.disks == nil {
		return step()
	}
	done := make(chan error, 1)
	go func() { done <- step() }()
	check := time.NewTicker(stopGrace)
	defer check.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-check.C:
		}
		for i, t := range n.timed.Timers() {
			if _, silent := n.disks.Condition(i); silent >= stopPatience {
				return fmt.Errorf("gave up %s: the disk of %s has completed no write for %s", what, t.Dir(), silent.Round(time.Second))
			}
		}
	}
}
