package addon

import (
	"context"
	"crypto/tls"
	"os"
	"slices"
	"strings"

	"go.uber.org/zap"

	"sluice/broker/api/refusal"
	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/coordinator/group"
	"sluice/broker/metrics"
	"sluice/broker/metrics/activity"
	"sluice/broker/metrics/telemetry"
	"sluice/broker/peer/localclient"
	"sluice/broker/peer/topiclog"
	"sluice/broker/security/audit"
	"sluice/broker/security/authn"
	"sluice/broker/security/authz"
	"sluice/broker/security/ssl"
	"sluice/broker/server"
	"sluice/broker/share"
	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/internal/wake"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/replication/replica"
	"sluice/storage/vfs"
)

// Host is what a node of any role offers. It is safe for concurrent use.
type Host interface {
	// Environment may be called at any time. The other methods are for the functions in Parts.
	Environment() Environment
	// Config returns the effective configuration, with the dynamic configs applied.
	Config() *config.Broker
	// Image returns the latest committed metadata, which the replicas may not have applied yet.
	Image() *metadata.Image
	// Controller returns the node's own member of the quorum. Its Do succeeds only on the active one.
	Controller() Controller
	// Replicas returns nil unless the node is a broker that has opened and leads its partitions. The first
	// step of a service can precede that.
	Replicas() *replica.Set
	// Running reports whether the node has started, and has neither failed nor begun to hand over its
	// partitions.
	Running() bool
}

// Controller is a member of the metadata quorum.
type Controller interface {
	backend.Controller
	Active() bool
	Voters() quorum.VoterSet
}

// Environment is what does not change while a node runs.
type Environment struct {
	ID      metadata.BrokerID
	Static  *config.Broker // without the dynamic configs
	Version string
	// Dev is the dev profile, and Ephemeral means that FS is in memory.
	Dev, Ephemeral bool

	FS          vfs.FS
	LogDirs     []string
	MetadataDir string
	Environ     []string // as from os.Environ
	// Dial reaches the network without TLS or a login, and Dialer reaches the named listener of other nodes
	// with those of this node. A nil dialer is plain TCP.
	Dial   ssl.Dialer
	Dialer func(listener string) ssl.Dialer

	// Clock is the time of the logs. ExpiryClock is that of the coordinators and share partitions, which
	// `sluice clock advance` moves.
	Clock, ExpiryClock clock.Clock
	Memory             *memory.Accountant
	// Prepared closes once every Parts.Prepare in this process has run. With nil, clients need not wait.
	Prepared <-chan struct{}
	Log      *zap.Logger
}

// Getenv reads Environ, and the process's environment for what that lacks.
func (e Environment) Getenv(name string) string {
	for _, entry := range slices.Backward(e.Environ) {
		if value, found := strings.CutPrefix(entry, name+"="); found {
			return value
		}
	}
	return os.Getenv(name)
}

// Broker is what a node with that role offers besides. Parts.Open may keep any of it, but the broker
// serves requests only from the time that the services start.
type Broker struct {
	ClusterID string
	// Crashed means that the logs were not closed, as after a kill or in a snapshot of a running node.
	Crashed bool
	// Topic and ReplicaTopic return the effective configs of a topic, in the forms of two layers.
	Topic        func(name string) *config.Topic
	ReplicaTopic func(name string) *replica.TopicConfig
	// AppliedImage returns the metadata that the replicas have applied. Parts.Apply must not call it.
	AppliedImage func() *metadata.Image
	// CatchUp waits for all that the controller has committed.
	CatchUp func(context.Context) error

	// InCluster reports whether the broker is started and unfenced, and has heard from the controller within its
	// session. One that is cut off never learns that it is fenced.
	InCluster func() bool
	// Channel reaches the active controller.
	Channel backend.Channel
	// Connect returns new connections to all brokers, including this one. use names them. Each component has
	// its own, because a slow response delays all later ones on its connection.
	Connect func(use string) backend.Peers
	// Clients reaches the brokers on behalf of a user.
	Clients *localclient.Brokers

	// ProducerID returns an unused ID. Without one, it returns false and asks the controller for more.
	ProducerID func() (record.ProducerID, bool)

	Replicas *replica.Set
	// EnsureTopic creates an internal topic unless it exists, and Partition returns the log in one.
	EnsureTopic func(ctx context.Context, topic string) error
	Partition   func(topic, use string) topiclog.Partition
	// AwaitBrokers precedes the creation of a topic with the default replication factor.
	AwaitBrokers func(context.Context)
	// State has the progress of services. StateChanged is notified when this broker, as its leader, has
	// updated it; only one add-on may wait for that.
	State        *topiclog.Table
	StateChanged wake.Signal

	Web     Web
	Monitor Monitor
	// Go runs work that cannot wait for the services to start. Its context ends when the node closes.
	Go func(work func(context.Context))
}

// Monitor is what an add-on can watch of a broker.
type Monitor struct {
	Metrics     *metrics.Broker
	Activity    *activity.Monitor
	Connections func() []server.ConnSnapshot
	Telemetry   *telemetry.Service
	Shares      *share.Leader
	// NewLull and NewCommitFeed return state for one goroutine.
	NewLull       func() *share.Lull
	NewCommitFeed func() CommitFeed
}

// A CommitFeed visits the groups whose offsets have changed since its last call, or all of them.
type CommitFeed func(all bool, visit func(group string, offsets []group.Progress))

// Web is what the server of an Endpoint shares with the node's other listeners.
type Web struct {
	Authenticator *authn.Authenticator
	Authorizer    *authz.Authorizer // nil allows everything
	Audit         *audit.Log        // may be nil
	Refusals      *refusal.Log
	// TLS returns the TLS of a Kafka listener, or nil.
	TLS            func(listener string) *tls.Config
	MaxConnections int
}
