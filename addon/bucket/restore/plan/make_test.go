package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/logcopy"
	"sluice/addon/bucket/restore/logplan"
	"sluice/protocol/ext/keep"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/storage/producer"
)

func requestOf(t *testing.T, d *datadriven.TestData) backup.Request {
	r := backup.Request{DryRun: d.HasArg("dry-run"), AcceptLoss: d.HasArg("accept-loss"), Repair: d.HasArg("repair")}
	d.MaybeScanArgs(t, "topics", &r.Topics)
	d.MaybeScanArgs(t, "state", &r.State)
	if d.HasArg("at") {
		r.At = time.Unix(1, 0)
	}
	return r
}

// viewOf reads the lines of runMetadata, and those of addLog and addLost. Each stored topic has three
// replicas, and the offsets 0 to 9 in its first partition.
func viewOf(t *testing.T, d *datadriven.TestData) View {
	brokers := 3
	d.MaybeScanArgs(t, "brokers", &brokers)
	v := View{
		Request: requestOf(t, d), ReadOnly: d.HasArg("read-only"), OwnState: d.HasArg("own-state"), Authorizer: d.HasArg("authorizer"),
		Fenced: d.HasArg("fenced"), Running: int16(brokers), Live: &backup.State{}, Base: &backup.State{}, Partitions: map[uuid.UUID][]Partition{},
		Defaults: func([]logrecord.ClusterRecord) map[string]string { return map[string]string{"retention.ms": "-1"} },
	}
	d.MaybeScanArgs(t, "repair", (*string)(&v.Age))
	d.MaybeScanArgs(t, "base-term", &v.Base.Term)
	d.MaybeScanArgs(t, "unregistered", &v.Unregistered)
	retention := "-1"
	d.MaybeScanArgs(t, "old-retention", &retention)
	v.Store = &backup.Survey{Selection: v.Request.Selection, State: &backup.State{Defaults: map[string]string{"retention.ms": retention}}}
	if !d.HasArg("no-state") {
		v.Store.Source = &backup.Entry{Key: "KEY"}
	}
	states := map[string]*backup.State{"base": v.Base, "stored": v.Store.State, "live": v.Live}
	for _, words := range rows(d) {
		for name := range strings.SplitSeq(words[0], ",") {
			if states[name] != nil {
				add(states[name], words[1:])
			}
		}
	}
	topics := map[string]*backup.Recoverable{}
	for _, stored := range v.Store.State.Topics {
		topic := &backup.Recoverable{Topic: stored}
		topic.Replicas, topic.Copies = 3, []logcopy.Copy{{}}
		topic.Heads = map[int32]*backup.Head{0: {Topic: topic}}
		topic.Heads[0].EndOffset = 10
		topics[topic.Name] = topic
		v.Store.Topics = append(v.Store.Topics, topic)
	}
	for _, words := range rows(d) {
		switch words[0] {
		case "log":
			v.addLog(topics[words[1]], words[2:])
		case "lost":
			v.addLost(words[1])
		case "ends":
			v.Store.State.Ends = map[uuid.UUID][]backup.LogEnd{idOf(words[1]): {{Offset: 10}, {Offset: 3}}}
		case "namesake":
			v.Live.Topics = append(v.Live.Topics, backup.Topic{Name: words[1]})
		case "reads":
			v.Store.State.Groups = append(v.Store.State.Groups, backup.Group{Name: words[1], Share: true, Offsets: []backup.Offset{{Topic: words[2]}}})
		case "forked":
			topics[words[1]].Heads[0].Segments = []*catalog.Segment{{}}
		}
	}
	return v
}

// addLog adds a topic's next partition. Without facts, its leader has what the store has.
func (v *View) addLog(topic *backup.Recoverable, facts []string) {
	has := func(fact string) bool { return slices.Contains(facts, fact) }
	index := int32(len(v.Partitions[topic.ID]))
	p := Partition{
		Head: cmp.Or(topic.Heads[index], &backup.Head{Topic: topic, Index: index}), Stored: index == 0,
		Offline: has("offline"), Mirrored: has("mirrored"), Cut: has("cut"), Unlisted: has("unlisted"),
	}
	l := &logplan.Log{Leads: !p.Offline && !has("refusing"), LocalStartOffset: 8, EndOffset: p.Head.EndOffset}
	p.Finding = logplan.Finding{Relation: logplan.Holds, Best: logplan.Replica{Log: l}, From: 4, Abort: has("open")}
	for _, fact := range facts {
		switch fact {
		case "behind":
			p.Relation = logplan.Behind
		case "diverged":
			p.Relation = logplan.Diverged
		case "old-copy":
			p.Head.Copy = &logcopy.Copy{Behind: true}
		case "unfinished":
			p.Head.Open = make([]producer.State, 1)
			v.Store.Losses = append(v.Store.Losses, p.Head.AbortLoss())
		case "silent":
			p.Finding = logplan.Finding{}
		case "absent":
			p.Absent = []metadata.BrokerID{2}
		case "longer":
			l.EndOffset++
		case "purged":
			l.StartOffset = 5
		case "undoable":
			if v.Undeletes() {
				p.Undeletion = logplan.Undeletion{Expired: 1, Spans: []catalog.Span{{Segment: &catalog.Segment{}, From: 1, To: 3}, {From: 3, To: 5}}}
			}
		case "lost-objects":
			p.Copies = []Copy{{EndOffset: 2}, {StartOffset: 2, EndOffset: 4, Stored: true}, {StartOffset: 4, EndOffset: 8}}
		}
	}
	v.Partitions[topic.ID] = append(v.Partitions[topic.ID], p)
}

func (v *View) addLost(what string) {
	switch {
	case !v.ChecksLosses():
	case what == "group":
		v.Lost.Groups = []backup.Group{{Name: "g"}}
	case what == "schema":
		v.Lost.Schemas.Conflicts = []string{"a schema whose ID is taken"}
	default:
		v.Lost.UncheckedGroups, v.Lost.UncheckedSchemas = []string{"g"}, true
	}
}

func runRestore(t *testing.T, d *datadriven.TestData) (lines []string) {
	r := backup.NewReport()
	if d.HasArg("damaged") {
		r.Harm("an object")
	}
	p := Make(viewOf(t, d), r)
	begins := p.Begin()
	say := func(kind string, texts ...string) {
		for _, text := range texts {
			lines = append(lines, kind+": "+text)
		}
	}
	for _, m := range r.Missing {
		say("missing "+string(m.Kind), m.Detail)
	}
	for _, topic := range p.Store.Topics {
		say("restore", fmt.Sprintf("%s replicas=%d", topic.Name, topic.Replicas))
		if len(p.Undelete[topic]) > 0 {
			say("undelete", fmt.Sprint(topic.Name, p.Undelete[topic]))
		}
		if p.HasLaterRecords(topic.Heads[0], 20) {
			say("check later", topic.Name)
		}
	}
	for _, topic := range p.Live.Topics {
		if begins && p.GiveUp[topicpartition.Key{TopicID: topic.ID}] {
			say("give up", topic.Name)
		}
	}
	for _, o := range p.SkipTo {
		say("skip", fmt.Sprintf("%s to %d", o.Topic, o.Offset))
	}
	say("unreadable", r.Unreadable...)
	say("note", r.Notes...)
	say("loss", slices.DeleteFunc(r.Losses, func(loss string) bool { return slices.Contains(r.Damage, loss) })...)
	say("damage", r.Damage...)
	say("failure", r.Failures...)
	if d.HasArg("warnings") {
		say("warning", p.Warnings()...)
	}
	return append(lines, fmt.Sprintf("begins=%t complete=%t", begins, begins && p.Complete()))
}

// runConfirm lets the records of the topic "old" expire.
func runConfirm(t *testing.T, d *datadriven.TestData) []string {
	v, r := viewOf(t, d), backup.NewReport()
	v.NowMs = 100
	v.Confirm(r, func(topic string) keep.Rule {
		return keep.Rule{RetentionMs: cmp.Or(map[string]int64{"old": 1}[topic], -1)}
	})
	return append(r.Losses, fmt.Sprint("damage: ", len(r.Damage)))
}

// runLogs describes internal topics that ended at offset 10 in the state, and at 6 in the base.
func runLogs(t *testing.T, d *datadriven.TestData) []string {
	topic := &metadata.Topic{ID: idOf("internal"), Partitions: make([]metadata.Partition, 1)}
	l := InternalLogs{
		Topic: func(string) (*metadata.Topic, bool) { return topic, !d.HasArg("deleted") }, Behind: d.HasArg("behind"),
		State: &backup.State{Schemas: "newest", SchemasAt: backup.SchemasVersion{Topic: topic.ID}, Ends: map[uuid.UUID][]backup.LogEnd{topic.ID: {{Offset: 10}}}},
	}
	if d.HasArg("surviving") {
		var offset int64
		d.ScanArgs(t, "surviving", &offset)
		l.Surviving = map[topicpartition.Key]int64{{TopicID: topic.ID}: offset}
	}
	if d.HasArg("lost-before") {
		l.State.Lost = &backup.Lost{Schemas: "earlier", SchemasFrom: 2}
	}
	loss, known := l.SchemaLoss()
	if l.Behind {
		loss = l.SchemasAfter(&backup.State{SchemasAt: backup.SchemasVersion{Topic: topic.ID, End: 6}})
	}
	group := []string{"intact", "truncated", "unknown"}[l.OfGroup(backup.Group{Offsets: []backup.Offset{{}}})]
	if d.HasArg("next-state") {
		l.State.Topics = []backup.Topic{{ID: topic.ID}}
		l.State.Groups = []backup.Group{{Name: "lost", Offsets: []backup.Offset{{}}}, {Name: "settled", Offsets: []backup.Offset{{}}}}
		var next backup.State
		err := l.KeepLostGroups(&next, map[string]bool{"settled": true})
		return []string{fmt.Sprintf("groups=%d lost=%v error=%v", len(next.Groups), next.LostGroups(), err)}
	}
	return []string{fmt.Sprintf("group=%s schemas=%q from=%d known=%t truncated=%t", group, loss.Key, loss.From, known, l.AnyTruncated())}
}

func runOwnership(t *testing.T, d *datadriven.TestData) []string {
	v := viewOf(t, d)
	return []string{string(v.Ownership())}
}

// runLimits fits a group's offset to a log with the offsets 2 to 19, which ended at 10 in the state.
func runLimits(t *testing.T, d *datadriven.TestData) (lines []string) {
	k, stored, surviving := topicpartition.Key{TopicID: idOf("t")}, backup.Offset{Topic: "t"}, int64(10)
	d.ScanArgs(t, "offset", &stored.Offset)
	d.MaybeScanArgs(t, "surviving", &surviving)
	l := GroupLimits{
		Topic:   func(string) (*metadata.Topic, bool) { return &metadata.Topic{ID: k.TopicID}, !d.HasArg("deleted") },
		Rewound: backup.Rewound{Groups: []backup.Group{{Name: "other"}, {Name: "g", Offsets: []backup.Offset{stored, {Topic: "not-lost"}}}}},
		Starts:  map[topicpartition.Key]int64{k: 2}, Ends: map[topicpartition.Key]int64{k: 20}, Surviving: map[topicpartition.Key]int64{k: surviving},
		StoredEnds: map[uuid.UUID][]backup.LogEnd{k.TopicID: {{Offset: 10}}},
	}
	if d.HasArg("offline") {
		l.Starts = nil
	}
	if d.HasArg("no-ends") {
		l.StoredEnds, l.Surviving = nil, nil
	}
	offsets, err := l.Fit(backup.Group{Name: "g", Offsets: []backup.Offset{{Topic: "t", Offset: 99}}})
	if err != nil {
		return []string{err.Error()}
	}
	for _, o := range offsets {
		lines = append(lines, fmt.Sprint(o.Topic, "=", o.Offset))
	}
	return lines
}
