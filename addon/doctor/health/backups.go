package health

import (
	"fmt"
	"slices"
	"time"

	"sluice/internal/units"
	"sluice/protocol/ext/report"
)

// Backup returns the report of a broker that writes to tiered storage, or nil if there is none.
func (c Cluster) Backup() *report.Backup {
	for _, b := range c.Brokers {
		if n := b.Node(); n != nil && n.Backup != nil && !n.Backup.ReadOnly {
			return n.Backup
		}
	}
	return nil
}

// Pending is a tiered partition whose newest records are only on the disks.
type Pending struct {
	Partition string `json:"partition"` // as TOPIC-INDEX
	AgeMs     int64  `json:"ageMs"`     // of its oldest such record, at most
}

// OldestPending returns the tiered partition with the oldest record that has no backup, or nil.
func (c Cluster) OldestPending() (oldest *Pending) {
	for _, b := range c.Brokers {
		if t := b.Tiering(); t.PendingAgeMs > 0 && (oldest == nil || t.PendingAgeMs > oldest.AgeMs) {
			oldest = &Pending{t.PendingPartition, t.PendingAgeMs}
		}
	}
	return oldest
}

// checkStoreSetting finds brokers that lack the tiered storage of the others.
func checkStoreSetting(c Cluster, f *findings) {
	backup := c.Backup()
	if backup == nil {
		return
	}
	for _, b := range c.Brokers {
		switch n := b.Node(); {
		case n == nil:
		case n.Backup == nil:
			f.add(Warning, "store-not-configured",
				fmt.Sprintf("broker %d has no tiered storage, so the partitions that it leads get no backup, and their remote records cannot be read", b.ID),
				fmt.Sprintf("restart it with the sluice.tiered.storage of the others (%s)", backup.Store))
		case n.Backup.ReadOnly:
			f.add(Warning, "store-not-configured", fmt.Sprintf("broker %d only reads tiered storage, so the partitions that it leads get no backup", b.ID),
				"give sluice.tiered.read.only the same value on all brokers")
		}
	}
}

// checkBackupRuns finds backups that have stopped without an error.
func checkBackupRuns(c Cluster, f *findings) {
	backup := c.Backup()
	explained := slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Tiering().BackupError+b.Tiering().Fenced != "" })
	if backup == nil || !backup.Begun || explained {
		return
	}
	const effect = "a restore would bring back old topics, users, schemas and offsets"
	age, _ := c.BackupAge()
	switch {
	case !slices.ContainsFunc(c.Brokers, Broker.mayBackUp):
		f.add(Warning, "backup-stopped", "no broker makes backups, so "+effect, "give every broker the same sluice.tiered.storage, and finish any upgrade")
	case age > 2*milliseconds(backup.IntervalMs)+report.MaxStall:
		f.add(Warning, "backup-stopped", fmt.Sprintf("the newest complete backup is %s old, so %s", age.Round(time.Second), effect),
			"check the brokers' logs for a restore or an upload that does not end")
	}
}

// mayBackUp is false only if the broker is known not to have the turn.
func (b Broker) mayBackUp() bool {
	running, err := report.OfServices.Read(b.Configs)
	if err != nil {
		return true
	}
	return slices.ContainsFunc(running, func(s report.Service) bool { return s.Name == report.BackupService })
}

// checkWaitingRecords finds records that the loss of all disks would take, beyond the expected ones.
func checkWaitingRecords(c Cluster, f *findings) {
	var w *report.Waiting
	for _, m := range c.members {
		if m.Backup != nil && m.Backup.Overdue != nil && (w == nil || m.Backup.Overdue.AgeMs > w.AgeMs) {
			w = m.Backup.Overdue
		}
	}
	if w == nil {
		return
	}
	change := "look for an open transaction (`sluice transaction list`), failing uploads or a low upload quota"
	if w.MaxAgeMs <= 0 {
		change = "bound that time with sluice.remote.upload.max.age.ms on the topic"
	}
	f.add(Warning, "records-not-backed-up",
		fmt.Sprintf("records of %s-%d have been only on the disks for up to %s", w.Topic, w.Partition, milliseconds(w.AgeMs).Round(time.Second)), change)
}

// checkCoverage finds topics that a restore would bring back empty.
func checkCoverage(c Cluster, f *findings) {
	backup := c.Backup()
	if backup == nil || !c.production() {
		return
	}
	if backup.Uncovered > 0 {
		f.add(Warning, "topics-not-backed-up", fmt.Sprintf("the records of %s have no backup: %s", units.Count(backup.Uncovered, "topic"), some(backup.FirstUncovered)),
			"set remote.storage.enable=true or sluice.backup.enable=true on each, or sluice.backup.enable=false if it needs none")
	}
}
