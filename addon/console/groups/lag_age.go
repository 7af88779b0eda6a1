package groups

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	"sluice/addon/console/records"
	"sluice/addon/console/scan"
)

const (
	// maxAgedPartitions limits the fetches of setAges to the partitions with the most lag.
	maxAgedPartitions = 16
	ageTimeout        = 500 * time.Millisecond // for all of them
)

// setAges looks up how old the next unread records are. An age stays unknown if the user may not
// read the topic, or if the record cannot be fetched in time.
func setAges(c *call.Call, offsets []groupOffset) {
	var lagging []*groupOffset
	for i := range offsets {
		if offsets[i].Lag > 0 {
			lagging = append(lagging, &offsets[i])
		}
	}
	slices.SortFunc(lagging, func(a, b *groupOffset) int { return cmp.Compare(b.Lag, a.Lag) })
	ctx, cancel := context.WithTimeout(c, ageTimeout)
	defer cancel()
	for _, o := range lagging[:min(len(lagging), maxAgedPartitions)] {
		// Asking first keeps denied fetches out of the audit log.
		request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &o.Topic}}, IncludeTopicAuthorizedOperations: true}
		topics, err := c.RequestMetadata(request)
		if err != nil || len(topics) != 1 || topics[0].AuthorizedOperations&(1<<kmsg.ACLOperationRead) == 0 {
			continue
		}
		records, _, _ := records.Fetcher(c, topics[0], records.AllRecords)(ctx, scan.Range{Partition: o.Partition, Start: o.next, End: o.next + 1})
		if len(records) > 0 && records[0].Timestamp.UnixMilli() >= 0 {
			o.AgeMs = max(0, time.Since(records[0].Timestamp).Milliseconds())
		}
	}
}
