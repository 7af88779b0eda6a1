package health

import (
	"fmt"
	"slices"
	"time"

	"sluice/protocol/ext/report"
)

// Tiering returns the state of the broker's tiered storage. What is unknown is zero.
func (b Broker) Tiering() report.Tiering { return report.OfTiering.In(b.Configs) }

// storeFails reports whether the broker knows a cause that keeps it from uploading.
func (b Broker) storeFails() bool {
	t := b.Tiering()
	return t.Error != "" || t.Fenced != "" || t.Lost != ""
}

// checkStore finds brokers whose requests to tiered storage fail.
func checkStore(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		if cause := b.Tiering().DeleteError; cause != "" {
			f.add(Warning, "deletion-failing", fmt.Sprintf("broker %d cannot delete from tiered storage, so expired and deleted records stay there: %s", b.ID, cause),
				"allow the brokers' credentials to delete objects, and check the bucket for an object lock; the broker retries by itself")
		}
		if cause := b.Tiering().Error; cause != "" && cause != b.Tiering().DeleteError {
			f.add(Warning, "store-failing", fmt.Sprintf("a recent request of broker %d to tiered storage has failed: %s", b.ID, cause),
				"check that the store is reachable, and its URL and credentials; `sluice restore --verify` lists missing or damaged objects")
		}
	}
}

// checkWriter finds a cluster that may not write to its tiered storage, or does not delete there.
func checkWriter(c Cluster, f *findings) {
	if i := slices.IndexFunc(c.Brokers, func(b Broker) bool { return b.Tiering().Fenced != "" }); i >= 0 {
		f.add(Error, "store-fenced", c.Brokers[i].Tiering().Fenced,
			runRecover+"; until then this cluster has no backup, and its disks keep all new records")
	}
	if slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Tiering().Unconfirmed }) {
		f.add(Warning, "restore-unconfirmed", "the cluster deletes nothing from tiered storage, because its restore has not been confirmed",
			"the restore may not have finished: "+runRecover)
	}
}

// checkObjects finds what the store has lost.
func checkObjects(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		if lost := b.Tiering().Lost; lost != "" {
			f.add(Error, "store-lost-objects", fmt.Sprintf("tiered storage has lost objects of broker %d: %s", b.ID, lost),
				"remove any lifecycle rule that deletes or archives them, and put them back; if they are gone, "+runRecover)
		}
	}
}

// BackupAge returns the age of the newest complete backup. known is false if no broker makes backups, or
// if the one that does has found none.
func (c Cluster) BackupAge() (age time.Duration, known bool) {
	for _, b := range c.Brokers {
		age = max(age, milliseconds(b.Tiering().BackupAgeMs))
	}
	return age, age > 0
}

// checkBackup finds a broker that cannot complete the cluster's backup.
func checkBackup(c Cluster, f *findings) {
	newest := "no complete backup can be found"
	if age, known := c.BackupAge(); known {
		newest = fmt.Sprintf("the newest complete backup is %s old", age.Round(time.Second))
	}
	for _, b := range c.Brokers {
		if cause := b.Tiering().BackupError; cause != "" {
			f.add(Warning, "backup-failing", fmt.Sprintf("%s, and broker %d cannot make another: %s", newest, b.ID, cause),
				"remove the cause; until then a restore would bring back old topics, users, schemas and offsets")
		}
	}
}

// roomOn returns how to free a full disk of a broker. Total retention deletes only uploaded records of a
// tiered topic, so while uploads wait, lowering it would cost the remote records and free nothing.
func roomOn(b Broker) string {
	if b.Tiering().LagBytes == 0 && !b.storeFails() {
		return "free up space, or lower a topic's retention.bytes or retention.ms, and its segment.ms, since only whole segments go; " +
			"on a tiered topic, lower only the local.retention configs"
	}
	return "let the uploads to tiered storage succeed, which frees the disk, or add space; " +
		"do not lower the retention of a tiered topic, which would delete its remote records and free nothing"
}

// checkRestorable finds the topics that have lost every replica of a partition, but not its remote records.
func checkRestorable(c Cluster, f *findings) {
	var topics []string
	for _, b := range c.Brokers {
		topics = append(topics, b.Tiering().Restorable...)
	}
	slices.Sort(topics)
	for _, topic := range slices.Compact(topics) {
		f.add(Error, "records-restorable", fmt.Sprintf("a partition of topic %s has lost its records, and tiered storage still has some", topic),
			"stop the topic's producers, because a new record would take the offset of a stored one, and "+runRecover+
				"; after a restore with --at, the first write ends this finding")
	}
}

// checkUploads finds brokers whose disks fill up because they cannot upload to tiered storage.
func checkUploads(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		t := b.Tiering()
		if t.StalledMs < report.MaxStall.Milliseconds() {
			continue
		}
		f.add(Warning, "upload-stalled",
			fmt.Sprintf("an upload of broker %d to tiered storage has been due for %d minutes, and %.1f MiB wait on its disks",
				b.ID, t.StalledMs/time.Minute.Milliseconds(), float64(t.LagBytes)/(1<<20)),
			"find the store's error in the broker's log, and check the URL, credentials and free space of the bucket")
	}
}
