package storms

// The long jobs of a new coordinator.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

const (
	coordinatorPartitions = 50
	offsetsPerGroup       = 100
)

// A coordinatorCheck asks a broker for the state of some groups or transactional IDs, and verifies it.
type coordinatorCheck func(ctx context.Context, broker *kgo.Broker, numbers []int) error

// coordinatorKey names a group or transactional ID. The first 50 have consecutive hashes, so each is in
// another partition.
func coordinatorKey(n int) string {
	return fmt.Sprintf("application-%d-%c", n/coordinatorPartitions, 'A'+n%coordinatorPartitions)
}

func upTo(n int) []int {
	numbers := make([]int, n)
	for i := range numbers {
		numbers[i] = i
	}
	return numbers
}

// loadCoordinators moves all coordinators from one node to the other, which then holds both kinds of state.
func (c *jobCluster) loadCoordinators() {
	groups, ids := scaled(10_000), scaled(100_000)
	coordinators := []struct {
		job, topic string
		keys       int
		check      coordinatorCheck
	}{
		{fmt.Sprintf("load %g million offsets", float64(groups*offsetsPerGroup)/1e6), "__consumer_offsets", groups, c.commitOffsets(groups, 0)},
		{fmt.Sprintf("load %d,000 transactional IDs", ids/1000), "__transaction_state", ids, c.initProducers(ids)},
	}
	for round := range *rounds + 1 {
		to := int32(1 + round%2)
		broker := c.client.Broker(int(to))
		for _, coordinator := range coordinators {
			c.reassign(coordinator.topic, coordinatorPartitions, to, 3-to)
			move := func() {
				_, err := c.admin.ElectLeaders(c.Context(), kadm.ElectPreferredReplica, nil)
				must(c, err)
				c.awaitLoads(broker, coordinator.check)
			}
			if round == 0 {
				move() // each node has half of the partitions until now
				continue
			}
			c.measure(coordinator.job, move, nil)
			for numbers := range slices.Chunk(upTo(coordinator.keys), 100) {
				must(c, coordinator.check(c.Context(), broker, numbers))
			}
		}
	}
}

// awaitLoads waits until a broker serves every partition of a coordinator.
func (c *jobCluster) awaitLoads(broker *kgo.Broker, check coordinatorCheck) {
	for n := range coordinatorPartitions {
		c.await(func(ctx context.Context) error { return check(ctx, broker, []int{n}) })
	}
}

// inParallel makes n calls from several clients, because Kafka serves one request of a connection at a time.
func (c *jobCluster) inParallel(n int, call func(client *kgo.Client, n int) error) {
	var all errgroup.Group
	for numbers := range slices.Chunk(upTo(n), n/32+1) {
		client := newClient(c, c.nodes[0].Bootstrap())
		all.Go(func() error {
			defer client.Close()
			for _, n := range numbers {
				if err := call(client, n); err != nil {
					return err
				}
			}
			return nil
		})
	}
	must(c, all.Wait())
}

func (c *jobCluster) commitOffsets(groups, metadataBytes int) coordinatorCheck {
	const topic = "consumed"
	c.createTopic(topic, offsetsPerGroup, 1)
	c.inParallel(groups, func(client *kgo.Client, n int) error {
		var offsets kadm.Offsets
		for partition := range offsetsPerGroup {
			metadata := strings.Repeat(fmt.Sprint(partition%10), metadataBytes) // equal ones would share their memory
			offsets.Add(kadm.Offset{Topic: topic, Partition: int32(partition), At: int64(n + partition), LeaderEpoch: -1, Metadata: metadata})
		}
		return kadm.NewClient(client).CommitAllOffsets(c.Context(), coordinatorKey(n), offsets)
	})
	return func(ctx context.Context, broker *kgo.Broker, numbers []int) error {
		var request kmsg.OffsetFetchRequest
		for _, n := range numbers {
			request.Groups = append(request.Groups, kmsg.OffsetFetchRequestGroup{Group: coordinatorKey(n), MemberEpoch: -1})
		}
		response, err := request.RequestWith(ctx, broker)
		if err != nil {
			return err
		}
		for i, n := range numbers {
			group := response.Groups[i]
			wrong := func(p kmsg.OffsetFetchResponseGroupTopicPartition) bool {
				return p.Offset != int64(n)+int64(p.Partition)
			}
			if len(group.Topics) != 1 || len(group.Topics[0].Partitions) != offsetsPerGroup || slices.ContainsFunc(group.Topics[0].Partitions, wrong) {
				return fmt.Errorf("wrong offsets: %+v", group)
			}
		}
		return nil
	}
}

func (c *jobCluster) initProducers(ids int) coordinatorCheck {
	producerIDs := make([]int64, ids)
	c.inParallel(ids, func(client *kgo.Client, n int) error {
		request := kmsg.InitProducerIDRequest{TransactionalID: new(coordinatorKey(n)), TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}
		response, err := request.RequestWith(c.Context(), client)
		if err != nil {
			return err
		}
		producerIDs[n] = response.ProducerID
		return kerr.ErrorForCode(response.ErrorCode)
	})
	return func(ctx context.Context, broker *kgo.Broker, numbers []int) error {
		var request kmsg.DescribeTransactionsRequest
		for _, n := range numbers {
			request.TransactionalIDs = append(request.TransactionalIDs, coordinatorKey(n))
		}
		response, err := request.RequestWith(ctx, broker)
		if err != nil {
			return err
		}
		for i, n := range numbers {
			if state := response.TransactionStates[i]; state.ErrorCode != 0 || state.ProducerID != producerIDs[n] {
				return fmt.Errorf("want producer ID %d: %+v", producerIDs[n], state)
			}
		}
		return nil
	}
}
