package await

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/base/units"
	"sluice/internal/client"
	"sluice/internal/client/groups"
	"sluice/internal/client/logread"
	"sluice/internal/client/offsets"
	"sluice/internal/contract/topicpartition"
)

// Group waits until a group has committed every record of a topic or, if topic is "", of all topics that
// it has offsets in or subscribes to. Many clients never commit past a transaction's marker or aborted
// records, so those do not count, provided that the user may read the topic.
func Group(ctx context.Context, cl *kgo.Client, id, topic string) error {
	w := groupWait{cl: cl, records: map[topicpartition.Name]int64{}}
	return poll(ctx, func() error { return w.look(ctx, id, topic) })
}

type groupWait struct {
	cl *kgo.Client
	// records has for some partitions the offset of a committed record. Until the group has passed it,
	// there is no need to fetch. It is math.MaxInt64 if fetching is refused.
	records map[topicpartition.Name]int64
}

func (w *groupWait) look(ctx context.Context, id, topic string) error {
	g, err := groups.Describe(ctx, w.cl, id)
	switch {
	case err != nil:
		return err
	case !g.Exists():
		return fmt.Errorf("group %s does not exist", id)
	}
	topics := g.Topics()
	switch {
	case topic != "" && !slices.Contains(topics, topic):
		return fmt.Errorf("group %s does not read topic %s", id, topic)
	case len(topics) == 0:
		return fmt.Errorf("group %s reads no topic", id)
	case topic != "":
		topics = []string{topic}
	}
	logs := offsets.Read(ctx, w.cl, topics)
	for _, name := range topics {
		if err := logs[name].Err; err != nil {
			return client.Failed("describe topic "+name, err, "")
		}
	}
	g.SetLag(logs)
	behind, err := lagging(g, logs)
	if err != nil || !slices.ContainsFunc(behind, func(p groups.Partition) bool { return w.hasRecords(ctx, p) }) {
		return err
	}
	var lag int64
	for _, p := range behind {
		lag += p.Lag
	}
	worst := slices.MaxFunc(behind, func(p, q groups.Partition) int { return cmp.Compare(p.Lag, q.Lag) })
	position := fmt.Sprintf("it is at offset %d of %d", worst.Next(), worst.End)
	if worst.Committed == groups.Unknown {
		position = "it has committed nothing"
	}
	return fmt.Errorf("group %s has a lag of %d and %s; in %s-%d %s", id, lag, units.Count(len(g.Members), "member"), worst.Topic, worst.Partition, position)
}

// lagging returns the partitions of the logs in which the group has a lag.
func lagging(g *groups.Group, logs map[string]offsets.Topic) (behind []groups.Partition, _ error) {
	listed := map[string]bool{}
	for _, p := range g.Partitions {
		if _, wanted := logs[p.Topic]; !wanted {
			continue
		}
		listed[p.Topic] = true
		if p.Err != nil {
			return nil, client.Failed(fmt.Sprintf("find the lag in %s-%d", p.Topic, p.Partition), p.Err, "")
		}
		if p.Lag == groups.Unknown { // a share group before its first fetch
			p.Lag = p.Unread()
		}
		if p.Lag > 0 {
			behind = append(behind, p)
		}
	}
	if len(listed) < len(logs) {
		return nil, fmt.Errorf("group %s has not begun to read all its topics", g.ID)
	}
	return behind, nil
}

// hasRecords returns false only if it has seen that the group's lag in a partition holds no committed
// record, and no open transaction.
func (w *groupWait) hasRecords(ctx context.Context, p groups.Partition) bool {
	at := topicpartition.Of(p.Topic, p.Partition)
	if known, has := w.records[at]; has && known >= p.Next() {
		return true
	}
	for offset := p.Next(); offset < p.End; {
		records, next, err := w.fetch(ctx, at, offset)
		switch {
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			w.records[at] = math.MaxInt64
		case len(records) > 0:
			w.records[at] = records[len(records)-1].Offset
		}
		if err != nil || len(records) > 0 || next <= offset {
			return true
		}
		offset = next
	}
	return false
}

// fetch returns the committed records of the next few batches.
func (w *groupWait) fetch(ctx context.Context, at topicpartition.Name, offset int64) (_ []*kgo.Record, next int64, _ error) {
	const fetchBytes = 64 << 10
	topics, err := client.DescribeTopics(ctx, w.cl, at.Topic)
	if err != nil || len(topics) != 1 {
		return nil, 0, err
	}
	i := slices.IndexFunc(topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == at.Partition && p.Leader >= 0 })
	if i < 0 {
		return nil, 0, kerr.LeaderNotAvailable
	}
	f := logread.Fetch{Topic: at.Topic, TopicID: topics[0].TopicID, Partition: at.Partition, Offset: offset, MaxBytes: fetchBytes, Committed: true}
	fetched, err := f.Read(ctx, w.cl.Broker(int(topics[0].Partitions[i].Leader)))
	if err != nil {
		return nil, 0, err
	}
	return client.DecodeBatches(f.Options(), fetched)
}
