// Package afterloss keeps new work right after a log has lost its newest records.
//
// An unclean election, damage, or a crash of a topic that does not sync cuts a log. Other logs still refer
// to the part that is gone, and new records reuse its offsets and epochs. This table has every such
// reference. Add a row, with its check, when a log begins to store another.
//
//	stored in               refers to                      checked by
//	a share state           offsets of the topic           share.LostFrom
//	a share state           the group's epoch              group.shareGroup.catchUpEpoch
//	a share group           its partitions' states         share.sharePartition.readState
//	a committed offset      an offset of the topic         Offsets, group.Machine.CheckOffsets
//	a member's position     an offset and a leader epoch   LostEpochs, group.op.lowerIfLost
//	an open transaction     the coordinator's transaction  Transactions, judge
//	a decided commit        its batches in the partitions  entry.follows
//	a complete transaction  its markers in the partitions  entry.findEnd
//	a producer's batches    an epoch of the coordinator    txn.Machine.CheckProducers, entry.isReissued
//	a producer's batches    a block of producer IDs        package idepoch; the metadata log is flushed
//	a record                a schema ID                    package idepoch
//	a checkpoint            an offset of its log           replica.audit
//	a remembered takeover   a log's end, a topic ID        Offsets.load, group.Machine.CheckOffsets
//	an SQS receipt          a record                       package sqs, by the record's content
//
// The bucket and the mirror check their own references, in addon:
//
//	stored in               refers to                      checked by
//	a remote segment        offsets and leader epochs      catalog.Lineage
//	a remote segment        a topic ID, a metadata offset  policy.Moment
//	a remote segment        objects in the bucket          tier.Service.confirm, tier.Service.audit
//	a remote segment        producer IDs                   restore.Service.skipIDs
//	a log's tiered offsets  remote segments                partlog.MissingHead, tier.Service.audit
//	a grace object          offsets and leader epochs      grace.Record.History, logplan.Undelete
//	a start mark            a log start offset             backup.Head.reportMissingStart
//	a backup's state        the ends of internal logs      restore.Service.checkInternalLogs
//	a backup's state        groups' offsets                backup.Survey.Rewind
//	a backup's state        remote segments                backup.Survey.reportMissingEnds
//	a backup's state        a topic's leader epoch         backup.Survey.reportReusedOffsets
//	a backup's state        schema IDs                     plan.InternalLogs.SchemaLoss
//	a backup's copy         offsets, epochs and objects    logcopy.renewal
//	a backup's head         a replica's log                logplan.Stored.Compare
//	the metadata's claim    a term in the bucket           ownership.Next
//	a mirror's progress     the source's log               cursor.Cursor.EpochEnded
//	a mirror's progress     the copy's log                 mirroring.partitionCopy.doubtfulEnd
//	a mirror's progress     cluster and topic IDs          status.OtherCluster, status.Recreated
//	a mirror's cut          remote segments and copies     mirror.Cut.Shortens
//	a mirrored offset       the copy's log                 plan.Logs.clamp
//
// A false alarm would be worse than the fault, so each check acts only on a contradiction between two
// logs. A coordinator that does not answer, or that runs Kafka, proves nothing.
//
// Each repair needs this evidence:
//
//   - Cut a share state: it names a record beyond the end of the leader epoch in which it was saved.
//   - Lower an offset: a member has committed it, or it has a leader epoch. It is older than the first
//     record after a takeover, it is beyond the log's end at that time, and the takeover follows a
//     possible loss.
//   - Lower a member's later commit: it is beyond the end of its own leader epoch, which such a
//     takeover has ended, the member had joined by then, and the group has not moved on in that epoch.
//   - End a transaction: it is still open after the current coordinator has said that it is over, or
//     after all coordinators have denied its producer.
//   - Keep a transaction out of the next one: the next has begun since the coordinator's load, and no
//     leader has verified the partition since it began.
//   - Keep a transaction out of a repeated commit: its first sequence is beyond those that were
//     verified for the committed transaction. A group's offsets have none, so there the log has an
//     earlier batch of the producer after that verification.
//   - Replace a producer ID: a partition has an epoch that the coordinator has not issued, or batches
//     in an epoch that it has just issued and not verified there.
//
// A client may commit any number, so the two repairs of offsets also need a possible loss. The
// controller knows of an unclean election, and marks the partition until its leader has reported
// (KIP-704). Only the replica knows of the other events, from package lastrun. So unlike Kafka's, the
// controller does not mark the return of the last leader. Verification may have been off at a write, so
// a missing one counts as evidence only after a possible loss in the transaction log.
//
// # Repairs
//
//	lost                                 repair
//	records that a share group has had   it continues with the records that replace them
//	records that a group has read        the coordinator lowers the offset to the log's end
//	a transaction's marker               the leader writes it again if the coordinator knows it, or aborts
//	the coordinator's transaction        the leader aborts it, and its producer is fenced
//	the end of a commit                  the coordinator commits again, after a later transaction's abort
//	a producer's latest epochs           its producers are fenced, and the next gets a new producer ID
//	a share group's first state          it starts again by share.auto.offset.reset
//	a share group's latest epochs        its coordinator catches up with the share coordinator
//
// # What the checks cannot see
//
// Before transaction version 2, no batch says which of a producer's transactions it belongs to:
//
//   - After the forced election of a coordinator's replica that lacks an abort, the producer's next
//     commit can include the aborted records, until the transaction's timeout.
//   - A repeated commit can include the next transaction in a partition whose start the coordinator has
//     not stored: without partition verification, after a change of coordinator during the transaction,
//     and beyond about 1,000 partitions.
//   - A missing verification goes unnoticed in a partition that stays offline until the coordinator has
//     restarted or moved again after the loss.
//
// librdkafka commits its old position until it has delivered a new record. The coordinator recognizes
// that position by its leader epoch, and stores the end of the surviving log instead:
//
//   - A member that always commits the same epoch, and has run through the loss, can have its first
//     commit lowered too.
//   - A tool's reset can look like the commit of a consumer that assigns itself partitions. Such an offset
//     is lowered only if it is beyond the log's end when the first new record arrives.
//   - The coordinator misses the position if its broker has yet to hear of the takeover, or has restarted
//     since it last did.
//
// Concurrency: Transactions and Offsets are safe for concurrent use, and each has one goroutine in Step.
package afterloss
