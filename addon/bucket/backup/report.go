package backup

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// Request asks a broker for a restore.
type Request struct {
	Selection
	DryRun     bool `json:"dryRun,omitempty" doc:"Only report."`
	Verify     bool `json:"verify,omitempty" doc:"Only report, after reading and checking every object."`
	AcceptLoss bool `json:"acceptLoss,omitempty" doc:"Go on although the report has damage."`
	Confirm    bool `json:"confirm,omitempty" doc:"Instead of restoring, let a restored cluster delete from the store."`
	TakeOver   bool `json:"takeOver,omitempty" doc:"Instead of restoring, let a fenced cluster write to the store with its own records."`
	Repair     bool `json:"repair,omitempty" doc:"Bring back exactly what the cluster has lost, and nothing that was deleted on purpose."`
	List       bool `json:"list,omitempty" doc:"Instead of restoring, list the stored states."`

	NewestOffsets bool `json:"newestOffsets,omitempty" doc:"Give the groups their newest stored offsets, although they then do not produce lost output again."`
}

// Check returns why the fields of a request do not fit together, or nil.
func (r Request) Check() error {
	selects := !r.Whole() || r.State != "" || !r.At.IsZero()
	switch instead := r.Confirm || r.TakeOver; {
	case r.Confirm && r.TakeOver, instead && r.Verify:
		return errors.New("choose one of --verify, --confirm and --take-over")
	case instead && selects:
		return errors.New("--confirm and --take-over apply to the whole cluster: leave out the topics, --state and --at")
	case r.State != "" && !r.At.IsZero():
		return errors.New("choose one of --state and --at")
	case r.List && (instead || selects || r.Verify || r.Repair):
		return errors.New("--list shows every stored state and does nothing else: leave out the topics and the other actions")
	case r.Repair && (instead || !r.Whole() || r.State != "" || r.Verify):
		return errors.New("a repair finds out by itself what to restore: leave out the topics, the state and the other actions")
	}
	return nil
}

// RestoreEvent is a part of the broker's response. The last one has the report.
type RestoreEvent struct {
	Progress string  `json:"progress,omitempty"`
	Report   *Report `json:"report,omitempty"`
}

// Report says what a restore brings back, and what it cannot.
type Report struct {
	ClusterID string        `json:"clusterId,omitempty" doc:"Of the cluster that uploaded the state."`
	State     *Entry        `json:"state,omitempty"`
	Others    []Entry       `json:"otherStates,omitempty" doc:"The newest state of each other cluster that has used the store."`
	Topics    []TopicReport `json:"topics"`
	Users     int           `json:"users"`
	ACLs      int           `json:"acls"`
	Quotas    int           `json:"quotas"`
	Groups    int           `json:"groups"`
	Schemas   int           `json:"schemaRecords"`
	Losses    []string      `json:"losses"`
	// LossDetails has one entry for each of Losses, in the same order. Only Add and Retract change either.
	LossDetails []Loss `json:"lossDetails,omitempty" doc:"The losses as data."`
	// Failures are the parts that this cluster has not taken. Another run can bring them back.
	Failures []string `json:"failures,omitempty"`

	Damage         []string         `json:"damage,omitempty" doc:"Those of the losses that need acceptLoss: the backup should have had these parts, or has them."`
	Refused        bool             `json:"refused,omitempty" doc:"Nothing has changed, because of the damage."`
	Notes          []string         `json:"notes,omitempty"`
	Deleted        []Deletion       `json:"deleted,omitempty" doc:"The deleted topics that can still be restored."`
	DeletedRecords []DeletedRecords `json:"deletedRecords,omitempty" doc:"What retention or a purge has deleted, and a restore that names the topic can still bring back."`
	Verified       bool             `json:"verified,omitempty" doc:"Every object has been read."`
	Unconfirmed    bool             `json:"unconfirmed,omitempty" doc:"The cluster deletes nothing from the store until a request confirms the restore."`
	Missing        []Missing        `json:"missing,omitempty" doc:"With repair: what the cluster had lost when the request began, and the store has."`
	Undeleted      int64            `json:"undeleted,omitempty" doc:"With topics: the offsets that retention or a purge had deleted, and that come back."`
	ExpiredAgain   int64            `json:"expiredAgain,omitempty" doc:"With topics: the deleted offsets that stay so, because retention would delete them again."`
	Unfinished     []string         `json:"unfinished,omitempty" doc:"With repair: the deleted topics whose restore has begun, and has not finished."`
	Unreadable     []string         `json:"unreadable,omitempty" doc:"With repair: the partitions with archived segments, or with lost ones after readable records."`
	LiveWriter     string           `json:"liveWriter,omitempty" doc:"With repair: another cluster that still writes to the store. Nothing has changed."`
	Leftovers      []string         `json:"leftovers,omitempty" doc:"The folders of earlier clusters that the store's writer neither uses nor deletes."`
	States         []Summary        `json:"states,omitempty" doc:"With list: the stored states, the newest first."`
}

// MissingKind says which part of a cluster a Missing describes.
type MissingKind string

// The parts of a cluster that a repair can bring back.
const (
	MissingOwnership MissingKind = "ownership" // the right to write to the store
	MissingTopic     MissingKind = "topic"
	MissingRecords   MissingKind = "records" // of one partition of a topic that exists
	MissingCatalog   MissingKind = "catalog" // the cluster's list of a topic's remote segments
	MissingObjects   MissingKind = "objects" // segments that the store has lost; a repair only skips them
	MissingGroups    MissingKind = "groups"
	MissingSchemas   MissingKind = "schemas"
	MissingSecurity  MissingKind = "security" // users, ACLs, quotas and cluster-wide configs
)

// Missing is something that the cluster has lost, and that a repair brings back from the store.
type Missing struct {
	Kind      MissingKind `json:"kind"`
	Topic     string      `json:"topic,omitempty"`
	Partition int32       `json:"partition,omitempty" doc:"Only for the kind records."`
	Detail    string      `json:"detail" doc:"What comes back, such as: offsets 100 to 999 of orders-0."`
}

// NewReport returns a report without topics or losses.
func NewReport() *Report { return &Report{Topics: []TopicReport{}, Losses: []string{}} }

// Note adds a note.
func (r *Report) Note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// Fail adds a failure.
func (r *Report) Fail(format string, args ...any) {
	r.Failures = append(r.Failures, fmt.Sprintf(format, args...))
}

// Refuse reports whether a request must stop before it changes anything, and records that.
func (r *Report) Refuse(request Request) bool {
	r.Refused = len(r.Damage) > 0 && !request.AcceptLoss && !request.DryRun
	if r.Refused {
		r.Failures = append(r.Failures, "everything, because of the damage: remove its cause, or accept it with --accept-loss")
	}
	return r.Refused
}

// TopicReport describes one topic.
type TopicReport struct {
	Name       string    `json:"name"`
	Partitions int32     `json:"partitions"`
	Tiered     bool      `json:"tiered"`
	Offsets    int64     `json:"offsets" doc:"The offsets that are brought back, over all partitions."`
	Ends       []int64   `json:"endOffsets" doc:"Where each partition continues."`
	Bytes      int64     `json:"bytes"`
	Newest     time.Time `json:"newest,omitzero" doc:"The timestamp of the newest record. Those after it had not been uploaded."`
}

// Report describes the survey. nowMs decides what retention will delete.
func (s *Survey) Report(nowMs int64) *Report {
	r := NewReport()
	s.Describe(r, nowMs)
	return r
}

// Describe is Report for a report that has findings already.
func (s *Survey) Describe(r *Report, nowMs int64) {
	r.ClusterID, r.State, r.Others, r.Schemas = s.State.ClusterID, s.Source, s.Others, len(s.Schemas)
	r.Add(s.Losses...)
	r.Leftovers = s.ConfirmedLeftovers()
	r.Verified = s.verified
	if s.verified {
		s.noteUnfinished(r)
	}
	r.Deleted, r.DeletedRecords = s.Undoable(nowMs)
	var untiered []string
	for _, t := range s.Topics {
		r.addTopic(t, nowMs)
		if !t.Tiered() && len(t.Copies) == 0 {
			untiered = append(untiered, t.Name)
		}
	}
	if len(untiered) > 0 {
		r.Lose("the records of the topics that were not tiered: %s", strings.Join(untiered, ", "))
	}
	restored := map[string]bool{}
	for _, g := range s.Groups() {
		r.Groups++
		restored[g.Name] = true
		if len(g.Lowered) > 0 {
			r.Add(OfGroup.Loss("group %s was ahead of the restored records of %s, and continues at their end", g.Name, strings.Join(g.Lowered, ", ")))
		}
	}
	s.rewound.Describe(r, func(group string) bool { return restored[group] })
	users, quotas := map[string]bool{}, map[string]bool{}
	for _, record := range s.Records() {
		switch record := record.(type) {
		case *logrecord.UserScramCredentialRecord:
			users[record.Name] = true
		case *logrecord.ClientQuotaRecord:
			quotas[entityName(record.Entity)] = true
		case *logrecord.AccessControlEntryRecord:
			r.ACLs++
		}
	}
	r.Users, r.Quotas = len(users), len(quotas)
}

// Undoable returns the deletions of topics and of records that a restore can still take back.
func (s *Survey) Undoable(nowMs int64) ([]Deletion, []DeletedRecords) {
	return slices.DeleteFunc(slices.Clone(s.State.Deleted), func(d Deletion) bool {
		return !s.Selection.includes(d.Name) || d.UntilRunMs == 0 && d.Until.UnixMilli() < nowMs
	}), s.deletedRecords(nowMs)
}

func entityName(entity []logrecord.QuotaEntity) string {
	text, _ := json.Marshal(entity) // cannot fail for these types
	return string(text)
}

func (r *Report) addTopic(t *Recoverable, nowMs int64) {
	topic := TopicReport{Name: t.Name, Partitions: t.Partitions, Tiered: t.Tiered(), Ends: make([]int64, t.Partitions)}
	var newestMs int64
	for _, h := range t.Heads {
		topic.Offsets += h.EndOffset - h.StartOffset - h.Missing
		topic.Ends[h.Index] = h.EndOffset
		topic.Bytes += h.Bytes
		newestMs = max(newestMs, h.NewestMs)
	}
	if newestMs > 0 {
		topic.Newest = time.UnixMilli(newestMs).UTC()
	}
	if t.Expired(t.retention(), nowMs) {
		r.Lose("topic %s has segments older than its retention.ms, which the cluster deletes once the restore is confirmed", t.Name)
	}
	r.Topics = append(r.Topics, topic)
}

// Records returns the metadata records to restore. Without the whole cluster, those are the configs of
// the topics' groups, which is what makes a queue. A record from a later Sluice is left out.
func (s *Survey) Records() (records []logrecord.ClusterRecord) {
	groups := map[string]bool{}
	for _, g := range s.Groups() {
		groups[g.Name] = true
	}
	stored := s.State.Records
	if s.scope != nil {
		stored = s.scope.Records
	}
	for _, encoded := range stored {
		record, err := logrecord.ParseCluster(encoded)
		config, isConfig := record.(*logrecord.ConfigRecord)
		if err == nil && (s.Selection.Whole() && !s.TopicsOnly || isConfig && config.ResourceType == int8(kmsg.ConfigResourceTypeGroupConfig) && groups[config.ResourceName]) {
			records = append(records, record)
		}
	}
	return records
}

// Position is a group with its offsets in the restored topics.
type Position struct {
	Group
	Lowered []string // the partitions in which its offset was beyond the end
}

// Groups returns the groups that read the restored topics. An offset beyond a partition's end is
// lowered to it, or the group would skip the records that take the place of the lost ones.
func (s *Survey) Groups() (positions []Position) {
	topics := map[string]*Recoverable{}
	for _, t := range s.Topics {
		if s.adds(t) {
			topics[t.Name] = t
		}
	}
	for _, old := range s.State.Topics { // the offsets of a topic that was then created again mean nothing
		if t := topics[old.Name]; t != nil && t.ID != old.ID {
			delete(topics, old.Name)
		}
	}
	for _, g := range s.rewound.Groups {
		p := Position{Group: g}
		p.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(o Offset) bool { return topics[o.Topic] == nil || o.Partition >= topics[o.Topic].Partitions })
		for i, o := range p.Offsets {
			h := cmp.Or(topics[o.Topic].Heads[o.Partition], &Head{})
			p.Offsets[i].Offset = min(max(o.Offset, h.StartOffset), h.EndOffset)
			if o.Offset > h.EndOffset {
				p.Lowered = append(p.Lowered, fmt.Sprintf("%s-%d", o.Topic, o.Partition))
			}
		}
		if len(p.Offsets) > 0 {
			positions = append(positions, p)
		}
	}
	return positions
}
