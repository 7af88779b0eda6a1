package ownership

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/term"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// TestOwnership runs testdata/*.txt. The cluster's ID and generation are "own". A term is written as its
// number and its token, such as 5a.
func TestOwnership(t *testing.T) {
	commands := map[string]func(fields, map[string][]fields) string{
		"next": next, "inspect": inspect, "restore": restore, "take-over": takeOver, "divergence": divergence,
		"watch": watch, "unproven": unproven, "period": period,
	}
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(_ *testing.T, d *datadriven.TestData) string {
			args, lines := fields{}, map[string][]fields{}
			for _, a := range d.CmdArgs {
				args[a.Key] = strings.Join(a.Vals, ",")
			}
			for line := range strings.Lines(d.Input) {
				words, f := strings.Fields(line), fields{}
				for _, word := range words[1:] {
					key, value, _ := strings.Cut(word, "=")
					f[key] = value
				}
				lines[words[0]] = append(lines[words[0]], f)
			}
			return commands[d.Cmd](args, lines)
		})
	})
}

type fields map[string]string

func (f fields) has(key string) bool {
	_, has := f[key]
	return has
}

func (f fields) number(key string) (n int64) {
	_, _ = fmt.Sscan(f[key], &n)
	return n
}

func (f fields) or(key, otherwise string) string {
	if f.has(key) {
		return f[key]
	}
	return otherwise
}

func id(name string) (u uuid.UUID) {
	copy(u[:], name)
	return u
}

func name(u uuid.UUID) string { return string(bytes.TrimRight(u[:], "\x00")) }

func termID(text string) (t term.ID) {
	var token string
	_, _ = fmt.Sscanf(text, "%d%s", &t.Number, &token)
	t.Token = id(token)
	return t
}

func (f fields) term() term.Term {
	by := f.or("by", "own")
	return term.Term{
		ID: termID(f["term"]), ClusterID: f.or("cluster", by), Generation: id(by), SinceMs: 1, History: f["history"], Held: f.has("held"),
		HeartbeatMs: f.number("heartbeat"),
	}
}

func view(args fields, lines map[string][]fields) View {
	v := View{ClusterID: "own", PreviousOwner: args["previous-owner"], NowMs: 100, HeartbeatMs: args.number("heartbeat"), ClaimChanged: args.has("claim-changed")}
	if !args.has("no-topic") {
		v.Generation = id("own")
	}
	for _, f := range lines["claim"] {
		v.Claim = term.Claim{Term: f.term(), After: termID(f.or("after", "99z"))}
	}
	for _, f := range lines["newest"] {
		v.Newest = f.term()
	}
	for _, f := range lines["contents"] {
		v.Contents = &Contents{States: map[uuid.UUID]bool{}, CatalogLoaded: !f.has("loading"), HasSegments: f.has("segments")}
		for _, generation := range strings.FieldsFunc(f["states"], func(r rune) bool { return r == ',' }) {
			v.Contents.States[id(generation)] = true
		}
	}
	return v
}

func next(args fields, lines map[string][]fields) string {
	r := Request{Renew: args.has("renew")}
	switch {
	case args.has("follow"):
		r = Follow(termID(args["follow"]), args["history"], args.has("hold"))
	case args.has("confirm"):
		r = Confirm()
	}
	r.Claimed = args.number("claimed")
	step := Next(view(args, lines), r)
	text := describe(step)
	if step.Action == RecordClaim && r.NeedsClaim() {
		text += ", or fail"
	}
	return text
}

func inspect(args fields, lines map[string][]fields) string {
	return describe(Inspect(view(args, lines)))
}

func describe(step Step) string {
	text := []string{"write", "reread", "begin", "read contents", "claim", "await topic", "await catalog", "fenced"}[step.Action]
	t := step.Term
	if t.Number > 0 {
		text += fmt.Sprintf(" term=%d%s cluster=%s generation=%s since=%d", t.Number, name(t.Token), t.ClusterID, name(t.Generation), t.SinceMs)
	}
	if t.History != "" {
		text += " history=" + t.History
	}
	if t.HeartbeatMs > 0 {
		text += fmt.Sprint(" heartbeat=", t.HeartbeatMs)
	}
	if t.Held {
		text += " held"
	}
	if step.Empty {
		text += ", empty"
	}
	return text
}

func restore(args fields, _ map[string][]fields) string {
	r := Restore{Fenced: args.has("fenced"), Empty: args.has("empty"), StateFromOther: args.has("state-from-other"), Forks: args.has("forks")}
	return fmt.Sprintf("%+v", r.Plan())
}

var topicPrefix = layout.TopicPrefix("t", uuid.Zero)

func comparison(args fields, lines map[string][]fields) TakeOver {
	t := TakeOver{Inventory: backup.Inventory{}, KeepUnlisted: args.has("keep")}
	if args.has("diverged-from") {
		t.DivergedFrom = map[Partition]int64{{TopicPrefix: topicPrefix}: args.number("diverged-from")}
	}
	if args.has("restored") {
		t.Restored = &backup.Fork{Own: []uuid.UUID{id(args["restored"])}}
	}
	for _, f := range lines["stored"] {
		n := layout.Name{TopicPrefix: topicPrefix, Index: int32(f.number("partition")), StartOffset: f.number("start"), ID: id(f["id"])}
		t.Inventory[n.ID] = backup.StoredSegment{Name: n, Complete: !f.has("incomplete"), Current: !f.has("set-aside")}
	}
	for _, f := range lines["log"] {
		t.Logs = map[topicpartition.Key]Log{{}: {f.number("start"), f.number("local"), f.number("end")}}
	}
	for _, f := range lines["listed"] {
		c := &catalog.Segment{Topic: "t", ID: id(f["id"]), StartOffset: f.number("start"), EndOffset: f.number("start") + 10, State: catalog.Copied}
		if f.has("deleting") {
			c.State = catalog.Deleting
		}
		t.Catalog = append(t.Catalog, c)
	}
	return t
}

// divergence compares the segments of partition 0. Each matches the log unless its line says otherwise.
func divergence(args fields, lines map[string][]fields) string {
	var compared []string
	unlisted := comparison(args, lines).Unlisted()[Partition{TopicPrefix: topicPrefix}]
	from, diverged, _ := Divergence(unlisted, args.number("log-end"), func(n layout.Name) (Match, error) {
		compared = append(compared, name(n.ID))
		f := lines["stored"][slices.IndexFunc(lines["stored"], func(f fields) bool { return id(f["id"]) == n.ID })]
		return map[string]Match{"different": Different, "unreadable": Unreadable}[f["is"]], nil
	})
	if !diverged {
		return fmt.Sprintf("compares %v: continues", compared)
	}
	return fmt.Sprintf("compares %v: diverged from %d", compared, from)
}

// watch judges after each sample from the command's first on. Times are in seconds.
func watch(args fields, lines map[string][]fields) string {
	var o Observation
	var verdicts []string
	before := -1
	for _, f := range lines["sample"] {
		s := Sample{Newest: f.term(), Heartbeats: map[string]term.Heartbeat{}, Began: time.Duration(f.number("at")) * time.Second}
		s.Ended = s.Began + time.Duration(f.number("takes"))*time.Second
		if f.has("beat") {
			s.Heartbeats["1"] = term.Heartbeat{Generation: id(f.or("beat-by", "own")), PeriodMs: f.number("period"), Token: id(f["beat"])}
		}
		o = o.With(s)
		if f.has("earlier") {
			continue
		}
		if before < 0 {
			before = o.Changes
		}
		verdicts = append(verdicts, []string{"undecided", "alive", "silent"}[o.Judge(before, args.has("dry-run"))])
	}
	return strings.Join(verdicts, " ")
}

func unproven(args fields, _ map[string][]fields) string {
	w := Writer{Owner: args["owner"], OtherStates: args.has("other-states")}
	if args.has("term") {
		w.Newest = args.term()
	}
	damage, _, _ := strings.Cut(strings.Join(w.Unproven(), ""), ",")
	return cmp.Or(damage, "no damage")
}

func period(args fields, _ map[string][]fields) string {
	interval := time.Duration(args.number("state-interval")) * time.Millisecond
	return fmt.Sprintf("%v, with a check after %v", HeartbeatPeriod(interval), max(CheckPause(interval), 0))
}

func takeOver(args fields, lines map[string][]fields) string {
	fork, damage := comparison(args, lines).Plan("")
	names := func(ids []uuid.UUID) (all []string) {
		for _, u := range ids {
			all = append(all, name(u))
		}
		return all
	}
	var report backup.Report
	report.Add(damage...)
	text := fmt.Sprintf("continues %v, not %v\n%s", names(fork.Own), names(fork.Other), strings.Join(report.Damage, "\n"))
	return text
}
