package reassign

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/internal/retry"
)

// moveBackoff is the delay between attempts to move a replica that its broker does not have yet.
const moveBackoff = 100 * time.Millisecond

// Replica is a partition on a broker.
type Replica struct {
	Topic     string
	Partition int32
	Broker    int32
}

// String returns Kafka's form, TOPIC-PARTITION-BROKER.
func (r Replica) String() string { return fmt.Sprintf("%s-%d-%d", r.Topic, r.Partition, r.Broker) }

// Move asks for a replica in a log directory.
type Move struct {
	Replica
	Dir string
}

// Location is a replica's directory, and the one that it is being copied to, if any.
type Location struct{ Current, Future string }

// Locate returns where the replicas of the partitions are. If only some brokers fail, it returns
// the other brokers' replicas with an error.
func Locate(ctx context.Context, cl *kgo.Client, partitions kadm.TopicsSet) (map[Replica]Location, error) {
	if len(partitions) == 0 { // kadm would describe all of them
		return nil, nil
	}
	described, err := kadm.NewClient(cl).DescribeAllLogDirs(ctx, partitions)
	locations := map[Replica]Location{}
	for _, dir := range described.Sorted() {
		for _, p := range dir.Topics.Sorted() {
			replica := Replica{p.Topic, p.Partition, dir.Broker}
			location := locations[replica]
			if p.IsFuture {
				location.Future = dir.Dir
			} else {
				location.Current = dir.Dir
			}
			locations[replica] = location
		}
	}
	return locations, client.Failed("describe the log directories", err, "")
}

// StartMove starts a move. It waits until ctx ends for a reassignment to create the replica. A move
// to the current directory cancels the replica's move in progress.
func StartMove(ctx context.Context, cl *kgo.Client, m Move) error {
	request := kadm.AlterReplicaLogDirsReq{m.Dir: {m.Topic: {m.Partition: {}}}}
	absent := func(err error) bool {
		return errors.Is(err, kerr.ReplicaNotAvailable) || errors.Is(err, kerr.NotLeaderForPartition)
	}
	err := retry.Every(moveBackoff).Do(ctx, absent, func() error {
		results, err := kadm.NewClient(cl).AlterBrokerReplicaLogDirs(ctx, m.Broker, request)
		for _, result := range results.Sorted() {
			err = cmp.Or(err, result.Err)
		}
		return err
	})
	return client.Failed(fmt.Sprintf("move the replica %s to %s", m.Replica, m.Dir), err, "")
}
