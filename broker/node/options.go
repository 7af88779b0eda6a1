package node

import (
	"net"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/security/authn"
	"sluice/broker/security/ssl"
	"sluice/broker/share"
	"sluice/broker/testhook/cleared"
	"sluice/broker/testhook/fault"
	"sluice/broker/testhook/fetching"
	"sluice/broker/testhook/trace"
	"sluice/internal/clock"
	"sluice/replication/fetcher"
	"sluice/storage/vfs"
)

// Options are a node's settings and its ways to the outside. Those without a comment have the
// meaning of the same field of broker.Config.
type Options struct {
	Static                       *config.Broker // the loaded configuration
	Dev, AutoFormat, Ephemeral   bool
	ClusterID, Version           string
	Environ                      []string // as from os.Environ
	Users                        []authn.StaticUser
	PublishedPort, ForwardedPort int
	Log                          *zap.Logger
	LogLevel                     *zap.AtomicLevel
	// InstanceID is the value of report.InstanceID.
	InstanceID string
	// Prepares is set in one start of one node of a process. That waits for the other brokers, runs
	// each addon.Parts.Prepare, and then closes Prepared. Until then the nodes are not ready, and keep
	// clients waiting. With nil they do not wait.
	Prepares bool
	Prepared chan struct{}
	// ClusterSize is the number of nodes if this process runs them all as one cluster, and otherwise 0.
	ClusterSize int

	Clock         clock.Clock // nil is the system's
	FS            vfs.FS
	Listen        func(address string) (net.Listener, error)
	Dial          ssl.Dialer // to other nodes, below TLS and SASL; nil is plain TCP
	MemoryNetwork bool       // Listen and Dial do not use the system's network

	Failure    *Failure
	Neighbours func() []*Node // the started nodes of this process, stopped ones included
	// Bound is called once the directories are locked and the listeners bound. That is before
	// recovery, so that an admin port can report its progress. An error ends the start.
	Bound func() error
	// AdminAddress returns the HOST:PORT of the admin port after Bound, or "".
	AdminAddress func() string

	Test TestHooks
}

// TestHooks are the points at which the test controls act on a node. The zero value changes nothing.
type TestHooks struct {
	Faults *fault.Set
	Trace  *trace.Hub
	// Cleared has the offsets up to which a reset that keeps clients has emptied the partitions.
	Cleared *cleared.Set
	// Fetching records which consumers have begun to fetch.
	Fetching *fetching.Set
	// NextProducerID is a lower bound on the producer IDs that the node may still hand out.
	NextProducerID *atomic.Int64
	// ExpiryClock replaces Options.Clock for the coordinators and share partitions. LogTime relates
	// it to the timestamps of records.
	ExpiryClock clock.Clock
	LogTime     share.LogTime
	// WrapFetcher wraps a follower's connection to a leader.
	WrapFetcher func(fetcher.Client) fetcher.Client
}

// Failure is the first fatal error of a node. It outlives a restart. It is safe for concurrent use.
type Failure struct {
	once     sync.Once
	happened chan struct{}
	err      error // set before happened is closed
}

// NewFailure returns a Failure that has not happened.
func NewFailure() *Failure { return &Failure{happened: make(chan struct{})} }

// Happened is closed on a fatal error.
func (f *Failure) Happened() <-chan struct{} { return f.happened }

// Err returns the fatal error, or nil if there is none.
func (f *Failure) Err() error {
	select {
	case <-f.happened:
		return f.err
	default:
		return nil
	}
}

// record keeps the first error. For that one, it calls first before anyone can see it.
func (f *Failure) record(err error, first func()) {
	f.once.Do(func() {
		first()
		f.err = err
		close(f.happened)
	})
}
