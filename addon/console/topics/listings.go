package topics

// The columns of the lists of topics and partitions. The labels are those of the tables in web/pages.

import (
	"strconv"

	"sluice/addon/console/call"
	"sluice/addon/console/report"
)

func topicListing() call.Listing[topicSummary] {
	return call.Listing[topicSummary]{Columns: []call.ListColumn[topicSummary]{
		call.TextColumn("Name", func(t topicSummary) string { return t.Name }),
		call.NumberColumn("Health", func(t topicSummary) int { return t.Offline + t.UnderReplicated }),
		call.NumberColumn("Partitions", func(t topicSummary) int { return t.PartitionCount }),
		call.NumberColumn("Replicas", func(t topicSummary) int { return t.ReplicationFactor }),
		call.NumberColumn("Retained offsets", func(t topicSummary) int64 { return t.Records }),
		call.NumberColumn("Size", func(t topicSummary) int64 { return t.Bytes }),
	}}
}

func partitionListing() call.Listing[partition] {
	remote := func(p partition) report.RemoteLog {
		if p.Remote == nil {
			return report.RemoteLog{LocalStart: -1}
		}
		return *p.Remote
	}
	return call.Listing[partition]{Columns: []call.ListColumn[partition]{
		call.TextColumn("Partition", func(p partition) string { return strconv.Itoa(int(p.Index)) }),
		call.NumberColumn("Leader", func(p partition) int32 { return p.Leader }),
		call.NumberColumn("Leader epoch", func(p partition) int32 { return p.LeaderEpoch }),
		call.NumberColumn("High watermark", func(p partition) int64 { return p.HighWatermark }),
		call.NumberColumn("Size", func(p partition) int64 { return p.Bytes }),
		call.NumberColumn("Local from", func(p partition) int64 { return remote(p).LocalStart }),
		call.NumberColumn("Remote size", func(p partition) int64 { return remote(p).Bytes }),
		call.NumberColumn("To upload", func(p partition) int64 { return remote(p).LagBytes }),
	}}
}
