package apitest

import "github.com/twmb/franz-go/pkg/kmsg"

// The APIs whose handlers check access themselves. A test of broker/api keeps these lists equal to
// its private rules, so that the test which probes them on a running node can be in another package.
var (
	CheckedOnBrokers = []kmsg.Key{
		kmsg.Metadata, kmsg.Produce, kmsg.Fetch, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.FindCoordinator,
		kmsg.DescribeGroups, kmsg.ListGroups, kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe,
		kmsg.StreamsGroupHeartbeat, kmsg.StreamsGroupDescribe, kmsg.DeleteRecords, kmsg.InitProducerID,
		kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.EndTxn, kmsg.WriteTxnMarkers, kmsg.TxnOffsetCommit,
		kmsg.DescribeTransactions, kmsg.ListTransactions, kmsg.OffsetForLeaderEpoch, kmsg.AlterReplicaLogDirs,
		kmsg.DescribeProducers, kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.DeleteGroups,
		kmsg.IncrementalAlterConfigs, kmsg.OffsetDelete, kmsg.DescribeCluster, kmsg.DescribeTopicPartitions,
		kmsg.ShareGroupHeartbeat, kmsg.ShareGroupDescribe, kmsg.ShareFetch, kmsg.ShareAcknowledge,
		kmsg.DescribeShareGroupOffsets, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets,
		kmsg.InitializeShareGroupState, kmsg.ReadShareGroupState, kmsg.WriteShareGroupState,
		kmsg.DeleteShareGroupState, kmsg.ReadShareGroupStateSummary, kmsg.CreateDelegationToken,
		kmsg.DescribeDelegationToken,
	}
	CheckedOnControllers = []kmsg.Key{
		kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs, kmsg.CreateDelegationToken,
		kmsg.DescribeDelegationToken, kmsg.Envelope,
	}
)
