package queuewire

// AnyPartition is set on a ShareGroupHeartbeat request. In a queue, the member then gets other
// members' partitions besides its own, so that it is not idle beside their backlogs.
//
// That suits only a client that makes no fetch while it is busy, and does not wait at one leader
// while another has jobs. Only `sluice queue work` sets it. Decision 28 has the reasons.
type AnyPartition struct{}
