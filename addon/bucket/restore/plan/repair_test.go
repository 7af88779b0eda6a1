package plan

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"sluice/addon/bucket/backup"
	"sluice/addon/registry/catalog"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

func standingOf(d *datadriven.TestData) Standing {
	s := Standing{Fenced: d.HasArg("fenced"), Claimed: d.HasArg("claimed"), Held: d.HasArg("held"), Restored: d.HasArg("restored")}
	if d.HasArg("record") {
		s.Record = &backup.Repair{State: "KEY"}
	}
	return s
}

func runAge(_ *testing.T, d *datadriven.TestData) []string {
	return []string{string(standingOf(d).Age(d.HasArg("own-state")))}
}

func runQuery(t *testing.T, d *datadriven.TestData) []string {
	q, err := standingOf(d).Query(requestOf(t, d), idOf("own"))
	if err != nil {
		return []string{err.Error()}
	}
	return []string{fmt.Sprintf("own=%t prefers-own=%t resumed=%q preview=%t", !q.Own.IsZero(), q.PrefersOwn, q.Resumed, q.Preview)}
}

// runContinue reads lines that begin with stored or live.
func runContinue(_ *testing.T, d *datadriven.TestData) []string {
	records := map[string][]backup.SchemaRecord{}
	for _, words := range rows(d) {
		records[words[0]] = append(records[words[0]], schemaRecord(words[1:]))
	}
	appends, err := ContinueSchemas(records["stored"], records["live"], d.HasArg("own-state"))
	return []string{fmt.Sprintf("appends=%d refused=%t", len(appends), err != nil)}
}

// runGroups reads lines of the form stored|live GROUP [share] [lost] [existed] [truncated] TOPIC=OFFSET...
// The topic "recreated" is not the one that the stored state has.
func runGroups(_ *testing.T, d *datadriven.TestData) (lines []string) {
	truncated := map[string]bool{}
	v := GroupView{
		Truncated: func(g backup.Group, _ backup.Offset) bool { return truncated[g.Name] },
		SameTopic: func(name string) bool { return name != "recreated" },
	}
	for _, words := range rows(d) {
		g := backup.Group{Name: words[1], Share: slices.Contains(words, "share")}
		for _, word := range words[2:] {
			if topic, text, is := strings.Cut(word, "="); is {
				offset, _ := strconv.ParseInt(text, 10, 64)
				g.Offsets = append(g.Offsets, backup.Offset{Topic: topic, Offset: offset})
			}
		}
		if words[0] == "live" {
			v.Live = append(v.Live, g)
			continue
		}
		v.Stored = append(v.Stored, g)
		truncated[g.Name] = slices.Contains(words, "truncated")
		if slices.Contains(words, "lost") {
			v.Lost = append(v.Lost, backup.LostGroup{Name: g.Name, Exists: slices.Contains(words, "existed")})
		}
	}
	groups, lost := v.Merge()
	for _, g := range groups {
		line := g.Name
		for _, o := range g.Offsets {
			line += fmt.Sprintf(" %s=%d", o.Topic, o.Offset)
		}
		lines = append(lines, line)
	}
	for _, l := range lost {
		lines = append(lines, fmt.Sprintf("lost %s exists=%v", l.Name, l.Exists))
	}
	return lines
}

// schemaRecord reads SUBJECT VERSION ID TEXT, SUBJECT VERSION for a tombstone, "delete" SUBJECT VERSION or "highest" ID.
func schemaRecord(words []string) backup.SchemaRecord {
	switch words[0] {
	case "delete":
		return backup.SchemaRecord{Key: fmt.Appendf(nil, `{"keytype":"DELETE_SUBJECT","subject":%q}`, words[1]), Value: fmt.Appendf(nil, `{"version":%s}`, words[2])}
	case "highest":
		return backup.SchemaRecord{Key: []byte(`{"keytype":"NOOP"}`), Value: fmt.Appendf(nil, `{"highestId":%s}`, words[1])}
	}
	version, _ := strconv.ParseInt(words[1], 10, 32)
	r := backup.SchemaRecord{Key: catalog.VersionKey(words[0], int32(version))}
	if len(words) > 2 {
		r.Value = fmt.Appendf(nil, `{"subject":%q,"id":%s,"schema":%q}`, words[0], words[2], words[3])
	}
	return r
}

// compacted returns the records that compaction leaves.
func compacted(records []backup.SchemaRecord) (live []backup.SchemaRecord) {
	for _, r := range records {
		live = slices.DeleteFunc(live, func(old backup.SchemaRecord) bool { return string(old.Key) == string(r.Key) })
		if r.Value != nil {
			live = append(live, r)
		}
	}
	return live
}

// runSchemas reads lines that begin with stored, with survived for a record of _schemas from before the loss,
// or with newer. It also checks that a second repair has nothing to append.
func runSchemas(t *testing.T, d *datadriven.TestData) (lines []string) {
	records := map[string][]backup.SchemaRecord{}
	for _, words := range rows(d) {
		records[words[0]] = append(records[words[0]], schemaRecord(words[1:]))
	}
	merged := MergeSchemas(records["stored"], records["newer"])
	appends := merged.Appends(compacted(slices.Concat(records["survived"], records["newer"])))
	for _, r := range appends {
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("append %s %s", r.Key, r.Value)))
	}
	newer := slices.Concat(records["newer"], appends)
	if again := MergeSchemas(records["stored"], newer).Appends(compacted(slices.Concat(records["survived"], newer))); len(again) > 0 {
		t.Errorf("%s: a second repair appends %s", d.Pos, again)
	}
	return slices.Concat(lines, merged.Notes, merged.Conflicts)
}

func idOf(name string) (id uuid.UUID) {
	copy(id[:], name)
	return id
}

// add reads topic NAME [PARTITIONS] [KEY=VALUE...], deleted NAME, user NAME PASSWORD, acl USER ID or config KEY VALUE.
func add(state *backup.State, words []string) {
	var record logrecord.ClusterRecord
	switch words[0] {
	case "topic":
		t := backup.Topic{Name: words[1], ID: idOf(words[1]), Partitions: 1, Configs: map[string]string{}}
		for _, word := range words[2:] {
			if key, value, is := strings.Cut(word, "="); is {
				t.Configs[key] = value
			} else {
				partitions, _ := strconv.ParseInt(word, 10, 32)
				t.Partitions = int32(partitions)
			}
		}
		state.Topics = append(state.Topics, t)
		return
	case "deleted":
		state.Deleted = append(state.Deleted, backup.Deletion{ID: idOf(words[1])})
		return
	case "group":
		record = &logrecord.ConfigRecord{ResourceType: 32, ResourceName: words[1], Name: words[2], Value: &words[3]}
	case "user":
		record = &logrecord.UserScramCredentialRecord{Name: words[1], Mechanism: 1, StoredKey: []byte(words[2])}
	case "acl":
		record = &logrecord.AccessControlEntryRecord{Principal: words[1], ID: idOf(words[2])}
	default:
		record = &logrecord.ConfigRecord{ResourceType: 4, Name: words[1], Value: &words[2]}
	}
	state.Records = append(state.Records, logrecord.AppendCluster(nil, record, record.MaxVersion()))
}

// runMetadata reads lines that begin with the states that have an item, such as base,live. Only the segments
// of a topic that is in "segments" are in the store.
func runMetadata(t *testing.T, d *datadriven.TestData) (lines []string) {
	age := string(Behind)
	d.MaybeScanArgs(t, "age", &age)
	states := map[string]*backup.State{"base": {}, "stored": {}, "live": {}, "segments": {}}
	for _, words := range rows(d) {
		for name := range strings.SplitSeq(words[0], ",") {
			add(states[name], words[1:])
		}
	}
	m := States{Stored: states["stored"], Base: states["base"], Live: states["live"]}
	for _, topic := range slices.Concat(m.Stored.Topics, states["segments"].Topics) {
		if m.Added(Age(age), []uuid.UUID{topic.ID})[topic.ID] {
			lines = append(lines, "add topic "+topic.Name)
		}
	}
	changes, undeleted := m.TopicChanges()
	for _, c := range changes {
		lines = append(lines, c.String())
		for _, key := range slices.Sorted(maps.Keys(c.Configs)) {
			if value := c.Configs[key]; value != nil {
				lines = append(lines, "set "+key+"="+*value)
			}
		}
	}
	for _, name := range undeleted {
		lines = append(lines, "undeleted "+name)
	}
	security := m.Security()
	added, _ := items(security.Add)
	for _, i := range added {
		lines = append(lines, "add "+i.name)
	}
	for _, r := range security.Revoke {
		revoked, _ := items([][]byte{logrecord.AppendCluster(nil, r, r.MaxVersion())})
		lines = append(lines, "revoke "+revoked[0].name)
	}
	for _, name := range security.Outdated {
		lines = append(lines, "outdated "+name)
	}
	return lines
}

func TestTopicChange_AddsManyPartitionsInSteps(t *testing.T) {
	change := TopicChange{Partitions: 20_000}
	for has, want := range map[int]int{1: 9_001, 9_001: 18_001, 18_001: 20_000} {
		if got := change.NextPartitions(has); got != want {
			t.Errorf("after %d partitions: got %d, want %d", has, got, want)
		}
	}
}
