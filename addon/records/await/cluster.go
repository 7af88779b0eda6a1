package await

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/client/groups"
	"sluice/client/offsets"
	"sluice/client/queue"
	"sluice/client/transactions"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/report"
	"sluice/protocol/logread"
	"sluice/protocol/topicpartition"
)

// cluster is what the waits read. No method is atomic: each part of a result may be of another moment.
type cluster interface {
	// group fails if the group does not exist.
	group(ctx context.Context, id string) (*groups.Group, error)
	// activeGroups returns the groups that have members, sorted by ID.
	activeGroups(ctx context.Context) ([]*groups.Group, error)
	queue(ctx context.Context, name string) (queue.Description, error)
	transactions(ctx context.Context) ([]transactions.Listing, error)
	logs(ctx context.Context, topics []string) map[string]offsets.Topic
	// hasRecords returns false only if it has seen that a group's lag in a partition holds no committed
	// record, and no open transaction.
	hasRecords(ctx context.Context, p groups.Partition) bool
	fetchers(ctx context.Context, broker int32) (report.Fetchers, error)
	// startedShares returns a share group's partitions in report.OfStartedShares, over all brokers.
	startedShares(ctx context.Context, id string) ([]string, error)
}

// remote is a cluster behind a client, for the duration of one wait.
type remote struct {
	cl *kgo.Client
	// records has for some partitions the offset of a committed record. Until a group has passed it,
	// there is no need to fetch. It is math.MaxInt64 if fetching is refused.
	records map[topicpartition.Name]int64
}

func newRemote(cl *kgo.Client) *remote {
	return &remote{cl: cl, records: map[topicpartition.Name]int64{}}
}

func (r *remote) group(ctx context.Context, id string) (*groups.Group, error) {
	g, err := groups.Describe(ctx, r.cl, id)
	if err == nil && !g.Exists() {
		return nil, missingGroup{id: id}
	}
	return g, err
}

func (r *remote) activeGroups(ctx context.Context) (active []*groups.Group, _ error) {
	brokers, err := r.coordinators(ctx, owntopic.Offsets)
	if err != nil {
		return nil, err
	}
	for _, b := range brokers {
		listed, err := groups.ListOn(ctx, r.cl, b.NodeID)
		if err != nil {
			return nil, client.Failed("list the groups", err, "")
		}
		listed.Groups = slices.DeleteFunc(listed.Groups, func(g *groups.Group) bool { return g.State == empty })
		if err := listed.Describe(ctx); err != nil {
			return nil, client.Failed("describe the groups", err, "")
		}
		for _, g := range listed.Groups {
			switch {
			case errors.Is(g.Err, kerr.GroupIDNotFound): // it has changed its type, which must not end the wait
				return nil, errMembersChanged
			case g.Err != nil:
				return nil, client.Failed("describe the group "+g.ID, g.Err, "")
			case len(g.Members) > 0:
				active = append(active, g)
			}
		}
	}
	slices.SortFunc(active, func(a, b *groups.Group) int { return strings.Compare(a.ID, b.ID) })
	return active, nil
}

// coordinators returns the brokers, provided that each partition of a coordinator's topic has a leader.
// Otherwise their lists would silently lack the groups or transactions of that partition.
func (r *remote) coordinators(ctx context.Context, topic string) ([]kmsg.MetadataResponseBroker, error) {
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	response, err := request.RequestWith(ctx, r.cl)
	if err != nil {
		return nil, err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				return nil, fmt.Errorf("%s-%d has no leader", topic, p.Partition)
			}
		}
	}
	return response.Brokers, nil
}

func (r *remote) queue(ctx context.Context, name string) (queue.Description, error) {
	return queue.NewClient(r.cl).Describe(ctx, name)
}

func (r *remote) transactions(ctx context.Context) ([]transactions.Listing, error) {
	if _, err := r.coordinators(ctx, owntopic.Transactions); err != nil {
		return nil, err
	}
	return transactions.List(ctx, r.cl, transactions.Filter{})
}

func (r *remote) logs(ctx context.Context, topics []string) map[string]offsets.Topic {
	return offsets.Read(ctx, r.cl, topics)
}

func (r *remote) fetchers(ctx context.Context, broker int32) (report.Fetchers, error) {
	return readReport(ctx, r.cl, broker, report.OfFetchers)
}

func (r *remote) startedShares(ctx context.Context, id string) (all []string, _ error) {
	brokers, err := r.coordinators(ctx, owntopic.ShareState)
	if err != nil {
		return nil, err
	}
	for _, b := range brokers {
		started, err := readReport(ctx, r.cl, b.NodeID, report.OfStartedShares)
		if err != nil {
			return nil, err
		}
		all = append(all, started[id]...)
	}
	return all, nil
}

func readReport[T any](ctx context.Context, cl *kgo.Client, broker int32, wanted report.Report[T]) (value T, _ error) {
	configs, err := client.BrokerConfigs(ctx, cl.Broker(int(broker)), "read the report "+wanted.Name(), broker, wanted.Name())
	if err != nil {
		return value, err
	}
	return wanted.Read(configs)
}

func (r *remote) hasRecords(ctx context.Context, p groups.Partition) bool {
	at := topicpartition.Of(p.Topic, p.Partition)
	if known, has := r.records[at]; has && known >= p.Next() {
		return true
	}
	for offset := p.Next(); offset < p.End; {
		chunk, err := r.readNext(ctx, at, offset)
		switch {
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			r.records[at] = math.MaxInt64
		case len(chunk.Records) > 0:
			r.records[at] = chunk.Records[len(chunk.Records)-1].Offset
		}
		if err != nil || len(chunk.Records) > 0 || chunk.Next <= offset { // after a download, the next poll reads again
			return true
		}
		offset = chunk.Next
	}
	return false
}

// readNext reads the committed records of the next few batches.
func (r *remote) readNext(ctx context.Context, at topicpartition.Name, offset int64) (client.Chunk, error) {
	const fetchBytes = 64 << 10
	topics, err := client.DescribeTopics(ctx, r.cl, at.Topic)
	if err != nil || len(topics) != 1 {
		return client.Chunk{}, cmp.Or[error](err, kerr.UnknownTopicOrPartition)
	}
	leader, err := client.LeaderOf(r.cl, &topics[0], at.Partition)
	if err != nil {
		return client.Chunk{}, err
	}
	return client.ReadNext(ctx, leader, logread.Fetch{Topic: at.Topic, TopicID: topics[0].TopicID, Partition: at.Partition, Offset: offset, MaxBytes: fetchBytes, Committed: true})
}
