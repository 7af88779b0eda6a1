package host

import (
	"cmp"
	"context"
	"crypto/rand"
	"net"
	"runtime"
	"strings"
	"sync/atomic"

	"sluice/broker/addon"
	"sluice/broker/assembly"
	"sluice/broker/config"
	"sluice/broker/node"
	"sluice/broker/node/datadir"
	"sluice/internal/memory"
	"sluice/storage/vfs"
)

// Spec describes one node of a Host.
type Spec struct {
	// Options lack what the slot provides: InstanceID, Failure, Neighbours, Bound, AdminAddress,
	// Prepares and, unless it replaces the system's, FS.
	assembly.Options
	// Prebound holds listeners for the first run, by configured address.
	Prebound map[string]net.Listener
}

// Admin is a server that stays up while its node is stopped.
type Admin interface {
	// Open starts serving, as soon as the node's first run has bound its listeners.
	Open(first *assembly.Node) error
	// Address returns the HOST:PORT, or "" while it is not open.
	Address() string
	// Interrupt ends the requests in progress and refuses new ones.
	Interrupt()
	// Close stops serving. It may be called without Open.
	Close() error
}

// A Slot is the part of a node that outlives a restart.
type Slot struct {
	host  *Host
	spec  Spec  // immutable
	admin Admin // set before Start

	first   atomic.Pointer[assembly.Node] // set once the first run has bound its listeners
	started atomic.Pointer[assembly.Node] // the last run whose start succeeded; nil until one has
	// chosenPorts holds the addresses that the first run bound for an address with port 0, in order.
	// Only a starting node uses it, and starts do not overlap.
	chosenPorts map[string][]string
	restarting  atomic.Bool // from RestartLocked until that start ends

	// Guarded by the turn.
	attempt *startAttempt // the last restart; nil before one and after the next stop
	retired bool          // set by Retire, and never cleared
}

// startAttempt is a restart in the background.
type startAttempt struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error // set before done is closed
}

func newSlot(h *Host, spec Spec) *Slot {
	s := &Slot{host: h, chosenPorts: map[string][]string{}}
	spec.InstanceID = rand.Text()
	spec.AdminAddress = s.AdminAddress
	nodes := int64(max(1, spec.ClusterSize))
	spec.Static = spec.Static.WithRuntime(config.Runtime{
		MemoryBytes: memory.Available() / nodes, SoftMemoryBytes: memory.Limit() / nodes, Cores: runtime.GOMAXPROCS(0) / int(nodes),
	})
	if spec.Ephemeral {
		spec.FS = datadir.NewEphemeralFS(spec.Static.EphemeralMaxBytes)
	}
	spec.FS = cmp.Or(spec.FS, vfs.OS())
	spec.Failure = node.NewFailure()
	spec.Neighbours = h.neighbours
	s.spec = spec
	return s
}

// SetAdmin gives the slot its admin port. Call it before Host.Start.
func (s *Slot) SetAdmin(a Admin) { s.admin = a }

// AdminAddress returns the HOST:PORT of the admin port, or "" if it is off.
func (s *Slot) AdminAddress() string { return s.admin.Address() }

// ID is the node's id in the cluster.
func (s *Slot) ID() int32 { return s.spec.Static.NodeID }

// InstanceID tells this slot from any other that has used the same ports.
func (s *Slot) InstanceID() string { return s.spec.InstanceID }

// Options returns the options that all runs share. The caller must not modify them.
func (s *Slot) Options() *assembly.Options { return &s.spec.Options }

// Node returns the last run that has started, which may have stopped since. During the first start
// it returns the starting node, from the time that its admin port opens.
func (s *Slot) Node() *assembly.Node { return cmp.Or(s.started.Load(), s.first.Load()) }

// Nodes is Host.Nodes.
func (s *Slot) Nodes() []*assembly.Node { return s.host.Nodes() }

// ServingNode returns this slot's node if it is serving, or else another one of the host that is.
func (s *Slot) ServingNode() (*assembly.Node, error) {
	own := s.Node()
	err := own.Serving()
	if err == nil {
		return own, nil
	}
	for _, other := range s.host.Nodes() {
		if other.Serving() == nil {
			return other, nil
		}
	}
	return nil, err
}

// FreshestNode returns the serving node with the newest metadata, since others may be isolated.
func (s *Slot) FreshestNode() (*assembly.Node, error) {
	best, err := s.ServingNode()
	if err != nil {
		return nil, err
	}
	for _, n := range s.Nodes() {
		if n.Serving() == nil && n.Image().Offset() > best.Image().Offset() {
			best = n
		}
	}
	return best, nil
}

// ForAddons returns the slot as add-ons see it.
func (s *Slot) ForAddons() addon.Slot {
	return addon.Slot{
		Own:      func() addon.Node { return s.Node() },
		Freshest: func() (addon.Node, error) { return s.FreshestNode() },
		All:      func() []addon.Node { return assembly.ForAddons(s.Nodes()) },
	}
}

// start begins a new run of the node.
func (s *Slot) start(ctx context.Context) error {
	o := s.spec.Options
	var n *assembly.Node
	if s.first.Load() == nil {
		o.Listen = s.listenFirst
		o.Bound = func() error { return s.openAdmin(n) }
		// One node applies the set-up file, and a restart by the test controls keeps what a test has changed.
		o.Prepares = s == s.host.slots[0]
	} else {
		o.Listen = s.listenAgain
		o.Bound = func() error { return nil }
	}
	s.host.Instruments.Adapt(s, &o)
	n = assembly.New(o)
	if err := n.Start(ctx); err != nil {
		return err
	}
	s.started.Store(n)
	return nil
}

func (s *Slot) openAdmin(first *assembly.Node) error {
	s.first.Store(first) // before the admin port can ask for it
	return s.admin.Open(first)
}

// listenFirst binds a Kafka listener of the first run, and remembers the choice for port 0.
func (s *Slot) listenFirst(address string) (net.Listener, error) {
	if l, bound := s.spec.Prebound[address]; bound {
		return l, nil
	}
	l, err := s.spec.Listen(address)
	if err != nil {
		return nil, err
	}
	if host, free := strings.CutSuffix(address, ":0"); free {
		_, port, _ := net.SplitHostPort(l.Addr().String())
		s.chosenPorts[address] = append(s.chosenPorts[address], host+":"+port)
	}
	return l, nil
}

// listenAgain binds a Kafka listener after a restart, where port 0 means the port that it had before.
func (s *Slot) listenAgain(address string) (net.Listener, error) {
	chosen := s.chosenPorts[address]
	if len(chosen) == 0 {
		return s.spec.Listen(address)
	}
	s.chosenPorts[address] = append(chosen[1:], chosen[0]) // listeners may share an address
	return s.spec.Listen(chosen[0])
}

// Restarting reports whether a restart is in progress.
func (s *Slot) Restarting() bool { return s.restarting.Load() }

// UpLocked reports whether the node is running or restarting.
func (s *Slot) UpLocked() bool {
	if s.attempt != nil {
		select {
		case <-s.attempt.done:
		default:
			return true
		}
	}
	n := s.started.Load()
	return n != nil && n.Running()
}

// RestartableLocked reports whether the node has neither failed nor been retired.
func (s *Slot) RestartableLocked() bool { return !s.retired && s.spec.Failure.Err() == nil }

// RestartLocked starts the stopped node in the background, because it may have to wait for a quorum.
func (s *Slot) RestartLocked() {
	ctx, cancel := context.WithCancel(context.Background())
	attempt := &startAttempt{cancel: cancel, done: make(chan struct{})}
	s.attempt = attempt
	s.restarting.Store(true)
	go func() {
		defer close(attempt.done)
		defer s.restarting.Store(false)
		defer cancel()
		attempt.err = s.start(ctx)
	}()
}

// AwaitRestartLocked returns the result of the last restart, if there is one.
func (s *Slot) AwaitRestartLocked(ctx context.Context) error {
	if s.attempt == nil {
		return nil
	}
	select {
	case <-s.attempt.done:
		return s.attempt.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Slot) cancelRestartLocked() {
	if s.attempt != nil {
		s.attempt.cancel()
		<-s.attempt.done
		s.attempt = nil
	}
}

// retireLocked closes what outlives the runs.
func (s *Slot) retireLocked() error {
	if s.retired {
		return nil
	}
	s.retired = true
	return s.admin.Close()
}
