package console

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/console/scan"
	kafkaclient "sluice/internal/client"
)

const (
	// A fetch asks for fetchBytesPerOffset for each offset that it needs, up to maxFetchOffsets.
	fetchBytesPerOffset = 1 << 10
	maxFetchOffsets     = 1 << 10
)

// visibility selects what a fetch returns.
type visibility int

const (
	allRecords        visibility = iota
	committedRecords             // without aborted and open transactions
	recordsAndMarkers            // with the markers that end transactions
)

// fetcher reads a topic from its leaders.
func (c *call) fetcher(t kmsg.MetadataResponseTopic, visible visibility) scan.Fetch {
	return func(ctx context.Context, r scan.Range) ([]*kgo.Record, int64, error) {
		if err := checkPartition(t, &r.Partition); err != nil {
			return nil, 0, err
		}
		leader := t.Partitions[r.Partition].Leader
		if leader < 0 {
			return nil, 0, explainf(kerr.LeaderNotAvailable, "Partition %d has no leader.", r.Partition)
		}
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition = r.Partition
		wanted.FetchOffset = r.Start
		wanted.PartitionMaxBytes = int32(min(r.End-r.Start, maxFetchOffsets)) * fetchBytesPerOffset
		request := kmsg.NewPtrFetchRequest()
		request.Topics = []kmsg.FetchRequestTopic{{Topic: *t.Topic, TopicID: t.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
		options := kgo.ProcessFetchPartitionOpts{Topic: *t.Topic, Partition: r.Partition, Offset: r.Start, KeepControlRecords: visible == recordsAndMarkers}
		if visible == committedRecords {
			request.IsolationLevel = 1
			options.IsolationLevel = kgo.ReadCommitted()
		}
		response, err := c.fetchFrom(ctx, leader, request)
		if err != nil {
			return nil, 0, err
		}
		if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
			return nil, 0, cmp.Or(kerr.ErrorForCode(response.ErrorCode), fmt.Errorf("the response of broker %d lacks the partition", leader))
		}
		fetched := &response.Topics[0].Partitions[0]
		if fetched.ErrorCode == kerr.OffsetOutOfRange.Code { // retention overtook the scan
			starts, err := c.listOffsets(t, []int32{r.Partition}, earliestOffset, false)
			return nil, max(r.Start, starts[r.Partition]), err
		}
		return kafkaclient.DecodeBatches(options, fetched)
	}
}

// checkPartition accepts nil, which stands for any or all partitions.
func checkPartition(t kmsg.MetadataResponseTopic, partition *int32) error {
	if partition != nil && (*partition < 0 || int(*partition) >= len(t.Partitions)) {
		return explainf(kerr.UnknownTopicOrPartition, "Topic %s has no partition %d.", *t.Topic, *partition)
	}
	return nil
}
