// Package status defines what brokers report about mirrors: their states, their progress and their audits.
// Package mirroring serves the reports, and package mirrors reads them.
package status

import (
	"strconv"

	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/report"
	"sluice/protocol/uuid"
)

// OfMirrors is a broker's report of all mirrors.
var OfMirrors = report.LongJSON[[]Report]("sluice.mirror.report")

// Report is what one broker knows about a mirror.
type Report struct {
	Name     string      `json:"name"`
	Goal     mirror.Goal `json:"goal"`
	Seeds    []string    `json:"source"`
	Registry string      `json:"schemaRegistry,omitempty"` // the URL, without a password
	Spec     mirror.Spec `json:"spec"`
	// Overview is nil unless this broker supervises the mirror and has looked at it.
	Overview *Overview `json:"overview,omitempty"`
	// Partitions are those that this broker leads and, in the supervisor's report, the stopped ones.
	Partitions []Partition `json:"partitions"`
}

// Overview is the supervisor's part of a report.
type Overview struct {
	SourceCluster string    `json:"sourceCluster,omitempty"`
	Topics        []Topic   `json:"topics"` // that the mirror has marked or stopped
	Groups        int       `json:"groups"` // whose offsets it copies
	Problems      []Problem `json:"problems,omitempty"`
	// Notes say what the mirror goes on without.
	Notes []string `json:"notes,omitempty"`
	// FewerReplicas names some of the copies that have fewer replicas than the source's topic.
	FewerReplicas []string `json:"fewerReplicas,omitempty"`
	// Waiting says what a stop is waiting for.
	Waiting []string `json:"waiting,omitempty"`
	// Busy means that the supervisor has just begun something, such as a topic that Topics lacks.
	Busy bool `json:"busy,omitempty"`
	// Drained means that the source has been quiet and fully copied for some seconds.
	Drained bool `json:"drained,omitempty"`
	// Switch is set once the brokers have decided to stop the whole mirror.
	Switch *Switch `json:"switch,omitempty"`
	// Stopped means that all topics are writable.
	Stopped bool `json:"stopped,omitempty"`
	// Audit is the latest of a stop that is waiting, or else that of the last switch-over, if it has one.
	Audit *Audit `json:"audit,omitempty"`
}

// Switch is the decision to stop copying.
type Switch struct {
	AtMs   int64 `json:"atMs"`
	Forced bool  `json:"forced"`
	// Accepted counts the losses that the operator has accepted for a planned stop.
	Accepted int `json:"accepted,omitempty"`
}

// Topic is a copy.
type Topic struct {
	Name       string    `json:"name"`
	ID         uuid.UUID `json:"id"`
	SourceID   uuid.UUID `json:"sourceId"`
	Partitions int32     `json:"partitions"`
	// Switch is set if the topic switches over alone.
	Switch *Switch `json:"switch,omitempty"`
}

// SourceSubject is the subject of a problem with the whole source.
const SourceSubject = "the source"

// Problem is a failed condition of something other than a partition.
type Problem struct {
	Subject string `json:"subject"` // such as "the source" or "topic orders"
	Condition
}

// Partition is the progress of one partition.
type Partition struct {
	Topic       string `json:"topic"`
	Index       int32  `json:"partition"`
	LeaderEpoch int32  `json:"leaderEpoch"` // of the broker that reports it
	Condition
	// End is the high watermark of the copy or, once it has stopped, the offset at which the copied
	// records end.
	End int64 `json:"end"`
	// SourceEnd is the source's high watermark when it last responded, or -1.
	SourceEnd int64 `json:"sourceEnd"`
	// LagRecords counts offsets. LagMs is the time since the source had nothing that the copy now lacks.
	LagRecords int64 `json:"lagRecords"`
	LagMs      int64 `json:"lagMs"`
	// Skipped are the latest gaps that the operator has accepted.
	Skipped []Range `json:"skipped,omitempty"`

	// A stopped partition has these. SourceEpochs are the last ones, in ascending order.
	SourceEpochs []Epoch `json:"sourceEpochs,omitempty"`
	Aborted      int     `json:"abortedTransactions,omitempty"`
}

// Epoch says that the batches from Offset on had a leader epoch in the source, or -1 for none.
type Epoch struct {
	Epoch  int32 `json:"epoch"`
	Offset int64 `json:"offset"`
}

// Range is the offsets from From, inclusive, to To, exclusive.
type Range struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

func (r Range) String() string {
	return strconv.FormatInt(r.From, 10) + " to " + strconv.FormatInt(r.To-1, 10)
}
