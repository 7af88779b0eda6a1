package reassign

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/protocol/topicpartition"
	"sluice/replication/balance"
)

// logDirsTimeout keeps one silent broker from using up the time for reading the whole cluster.
const logDirsTimeout = 5 * time.Second

// ReadCluster returns what the planner needs. It requires DESCRIBE on the cluster and on every topic.
func ReadCluster(ctx context.Context, cl *kgo.Client) (c balance.Cluster, err error) {
	// Metadata lists the old and the new replicas of a moving partition alike. To tell them apart also
	// if a move starts or ends meanwhile, the reassignments are listed before and after.
	before, err := List(ctx, cl)
	if err != nil {
		return c, err
	}
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl)
	if err != nil {
		return c, client.Failed("describe the topics", err, "")
	}
	after, err := List(ctx, cl)
	if err != nil {
		return c, err
	}
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			c.Partitions = append(c.Partitions, newPartition(client.Text(t.Topic), p, after, before))
		}
	}
	c.Brokers, err = readBrokers(ctx, cl)
	if err != nil {
		return c, err
	}
	return c, refuseHiddenTopics(ctx, cl, c)
}

func newPartition(topic string, p kmsg.MetadataResponseTopicPartition, lists ...kadm.ListPartitionReassignmentsResponses) balance.Partition {
	out := balance.Partition{ID: topicpartition.Of(topic, p.Partition), Replicas: p.Replicas, ISR: p.ISR, HasLeader: p.Leader >= 0}
	for _, list := range lists {
		if moving, is := list[topic][p.Partition]; is {
			out.Replicas, out.Adding, out.Removing = moving.Replicas, moving.AddingReplicas, moving.RemovingReplicas
			break
		}
	}
	return out
}

func readBrokers(ctx context.Context, cl *kgo.Client) ([]balance.Broker, error) {
	const attempt = "list the brokers"
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return nil, client.Failed(attempt, err, "")
	}
	if err := client.Refused(attempt, response.ErrorCode, response.ErrorMessage); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, logDirsTimeout)
	defer cancel()
	brokers := make([]balance.Broker, len(response.Brokers))
	var asking sync.WaitGroup
	for i, b := range response.Brokers {
		brokers[i] = balance.Broker{ID: b.NodeID, Rack: client.Text(b.Rack), State: balance.Down}
		if b.IsFenced {
			continue
		}
		asking.Go(func() {
			if dirs, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, cl.Broker(int(b.NodeID))); err == nil {
				brokers[i].SetDisks(dirs)
			}
		})
	}
	asking.Wait()
	slices.SortFunc(brokers, func(a, b balance.Broker) int { return cmp.Compare(a.ID, b.ID) })
	return brokers, nil
}

// refuseHiddenTopics fails if the brokers store a topic that the user may not describe. Metadata
// silently omits it, and a drain would call a broker empty that is not.
func refuseHiddenTopics(ctx context.Context, cl *kgo.Client, c balance.Cluster) error {
	unknown := map[string]bool{}
	for _, b := range c.Brokers {
		for _, d := range b.Disks {
			for _, log := range d.Logs {
				unknown[log.ID.Topic] = true
			}
		}
	}
	for _, p := range c.Partitions {
		delete(unknown, p.ID.Topic)
	}
	topics, err := client.DescribeTopics(ctx, cl, slices.Sorted(maps.Keys(unknown))...)
	if err != nil {
		return client.Failed("describe the topics", err, "")
	}
	if slices.ContainsFunc(topics, func(t kmsg.MetadataResponseTopic) bool { return t.ErrorCode == kerr.TopicAuthorizationFailed.Code }) {
		return client.Failed("plan for the whole cluster", kerr.TopicAuthorizationFailed, "This needs DESCRIBE on every topic")
	}
	return nil // any unknown ones were created or deleted meanwhile
}

// ErrOldCluster means that the cluster cannot guard the replication factor during a reassignment.
var ErrOldCluster = errors.New("this needs Apache Kafka 4.1 or later")

// CheckVersion returns ErrOldCluster if Start would not be safe.
func CheckVersion(ctx context.Context, cl *kgo.Client) error {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "sluice", "unknown"
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return client.Failed("list the API versions", err, "")
	}
	if !slices.ContainsFunc(response.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.AlterPartitionAssignments.Int16() && k.MaxVersion >= 1
	}) {
		return ErrOldCluster
	}
	return nil
}

// Start starts the moves of a plan. It tries them all, and returns the first error.
func Start(ctx context.Context, cl *kgo.Client, moves []balance.Move) (err error) {
	send := func(to kmsg.Requestor, request kmsg.Request) error {
		response, err := to.Request(ctx, request)
		if err != nil {
			return client.Failed("move partitions", err, "")
		}
		refusal := balance.FirstRefusal(response)
		return client.Refused("move "+refusal.Subject(), refusal.Code, refusal.Message)
	}
	requests := balance.NewRequests(moves)
	if requests.Reassign != nil {
		err = send(cl, requests.Reassign)
	}
	if requests.Elect != nil {
		err = cmp.Or(err, send(cl, requests.Elect))
	}
	for _, t := range requests.Transfers {
		err = cmp.Or(err, send(cl.Broker(int(t.Broker)), t.Request))
	}
	return err
}

// cordonConfig lists a broker's log directories that get no new replicas (KIP-1066).
const cordonConfig = "cordoned.log.dirs"

// Cordon closes all log directories of a running broker for new replicas.
func Cordon(ctx context.Context, cl *kgo.Client, broker int32) error {
	return alterCordon(ctx, cl, broker, "cordon", set([]string{cordonConfig}, "*"))
}

// Uncordon removes a running broker's dynamic cordon.
func Uncordon(ctx context.Context, cl *kgo.Client, broker int32) error {
	return alterCordon(ctx, cl, broker, "uncordon", unset([]string{cordonConfig}))
}

func alterCordon(ctx context.Context, cl *kgo.Client, broker int32, verb string, change []kadm.AlterConfig) error {
	attempt := fmt.Sprintf("%s broker %d", verb, broker)
	altered, err := kadm.NewClient(cl).AlterBrokerConfigs(ctx, change, broker)
	err = client.Failed(attempt, err, "")
	for _, a := range altered {
		err = cmp.Or(err, client.Failed(attempt, a.Err, a.ErrMessage))
	}
	return err
}
