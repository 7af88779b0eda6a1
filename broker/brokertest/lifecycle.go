package brokertest

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"sluice/broker/assembly"
	"sluice/broker/assembly/broker"
	"sluice/broker/security/ssl"
	"sluice/storage/vfs"
)

// This file starts, stops and crashes the nodes of a Separate cluster. Every start runs in the
// background, because a voter waits for a quorum, perhaps for ever.

// A run is the state of a node's latest start.
type run struct {
	starting  chan started       // not nil from launch until reap has taken the result
	abort     context.CancelFunc // ends the start; set with starting
	internals *assembly.Node     // set by reap; nil unless the start has succeeded
	exit      error              // why the start or the node has failed; cleared by launch
}

// started is the result of a start.
type started struct {
	node      *broker.Broker
	internals *assembly.Node
	err       error
}

// StartNodes starts the given nodes, or all, together and ends with Converge. It skips running nodes.
func (s *Separate) StartNodes(ids ...int32) {
	s.Helper()
	s.Must(s.TryStartNodes(ids...))
	s.Converge()
}

// TryStartNodes is StartNodes without Converge, for a start that may fail or a cluster that cannot converge.
func (s *Separate) TryStartNodes(ids ...int32) error {
	if len(ids) == 0 {
		ids = s.IDs()
	}
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	defer cancel()
	s.launch(ctx, ids)
	var failures []error
	for _, id := range ids {
		if s.Starting(id) {
			failures = append(failures, s.reap(id))
		}
	}
	s.connect()
	return errors.Join(failures...)
}

// Launch begins to start those of the given nodes that are stopped. Settle and StartNodes note the results.
func (s *Separate) Launch(ids ...int32) { s.launch(s.Context(), ids) }

func (s *Separate) launch(ctx context.Context, ids []int32) {
	for _, id := range ids {
		if !s.Stopped(id) {
			continue
		}
		var result started
		config := s.ConfigOnMachine(id)
		config.Hooks.Started = func(latest func() []*assembly.Node) { result.internals = latest()[0] }
		config.Properties = maps.Clone(config.Properties) // the test may change them while the node starts
		ctx, abort := context.WithCancel(ctx)
		starting := make(chan started, 1)
		s.runs[s.index(id)] = run{starting: starting, abort: abort}
		go func() {
			result.node, result.err = startNode(ctx, config)
			starting <- result
		}()
	}
}

// ConfigOnMachine is Config with the node's disk and connections, as a command on its machine has them.
func (s *Separate) ConfigOnMachine(id int32) broker.Config {
	config, route := s.Config(id), s.Route
	config.Hooks.Route = func(dial ssl.Dialer) ssl.Dialer {
		dial = s.links.Dialer(id, dial)
		if s.firewall != nil {
			dial = s.firewall.dialer(id, dial)
		}
		if route != nil {
			return route(dial)
		}
		return dial
	}
	switch {
	case s.Mount != nil:
		config.Hooks.Disk = s.Mount(id, s.Disks[s.index(id)])
	case s.Disks != nil:
		config.Hooks.Disk = s.Disks[s.index(id)]
	}
	return config
}

// reap waits for the end of a node's start, and returns its error.
func (s *Separate) reap(id int32) error {
	i := s.index(id)
	result := <-s.runs[i].starting
	s.runs[i].abort()
	s.runs[i] = run{internals: result.internals, exit: result.err}
	s.Nodes[i] = result.node
	return result.err
}

// Settle lets virtual time pass. It then notes the starts that have ended, and halts the nodes that
// have failed, as their processes would exit.
func (s *Separate) Settle(d time.Duration) {
	s.Helper()
	s.Pass(d)
	for i, id := range s.IDs() {
		if len(s.runs[i].starting) > 0 {
			_ = s.reap(id) // Exit has it
		}
		if n := s.Nodes[i]; n != nil && n.Err() != nil {
			s.runs[i].exit = n.Err()
			s.Halt(id)
		}
	}
}

// Starting reports whether a node has been launched, and the end of its start has not been noted.
func (s *Separate) Starting(id int32) bool { return s.runs[s.index(id)].starting != nil }

// Stopped reports whether a node neither runs nor starts.
func (s *Separate) Stopped(id int32) bool { return s.Node(id) == nil && !s.Starting(id) }

func (s *Separate) connectedNodes() (nodes []*assembly.Node) {
	for _, id := range s.IDs() {
		if s.Node(id) != nil && s.Internals(id).Running() && !s.Isolated(id) {
			nodes = append(nodes, s.Internals(id))
		}
	}
	return nodes
}

// Exit returns why a node's last start or run has failed, or nil.
func (s *Separate) Exit(id int32) error { return s.runs[s.index(id)].exit }

// StopNode stops a node cleanly, and keeps the standing clients away from it.
func (s *Separate) StopNode(id int32) {
	s.Helper()
	n := s.Node(id)
	s.Nodes[s.index(id)] = nil
	s.Must(n.Stop(s.Context()))
	s.avoidStoppedNodes()
}

// StopNodes closes all clients, and stops all running nodes cleanly. They stop serving in order while
// the quorum still runs, so the last one leads every partition at the end. The next StartNodes
// replaces the standing clients.
func (s *Separate) StopNodes() {
	s.Helper()
	s.Must(s.TryStopNodes())
}

// TryStopNodes is StopNodes for a stop that may fail.
func (s *Separate) TryStopNodes() error {
	s.Disconnect()
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	failures := make([]error, len(s.Nodes))
	for i, n := range s.Nodes {
		if n != nil {
			failures[i] = s.runs[i].internals.StopServing(ctx, true)
		}
	}
	var stopping sync.WaitGroup
	for i, n := range s.Nodes {
		if n != nil {
			stopping.Go(func() { failures[i] = errors.Join(failures[i], n.Stop(ctx)) })
		}
	}
	stopping.Wait()
	clear(s.Nodes)
	return errors.Join(failures...)
}

// Halt stops the given nodes in order, whether they start, run or have failed. Their logs are closed
// cleanly, even if they cannot hand over their leadership within Patience.
func (s *Separate) Halt(ids ...int32) {
	for _, id := range ids {
		s.halt(id, s.Patience)
	}
}

func (s *Separate) halt(id int32, patience time.Duration) {
	i := s.index(id)
	if s.Starting(id) {
		s.runs[i].abort()
		_ = s.reap(id)
		s.runs[i].exit = nil // the abort is no failure of the node
	}
	if n := s.Nodes[i]; n != nil {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		_ = n.Stop(ctx) // the hand-over fails without a quorum
		s.Nodes[i] = nil
	}
}

// haltAll does not wait for the hand-over of leadership, which has no quorum in the end.
func (s *Separate) haltAll(context.Context) error {
	for _, id := range slices.Backward(s.IDs()) {
		s.halt(id, 0)
	}
	return nil
}

// Crash kills the given nodes at the same instant: what they write or send from then on is lost. Their
// disks keep the writes that were not flushed. It needs NewOnDisks.
func (s *Separate) Crash(ids ...int32) { s.crash(vfs.CrashConfig{ProcessOnly: true}, ids) }

// CutPower is Crash for disks that keep only what is synced, and what random chooses of the rest. With
// nil, they keep none of that.
func (s *Separate) CutPower(random *rand.Rand, ids ...int32) {
	s.crash(vfs.CrashConfig{Rand: random}, ids)
}

func (s *Separate) crash(survivors vfs.CrashConfig, ids []int32) {
	// A record that is committed between two clones would be on the later disk alone, as if a majority
	// had lost it. That node would then rightly refuse to start.
	s.Quiesce()
	wasIsolated := map[int32]bool{}
	for _, id := range ids {
		wasIsolated[id] = s.Isolated(id)
		s.SetIsolated(id, true)
	}
	for _, id := range ids {
		s.Disks[s.index(id)] = s.Disk(id).CrashClone(survivors)
	}
	s.Halt(ids...) // the nodes still write to the originals
	for _, id := range ids {
		s.SetIsolated(id, wasIsolated[id])
	}
}

// noNode is the origin of the clients' connections. It is never isolated.
const noNode = -1

// SetIsolated cuts a node off from the other nodes and from Kafka clients, or connects it again. Unlike
// the test control, the isolation outlasts the node, and applies while it starts.
func (s *Separate) SetIsolated(id int32, isolated bool) { s.links.SetIsolated(id, isolated) }

// Isolated reports whether a node is cut off.
func (s *Separate) Isolated(id int32) bool { return s.links.Isolated(id) }
