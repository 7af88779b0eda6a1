// Package coordhost runs a broker's group, share and transaction coordinators. It gives each one
// its configuration and logs, and loads and unloads partitions as leadership moves.
//
// Invariants: a coordinator reads and writes a partition only at the leader epoch for which it
// was loaded, and appends with acks=all. Constructors receive every dependency, and none of them
// is a request handler.
//
// Concurrency: the metadata subscriber calls Apply from one goroutine, after the replica set has
// applied the same delta. The methods of the embedded runtimes are safe for concurrent use.
package coordhost

import (
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/node/liveconfig"
	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

// Node holds what every coordinator needs from its broker.
type Node struct {
	Settings *liveconfig.Settings
	Replicas *replica.Set
	Image    func() *metadata.Image
	Clock    clock.Clock
	Log      *zap.Logger
	Memory   *memory.Accountant // nil is no limit
	Dev      bool               // the node runs the dev profile
	Peers    backend.Peers      // only the group coordinator needs it
	// LostEpochEnd is that of group.Environment, and may be nil.
	LostEpochEnd func(topic uuid.UUID, partition int32, epoch record.LeaderEpoch) (t losswire.Takeover, found bool)
}
