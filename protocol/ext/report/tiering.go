package report

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Tiering is the state of a broker's tiered storage, and zero without one. It is defined here, and not
// in the add-on, because package config has released the type and its names.
type Tiering struct {
	LagBytes  int64 // in the closed segments that the broker has yet to upload
	StalledMs int64 // the longest time for which one of its uploads has been due without success
	// PendingAgeMs is an upper bound on the age of the oldest record that it has yet to upload.
	PendingAgeMs int64
	// GraceMs is how long the store keeps expired records, also if the config for that is not set.
	GraceMs          int64
	PendingPartition string // of that oldest record, as TOPIC-INDEX
	DeleteError      string // of a deletion from the store that the broker is retrying
	// Restorable has the topics of which it leads a partition that ends before its records in the store.
	Restorable  []string
	Error       string // of a recent request to the store
	Fenced      string // why this cluster may not write to the store
	Lost        string // describes the objects that the broker has found the store to have lost
	Unconfirmed bool   // a restore waits for its confirmation
	BackupAgeMs int64  // of the newest complete backup; 0 unless this broker uploads it
	BackupError string // of its last attempt at a backup
}

// fields gives each field a config of its own.
func (t *Tiering) fields() map[string]any {
	return map[string]any{
		"sluice.tiered.lag.bytes":         &t.LagBytes,
		"sluice.tiered.stalled.ms":        &t.StalledMs,
		"sluice.tiered.pending.age.ms":    &t.PendingAgeMs,
		"sluice.tiered.grace.ms":          &t.GraceMs,
		"sluice.tiered.pending.partition": &t.PendingPartition,
		"sluice.tiered.delete.error":      &t.DeleteError,
		"sluice.tiered.restorable.topics": &t.Restorable,
		"sluice.tiered.error":             &t.Error,
		"sluice.tiered.fenced":            &t.Fenced,
		"sluice.tiered.lost":              &t.Lost,
		"sluice.tiered.unconfirmed":       &t.Unconfirmed,
		"sluice.tiered.backup.age.ms":     &t.BackupAgeMs,
		"sluice.tiered.backup.error":      &t.BackupError,
	}
}

// OfTiering is never absent: a field that a broker does not report is zero.
var OfTiering = Report[Tiering]{
	names: slices.Sorted(maps.Keys(new(Tiering).fields())),
	encode: func(t Tiering) map[string]string {
		configs := map[string]string{}
		for name, field := range t.fields() {
			configs[name] = formatField(field)
		}
		return configs
	},
	decode: func(configs map[string]string) (t Tiering, _ error) {
		for name, field := range t.fields() {
			parseField(configs[name], field)
		}
		return t, nil
	},
}

func formatField(field any) string {
	switch f := field.(type) {
	case *int64:
		return strconv.FormatInt(*f, 10)
	case *bool:
		return strconv.FormatBool(*f)
	case *[]string:
		return strings.Join(*f, ",")
	case *string:
		return *f
	}
	return ""
}

// parseField leaves a field zero if its text is malformed.
func parseField(text string, field any) {
	switch f := field.(type) {
	case *int64:
		*f, _ = strconv.ParseInt(text, 10, 64)
	case *bool:
		*f = text == "true"
	case *[]string:
		*f = slices.Collect(strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }))
	case *string:
		*f = text
	}
}

// Backup is a broker's part in the backups.
type Backup struct {
	Store      string `json:"store"` // a URL without credentials
	ReadOnly   bool   `json:"readOnly,omitempty"`
	IntervalMs int64  `json:"intervalMs"` // between two states
	// Begun means that the cluster has something to back up, so that a broker should store states.
	Begun bool `json:"begun,omitempty"`
	// Overdue has the oldest record that is late for its upload, in the partitions that the broker leads.
	Overdue *Waiting `json:"overdue,omitempty"`
	// Uncovered counts the topics whose records are not backed up, unless their configs say so.
	Uncovered      int      `json:"uncovered,omitempty"`
	FirstUncovered []string `json:"firstUncovered,omitempty"`
}

// MaxNamed is the number of names that a finding lists. A report lists one more, so that the finding can
// say that there are others.
const MaxNamed = 5

// Waiting is a tiered partition with records that only the disks have.
type Waiting struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	AgeMs     int64  `json:"ageMs"`    // of its oldest such record, at most
	MaxAgeMs  int64  `json:"maxAgeMs"` // sluice.remote.upload.max.age.ms; not positive without a limit
}

const (
	// MaxStall leaves time to copy a large segment on a slow link. The example alert has the same limit.
	MaxStall = 10 * time.Minute
	// maxUnboundedWait is how long a record may wait for its upload if its topic sets no limit.
	maxUnboundedWait = time.Hour
)

// Late reports whether the record has waited for longer than its topic allows and an upload takes.
func (w Waiting) Late() bool {
	if w.MaxAgeMs <= 0 {
		return w.AgeMs > maxUnboundedWait.Milliseconds()
	}
	return w.AgeMs-MaxStall.Milliseconds() > w.MaxAgeMs
}
