package health

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/mirror/status"
	"sluice/client"
	"sluice/protocol/ext/report"
	"sluice/replication/balance"
	"sluice/replication/isr"
)

// check is a row of the table.
type check struct {
	configs []string // the broker configs and reports that run reads; ReadBroker requests them
	run     func(Cluster, *findings)
}

// checks is the table of checks, with causes before their symptoms.
func checks() []check {
	node, contacts := report.OfNode.Names(), report.OfContacts.Names()
	members := slices.Concat(node, contacts)
	services, tiering := report.OfServices.Names(), report.OfTiering.Names()
	return []check{
		{configs: members, run: checkOneQuorum},
		{configs: members, run: checkDisks},
		{configs: members, run: checkLinks},
		{configs: members, run: checkNodes},
		{configs: members, run: checkCertificates},
		{configs: members, run: checkRestarts},
		{configs: members, run: checkClocks},
		{run: checkVoters},
		{configs: members, run: checkQuorumSize},
		{configs: contacts, run: checkVoterAddresses},
		{configs: contacts, run: checkBootstrapServers},
		{run: checkControllers},
		{configs: report.Version.Names(), run: checkReleases},
		{configs: tiering, run: checkWriter},
		{configs: tiering, run: checkObjects},
		{configs: tiering, run: checkStore},
		{configs: tiering, run: checkBackup},
		{configs: node, run: checkStoreSetting},
		{configs: slices.Concat(node, services, tiering), run: checkBackupRuns},
		{configs: tiering, run: checkUploads},
		{configs: slices.Concat(node, tiering), run: checkWaitingRecords},
		{configs: node, run: checkCoverage},
		{configs: tiering, run: checkRestorable},
		{run: checkDirectories},
		{configs: report.OfStrays.Names(), run: checkStrays},
		{configs: report.OfMemory.Names(), run: checkMemory},
		{configs: []string{ZooKeeperBrokersConfig}, run: checkZooKeeper},
		{configs: []string{capConfig}, run: checkCap},
		replicaCount{
			config: "offsets.topic.replication.factor", topic: "__consumer_offsets", severity: Error, code: "offsets-replication",
			effect: "__consumer_offsets cannot be created, and consumer groups do not work",
		}.check(),
		replicaCount{
			config: "transaction.state.log.replication.factor", topic: "__transaction_state", severity: Warning, code: "transactions-replication",
			effect: "transactions do not work", minISRConfig: "transaction.state.log.min.isr",
		}.check(),
		replicaCount{
			config: shareReplicasConfig, topic: "__share_group_state", severity: Warning, code: "share-replication",
			effect: "queues and share groups do not work", minISRConfig: "share.coordinator.state.topic.min.isr",
		}.check(),
		replicaCount{
			config: "default.replication.factor", severity: Error, code: "default-replication",
			effect: "topics cannot be created without an explicit replication factor",
		}.check(),
		{configs: append(report.InstanceID.Names(), minISRConfig, shareReplicasConfig), run: checkMinISR},
		{run: checkPartitions},
		{configs: report.OfUnderMinISR.Names(), run: checkUnderMinISR},
		{run: checkRacks},
		{configs: node, run: checkSingleReplicas},
		{configs: report.OfScrubber.Names(), run: checkDamaged},
		{configs: report.OfScrubber.Names(), run: checkDiverged},
		{configs: report.OfQueueFailures.Names(), run: checkQueues},
		{configs: report.OfStrayReader.Names(), run: checkStrayReaders},
		{configs: report.OfHoldingQueue.Names(), run: checkHoldingQueues},
		{configs: report.OfExpiringKey.Names(), run: checkAccessKeys},
		{configs: balance.StatusReport.Names(), run: checkBalancer},
		{run: checkDrains},
		{configs: status.OfMirrors.Names(), run: checkMirrors},
		{configs: report.OfOversizeOperations.Names(), run: checkCoordinators},
		{configs: report.OfStaleOffsets.Names(), run: checkStaleOffsets},
		{configs: node, run: checkProducers},
		{configs: node, run: checkSkippedConfigs},
		{configs: node, run: checkGroupDenials},
		{configs: services, run: checkServices},
		{configs: report.OfRefusals.Names(), run: checkRefusals},
	}
}

func checkNodes(c Cluster, f *findings) {
	if len(c.Brokers) == 0 {
		f.add(Error, "no-brokers", "the cluster has no live brokers", "check the controller's log: the brokers have not registered, or are fenced")
	}
	if !c.HasController {
		f.add(Error, "no-controller", "the cluster has no controller, so it cannot create topics or elect leaders",
			"start the controllers: a majority of controller.quorum.voters must run and reach each other; if they are lost, "+runRecover)
	}
	for _, id := range c.Fenced {
		if slices.ContainsFunc(c.brokenLinks(), func(l report.BrokenLink) bool { return l.Joins(id) }) {
			continue // it runs, so the advice would be wrong
		}
		f.add(Warning, "broker-fenced", fmt.Sprintf("broker %d is stopped, cannot reach the controller, or has a stalled disk", id),
			fmt.Sprintf("start it and check its log, or run `sluice cluster unregister %d` if it is gone for good", id))
	}
}

// minFreeBytes is the free space needed for one batch of the default maximum size.
const minFreeBytes = 1 << 20

// checkDirectories finds log directories whose partitions cannot be written to.
func checkDirectories(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		for _, dir := range b.Directories {
			where := fmt.Sprintf("%s of broker %d", dir.Path, b.ID)
			switch {
			case errors.Is(dir.Err, kerr.KafkaStorageError):
				f.add(Error, "directory-offline", fmt.Sprintf("the log directory %s is offline, so its partitions cannot be used there", where),
					"find the cause in the broker's log, repair the disk, and restart the broker")
			case dir.Err == nil && dir.FreeBytes >= 0 && dir.FreeBytes < minFreeBytes:
				f.add(Error, "disk-full", fmt.Sprintf("the disk under the log directory %s is full, so its partitions cannot be written to", where), roomOn(b))
			}
		}
	}
}

// checkPartitions finds partitions that cannot be used, or that have lost a replica.
func checkPartitions(c Cluster, f *findings) {
	var leaderless, behind, topics []string
	down := func(id int32) bool { return !c.isLive(id) }
	change := "the brokers that should have their replicas are running, so they have lost files: " + runRecover
	for _, t := range c.Topics {
		for _, p := range t.Partitions {
			switch {
			case p.Leader < 0:
				if slices.ContainsFunc(p.Replicas, down) {
					change = "start the brokers that have their replicas; if those are lost, " + runRecover
				}
				leaderless = append(leaderless, fmt.Sprintf("%s-%d", client.Text(t.Topic), p.Partition))
				topics = append(topics, client.Text(t.Topic))
			case isr.UnderReplicated(p.Replicas, c.Moves[client.Text(t.Topic)][p.Partition].AddingReplicas, p.ISR):
				behind = append(behind, fmt.Sprintf("%s-%d", client.Text(t.Topic), p.Partition))
			}
		}
	}
	if len(leaderless) > 0 {
		f.add(Error, "no-leader", counted(len(leaderless), "has", "have")+" no leader and can be neither written nor read: "+some(leaderless)+stopped(topics), change)
	}
	if len(behind) > 0 {
		f.add(Warning, "out-of-sync", counted(len(behind), "is", "are")+" under-replicated: "+some(behind), c.restoreReplicas())
	}
}
