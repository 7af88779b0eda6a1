package controller

import (
	"cmp"
	"context"
	"io"
	"net"

	"go.uber.org/zap"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/transport"
	"sluice/storage/vfs"
)

// Options configure the metadata log, the quorum and the state machine.
type Options struct {
	FS vfs.FS // *vfs.Mem for an ephemeral node
	// Dir is the metadata log directory (metadata.log.dir), which holds __cluster_metadata-0. The
	// caller has it locked.
	Dir string
	// DirectoryID is the directory.id in that directory's meta.properties.
	DirectoryID uuid.UUID

	// Controller is set if the node has the controller role. Other nodes are observers.
	Controller bool
	// Voters is controller.quorum.voters; empty when the voters are in the log (kraft.version 1).
	Voters []transport.Node
	// BootstrapServers is controller.quorum.bootstrap.servers, HOST:PORT each.
	BootstrapServers []string
	// Listener is the first of controller.listener.names, on which quorum nodes reach each other.
	Listener string
	// Listeners are the node's advertised controller listeners. They are empty on a broker-only
	// node, and on a single voter without a controller listener.
	Listeners []record.VoterEndpoint
	// AutoJoin is controller.quorum.auto.join.enable.
	AutoJoin bool
	Timing   Timing

	// Machine configures the state machine. Its Voters and Random are taken from these options.
	Machine metadata.Settings
	// ProbeAfterMs is how long a broker may be silent before its listeners are probed; 0 disables
	// probes.
	ProbeAfterMs int64
	// Watcher enables the fast failover from brokers that the others do not reach. May be nil.
	Watcher Watcher
	// IncarnationID and Endpoints register the active controller when it has a listener.
	IncarnationID uuid.UUID
	Endpoints     []logrecord.Endpoint

	SegmentBytes int   // metadata.log.segment.bytes; 0 for Kafka's default
	SegmentMs    int64 // metadata.log.segment.ms; 0 for Kafka's default
	Snapshots    SnapshotPolicy

	Dial func(ctx context.Context, network, address string) (net.Conn, error) // to other nodes; nil for TCP
	// DialProbe is Dial without TLS or a login, which a broker's listeners may refuse. Nil means Dial.
	DialProbe func(ctx context.Context, network, address string) (net.Conn, error)
	// Connecting is the transport.Options.Connecting of the connections made with Dial.
	Connecting func(to transport.Node) (done func(error))
	// Network sends requests to other nodes. Nil means connections made with Dial.
	Network Network
	// Background runs work that must not block the quorum. Nil starts a goroutine.
	Background func(work func())
	Random     io.Reader
	NowMs      func() int64 // Unix time, for timestamps and their age
	// MonotonicMs measures sessions, elections and all other intervals. Nil means NowMs.
	MonotonicMs func() int64
	Log         *zap.Logger
}

// Timing is the quorum's part of the configuration, in milliseconds and bytes. Zero fields get
// Kafka's defaults.
type Timing struct {
	ElectionTimeoutMs     int64 // controller.quorum.election.timeout.ms
	FetchTimeoutMs        int64 // controller.quorum.fetch.timeout.ms
	BackoffMaxMs          int64 // controller.quorum.election.backoff.max.ms
	RequestTimeoutMs      int64 // controller.quorum.request.timeout.ms
	RetryBackoffMs        int64 // controller.quorum.retry.backoff.ms
	MaxIdleIntervalMs     int64 // metadata.max.idle.interval.ms; negative for never
	FetchMaxBytes         int32 // controller.quorum.fetch.max.bytes
	FetchSnapshotMaxBytes int32 // controller.quorum.fetch.snapshot.max.bytes
}

// SnapshotPolicy configures snapshot creation and metadata retention. Zero fields get Kafka's defaults.
type SnapshotPolicy struct {
	MaxNewRecordBytes int64 // metadata.log.max.record.bytes.between.snapshots
	MaxIntervalMs     int64 // metadata.log.max.snapshot.interval.ms; negative for never by time
	RetentionBytes    int64 // metadata.max.retention.bytes; negative for no limit
	RetentionMs       int64 // metadata.max.retention.ms; negative for no limit
}

// fetchMaxWaitMs is how long the leader may delay an empty fetch response, as in Kafka.
const fetchMaxWaitMs = 500

func (o *Options) setDefaults() {
	or := func(v *int64, otherwise int64) {
		if *v == 0 {
			*v = otherwise
		}
	}
	t, s := &o.Timing, &o.Snapshots
	or(&t.ElectionTimeoutMs, 1000)
	or(&t.FetchTimeoutMs, 2000)
	or(&t.BackoffMaxMs, 1000)
	or(&t.RequestTimeoutMs, 2000)
	or(&t.RetryBackoffMs, 20)
	or(&t.MaxIdleIntervalMs, 500)
	t.FetchMaxBytes = cmp.Or(t.FetchMaxBytes, 1<<20)
	t.FetchSnapshotMaxBytes = cmp.Or(t.FetchSnapshotMaxBytes, 1<<20)
	or(&s.MaxNewRecordBytes, 20<<20)
	or(&s.MaxIntervalMs, 3_600_000)
	or(&s.RetentionBytes, 100<<20)
	or(&s.RetentionMs, 7*24*3_600_000)
	o.Log = cmp.Or(o.Log, zap.NewNop())
	if o.MonotonicMs == nil {
		o.MonotonicMs = o.NowMs
	}
}
