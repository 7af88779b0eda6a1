package plan

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/cockroachdb/datadriven"

	"sluice/addon/mirror/status"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/topicpartition"
)

// script is one file of testdata. Each line of a case's input is a name and its words.
type script struct {
	*datadriven.TestData
	checkpoints Checkpoints
	quiet       Quiet
}

var commands = map[string]func(*script) []string{
	"group": (*script).group, "checkpoint": (*script).checkpoint, "lower": (*script).lower, "force": (*script).force,
	"topic": (*script).topic, "configs": (*script).configs, "acls": (*script).acls,
	"scope": (*script).scope, "undo": (*script).undo, "quiet": (*script).observe, "records": (*script).records,
	"audit-topic": (*script).auditTopic, "audit-group": (*script).auditGroup, "uncopied": (*script).uncopied,
	"retained": (*script).retained, "left-behind": (*script).leftBehind, "consumed": (*script).consumed,
	"adopt": (*script).adopt, "repair": (*script).repair, "forgotten": (*script).forgotten,
	"begin": (*script).begin, "emptied": (*script).emptied,
}

func TestPlans(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var s script
		datadriven.RunTest(t, path, func(_ *testing.T, d *datadriven.TestData) string {
			s.TestData = d
			lines := commands[d.Cmd](&s)
			if len(lines) == 0 {
				return "nothing"
			}
			return strings.Join(lines, "\n")
		})
	})
}

func TestBehind(t *testing.T) {
	a, b := topicpartition.Name{Topic: "a"}, topicpartition.Name{Topic: "b"}
	there := Positions{a: {Offset: 5}, b: {Offset: 7}}
	for _, c := range []struct {
		here Positions
		want string
	}{
		{there, "[]"},
		{Positions{a: {Offset: 9}, b: {Offset: 7}}, "[]"},
		{Positions{a: {Offset: 5}, b: {Offset: 6}}, "is at offset 6 of b-0 here, and had reached 7"},
		{Positions{a: {Offset: 1}}, "has no offset of b-0"},
	} {
		if got := fmt.Sprint(Behind(Group{Name: "g"}, c.here, there)); !strings.Contains(got, c.want) {
			t.Errorf("with %v: got %s, want %s", c.here, got, c.want)
		}
	}
}

func TestACLView_Limit(t *testing.T) {
	var v ACLView
	for i := range maxACLs {
		v.Source = append(v.Source, acl.Binding{Type: acl.Group, Name: strconv.Itoa(i)})
	}
	if _, err := v.Plan(); err != nil {
		t.Error(err)
	}
	v.Source = append(v.Source, acl.Binding{Type: acl.Group})
	if _, err := v.Plan(); err == nil {
		t.Error("the digests of so many ACLs would not fit into a record")
	}
}

func TestACLPlan_AShortAuditNamesWhatIsLifted(t *testing.T) {
	p := ACLPlan{ACLs: map[Verdict][]acl.Binding{}}
	for i := range pinnedDenials + 10 {
		p.add(ToLift, acl.Binding{Name: strconv.Itoa(i), Permission: acl.Deny})
	}
	var others []status.Finding
	for i := range 7 {
		others = append(others, TopicOnlyHere(strconv.Itoa(i)))
	}
	audit := status.Audit{}.With(others...).With(p.Findings()...).Limited(5)
	if len(audit.Findings) != 5+1+pinnedDenials || audit.Omitted != 2+10 || !strings.Contains(audit.Findings[5].Detail, "after the stop: 60") {
		t.Errorf("%d omitted from %v", audit.Omitted, audit.Findings)
	}
}

func TestACLView_NarrowsOnlyWhatReachesAForeignTopic(t *testing.T) {
	for name, c := range map[string]struct {
		pattern           acl.PatternType
		topic             string
		narrowed, leftOut int
	}{
		"a new wildcard after a stage":       {acl.Literal, acl.Wildcard, 1, 0},
		"a prefix that is no wildcard":       {acl.Prefixed, acl.Wildcard, 0, 1},
		"a name that begins a foreign one":   {acl.Literal, "orders", 0, 0},
		"a selected topic that is yet to be": {acl.Literal, "later", 0, 0},
	} {
		p, err := ACLView{
			Source:   []acl.Binding{{Type: acl.Topic, Pattern: c.pattern, Name: c.topic, Principal: "User:a", Operation: acl.Read, Permission: acl.Allow}},
			Selects:  func(topic string) bool { return topic == "orders" || topic == "later" },
			Selected: []string{"orders"}, Switched: []string{"orders"}, Foreign: []string{"orders-archive"},
		}.Plan()
		if err != nil || len(p.ACLs[narrowed]) != c.narrowed || len(p.ACLs[outOfScope]) != c.leftOut {
			t.Errorf("%s: narrows %v, and leaves out %v: %v", name, p.ACLs[narrowed], p.ACLs[outOfScope], err)
		}
	}
}

func TestACLPlan_ListsFewLeftovers(t *testing.T) {
	p, _ := ACLView{Local: groupFences(listedLeftovers + 5)}.Plan()
	found := p.Findings()
	if len(found) != listedLeftovers+1 || !found[0].OnlyHere || found[0].Pinned {
		t.Error(found)
	}
}

func TestACLLook(t *testing.T) {
	spec := mirror.Spec{Topics: []string{"a.*"}, Exclude: []string{"ab"}}
	for _, c := range []struct {
		last            ACLLook
		dates, outdated bool
	}{
		{ACLLook{}, false, true},
		{LookAt(-1, spec), true, false},
		{LookAt(-renewLookMs, spec), true, true},
		{LookAt(-fenceMs, spec), false, true},
		{LookAt(-1, mirror.Spec{Topics: spec.Topics}), false, true},
		{LookAt(-1, mirror.Spec{Topics: []string{"a"}, Exclude: spec.Exclude}), false, true},
	} {
		if now := LookAt(0, spec); c.last.Dates(now) != c.dates || c.last.Outdated(now) != c.outdated {
			t.Errorf("%+v", c)
		}
	}
}

func (s *script) arg(key string) string {
	if a, found := s.Arg(key); found && len(a.Vals) > 0 {
		return a.Vals[0]
	}
	return ""
}

func (s *script) list(key string) []string {
	a, _ := s.Arg(key)
	return a.Vals
}

func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

func (s *script) words(name string) (words []string) {
	for line := range strings.Lines(s.Input) {
		if fields := strings.Fields(line); fields[0] == name {
			words = append(words, fields[1:]...)
		}
	}
	return words
}

func (s *script) pairs(name string) map[string]string {
	pairs := map[string]string{}
	for _, word := range s.words(name) {
		key, value, _ := strings.Cut(word, "=")
		pairs[key] = value
	}
	return pairs
}

// offsets reads TOPIC=OFFSET, each for the topic's first partition.
func (s *script) offsets(name string) map[topicpartition.Name]int64 {
	all := map[topicpartition.Name]int64{}
	for topic, text := range s.pairs(name) {
		all[topicpartition.Name{Topic: topic}] = number(text)
	}
	return all
}

func (s *script) positions(name string) Positions {
	all := Positions{}
	for at, offset := range s.offsets(name) {
		var finished []status.Range
		for _, word := range s.words(name + "-finished") {
			finished = append(finished, span(word))
		}
		all[at] = Position{Offset: offset, Metadata: strings.Join(s.words(name+"-metadata"), ""), Finished: NewRanges(finished)}
	}
	return all
}

// span reads FROM..TO.
func span(text string) status.Range {
	from, to, _ := strings.Cut(text, "..")
	return status.Range{From: number(from), To: number(to)}
}

// logs reads TOPIC=START..END, and the lines "stable" and "diverged".
func (s *script) logs() Logs {
	logs := Logs{}
	for topic, text := range s.pairs("logs") {
		at, r := topicpartition.Name{Topic: topic}, span(text)
		log := Log{Start: r.From, End: r.To, Stable: r.To, Diverged: slices.Contains(s.words("diverged"), topic)}
		if stable, set := s.offsets("stable")[at]; set {
			log.Stable = stable
		}
		logs[at] = log
	}
	return logs
}

func show(verb string, positions Positions) (lines []string) {
	for _, at := range slices.SortedFunc(maps.Keys(positions), topicpartition.Name.Compare) {
		line := strings.TrimSpace(fmt.Sprintf("%s %s=%d %s", verb, at.Topic, positions[at].Offset, positions[at].Metadata))
		if finished := positions[at].Finished; finished != "" {
			line += fmt.Sprint(" finished ", finished.List())
		}
		lines = append(lines, line)
	}
	return lines
}

func (s *script) findings(found []status.Finding) (lines []string) {
	found = Accept(found, []string{"another loss"})
	if s.HasArg("accept") {
		ids := []string{""}
		for _, f := range found {
			ids = append(ids, f.Loss)
		}
		found = Accept(found, ids)
	}
	for _, f := range found {
		line := fmt.Sprintf("%s: %s", f.Kind, f)
		if f.Loss != "" && f.Blocks() {
			line += " [blocks until accepted]"
		} else if f.Blocks() {
			line += " [blocks]"
		}
		lines = append(lines, line)
	}
	return lines
}

func (s *script) group() []string {
	v := GroupView{Share: s.HasArg("share"), Source: s.positions("source"), Local: s.positions("local"), Safe: s.positions("safe"), Moved: s.HasArg("moved")}
	if s.HasArg("final") {
		v.Final = func(topic string) bool { return topic == s.arg("final") }
	}
	if s.HasArg("drained") {
		v.Drained = func(topic string) bool { return topic == s.arg("drained") }
	}
	v.Last = s.positions("last")
	write, remove := v.changes(s.logs())
	lines := show("write", write)
	if s.HasArg("after") {
		lines = show("after", v.after(write, s.logs()).Positions)
	}
	for _, at := range remove {
		lines = append(lines, "remove "+at.Topic)
	}
	return lines
}

func (s *script) checkpoint() []string {
	s.checkpoints.Forget(s.arg("forget"))
	at := time.Duration(number(s.arg("at"))) * time.Second
	s.checkpoints.Advance(Checkpoint{At: at, Positions: map[Group]Positions{{}: s.positions("source")}, Ends: s.offsets("ends")}, s.logs())
	released := s.checkpoints.Released
	return append(show("released", released.Positions[Group{}]), fmt.Sprintf("behind %v, holds %d", released.Behind(s.logs()), len(s.checkpoints.held)))
}

func (s *script) leftBehind() []string {
	return s.findings(LeftBehind(s.list("uncopied"), s.list("behind"), func(topic string) bool { return topic != "stays" }))
}

func (s *script) lower() []string {
	return show("write", Lowered(Group{Share: s.HasArg("share")}, s.positions("local"), "t", map[int32]status.Range{0: span(s.arg("discard"))}))
}

func (s *script) force() []string {
	write, remove := Unrehearsed(Group{Share: s.HasArg("share")}, s.positions("local"), LastCopy{s.positions("last"), s.logs()})
	lines := show("write", write)
	for _, at := range remove {
		lines = append(lines, "remove "+at.Topic)
	}
	return lines
}

func (s *script) topic() []string {
	v := TopicView{
		Selected: !s.HasArg("unselected"), Internal: s.HasArg("internal"), Moved: s.HasArg("moved"), Exists: s.HasArg("exists"),
		Phase: mirror.Phase(s.arg("phase")), Failed: s.HasArg("failed"), Partitions: 2, SourcePartitions: int(max(2, number(s.arg("source-partitions")))),
	}
	if v.Uncopied() {
		return []string{string(v.Step()) + ", and hold the groups"}
	}
	return []string{string(v.Step())}
}

func (s *script) configs() []string {
	source := s.pairs("source")
	maps.Copy(source, s.pairs("default"))
	maps.DeleteFunc(source, func(key, _ string) bool { return !Copied(key, s.pairs("default")[key] != "") })
	v := ConfigView{Source: source, Before: s.pairs("before"), Local: s.pairs("local")}
	if s.HasArg("back") {
		v.Before = Inherited(source, v.Local)
	}
	p := v.Plan()
	if s.HasArg("back") {
		return []string{fmt.Sprintf("set %v, unset %v, kept %v", p.Set, p.Unset, p.Kept)}
	}
	return append([]string{fmt.Sprintf("set %v, unset %v, kept %v", p.Set, p.Unset, p.Kept)}, s.findings(ConfigFindings("t", source, s.pairs("local")))...)
}

// bindings reads [!]USER:TYPE:NAME[:OPERATION[:HOST]], where ! denies and a name that ends in ... is a prefix.
func (s *script) bindings(name string) (all []acl.Binding) {
	types := map[string]acl.ResourceType{"topic": acl.Topic, "group": acl.Group, "txn": acl.TransactionalID, "cluster": acl.Cluster}
	for _, word := range s.words(name) {
		word, denies := strings.CutPrefix(word, "!")
		word, prefixed := strings.CutSuffix(word, "...")
		parts := strings.Split(word, ":")
		b := acl.Binding{Type: types[parts[1]], Pattern: acl.Literal, Name: parts[2], Principal: "User:" + parts[0], Host: "*", Operation: acl.Read, Permission: acl.Allow}
		if len(parts) > 3 {
			b.Operation, _ = acl.ParseOperation(parts[3])
		}
		if len(parts) > 4 {
			b.Host = parts[4]
		}
		if denies {
			b.Permission = acl.Deny
		}
		if prefixed {
			b.Pattern = acl.Prefixed
		}
		all = append(all, b)
	}
	return all
}

func (s *script) acls() []string {
	v := ACLView{
		Source: s.bindings("source"), Local: append(s.bindings("local"), s.bindings("copied")...), Switched: s.words("switched"),
		Selects:  func(topic string) bool { return topic == "t" || topic == "orders" || strings.HasPrefix(topic, "shop.") },
		Selected: []string{"orders", "t"}, Foreign: s.words("foreign"),
		Login: "User:mirror", Undated: !s.HasArg("later"), NowMs: number(s.arg("minute")) * 60_000,
		Scope: Scope{Goal: mirror.Goal(s.arg("goal")), Topics: s.list("topics")}, Fences: map[string]int64{},
		AllowIfNoACL: s.HasArg("allow-if-no-acl"), LiftFences: s.HasArg("lift-fences"),
	}
	for _, b := range s.bindings("fences") {
		v.Fences[digestOf(b)] = 0
	}
	for _, b := range append(s.bindings("copied"), s.bindings("removed")...) {
		v.Owned = append(v.Owned, digestOf(b))
	}
	slices.Sort(v.Owned)
	p, err := v.Plan()
	if err != nil {
		return []string{err.Error()}
	}
	lines := append(s.findings(p.Findings()), fmt.Sprintf("owns %d, restores %d", len(p.Owned), len(v.Restored(p))))
	if s.HasArg("notes") {
		return p.Notes()
	}
	if s.HasArg("count-fences") {
		lines = append(lines, fmt.Sprintf("remembers %d fences", len(p.Fences)))
	}
	return lines
}

func (s *script) stage() *mirror.Stage {
	if !s.HasArg("stage") {
		return nil
	}
	return &mirror.Stage{Goal: mirror.Goal(s.arg("stage")), Topics: s.list("topics"), UndoMs: []int64{number(s.arg("undo-ms"))}}
}

func (s *script) scope() []string {
	scope := ScopeOf(mirror.Goal(s.arg("goal")), s.stage(), func(topic string) bool { return slices.Contains(s.list("moved"), topic) })
	if scope.Goal == "" {
		return nil
	}
	return []string{fmt.Sprintf("%s a=%v b=%v c=%v", scope.Goal, scope.Has("a"), scope.Has("b"), scope.Has("c"))}
}

func (s *script) forgotten() []string {
	return []string{fmt.Sprint(ForgottenStop(mirror.Goal(s.arg("goal")), s.arg("source"), int(number(s.arg("copies")))))}
}

func (s *script) undo() []string {
	undoes := func(topic string) bool {
		return Undoes(mirror.Goal(s.arg("goal")), s.stage(), topic, status.Switch{AtMs: 7})
	}
	return []string{fmt.Sprintf("whole=%v a=%v", undoes(""), undoes("a"))}
}

func (s *script) observe() []string {
	now := time.Duration(number(s.arg("at"))) * time.Second
	elapsed := s.quiet.Elapsed(mirror.Drain, now)
	ends := map[topicpartition.Name]int64{}
	if s.HasArg("end") {
		ends[topicpartition.Of("idle", 0)] = 7
		ends[topicpartition.Of("t", 0)] = number(s.arg("end"))
		ends[topicpartition.Of("t", 1)] = number(s.arg("end"))
	}
	steady, grown := s.quiet.Observe(ends, s.HasArg("blocked"), now)
	return []string{fmt.Sprintf("elapsed=%v steady=%v grown=%v", elapsed, steady, grown)}
}

// records reads one letter for each offset, and a dot for none.
func (s *script) records() []string {
	content := Content{Compacted: s.HasArg("compacted"), Restored: s.HasArg("restored"), Skipped: []status.Range{span(s.arg("skipped"))}}
	c := content.Compare(s.log("source"), s.log("local"))
	lines := []string{fmt.Sprintf("%d equal before offset %d", c.Equal, c.EqualEnd)}
	if c.Difference != "" {
		lines = append(lines, fmt.Sprintf("%s at %d", c.Difference, c.Offset))
	}
	return lines
}

// log has a letter for each offset: a capital in a transaction, "!" for an abort marker,
// "+" for a commit marker, and "." for none.
func (s *script) log(name string) iter.Seq[Record] {
	var all []Record
	for offset, letter := range s.arg(name) {
		if letter != '.' {
			all = append(all, Record{
				Offset: int64(offset), Digest: [32]byte{byte(unicode.ToLower(letter))}, Aborts: letter == '!', Commits: letter == '+',
				Transactional: unicode.IsUpper(letter), Producer: number(s.arg(name + "-producer")),
			})
		}
	}
	return slices.Values(all)
}

// auditTopic has a source that ends at offset 10.
func (s *script) auditTopic() []string {
	c := Copy{Original: Original{Stable: 10, End: 10}, Begin: number(s.arg("begin")), Start: number(s.arg("start")), Unexpired: number(s.arg("unexpired"))}
	c.OwnRetention = s.HasArg("own-retention")
	var rewind *Rewind
	if s.HasArg("rewound-to") {
		rewind = &Rewind{Repair: s.HasArg("repair"), Discard: map[int32]status.Range{0: {From: number(s.arg("rewound-to"))}}}
	}
	c.OwnEnd = rewind.OwnEnd(0, s.HasArg("rejoined"))
	c.Report = status.Partition{Condition: status.State(s.arg("state")).Because("why"), End: number(s.arg("end"))}
	if s.HasArg("open") {
		c.Original.Stable = 9
	}
	if s.HasArg("leaderless") {
		c.Original = Original{Err: errors.New("no leader")}
	}
	if s.HasArg("partly-listed") {
		c.Original.Err = errors.New("no last stable offset")
	}
	if s.HasArg("skipped") {
		c.Report.Skipped = []status.Range{span(s.arg("skipped"))}
	}
	return s.findings(Topic{
		Name: "t", Failure: status.State(s.arg("source")).Because("why"), Switched: s.HasArg("switched"),
		Replicas: 1, SourceReplicas: int(number(s.arg("source-replicas"))), Copies: []Copy{c},
	}.Findings())
}

func (s *script) auditGroup() []string {
	return s.findings(GroupAudit{
		Group: Group{"g", s.HasArg("share")}, Source: s.positions("source"), Local: s.positions("local"), Finished: number(s.arg("finished")),
		ActiveThere: s.HasArg("active-there"), ActiveHere: s.HasArg("active-here"), Excluded: s.HasArg("excluded"), Moved: s.HasArg("moved"),
		Denied: s.HasArg("denied"), WasCopied: s.HasArg("was-copied"), RunsHere: s.HasArg("runs-here"),
	}.Findings(s.logs(), s.offsets("firsts")))
}

func (s *script) uncopied() []string {
	return s.findings(Uncopied(s.words("source"), mirror.Spec{Topics: s.words("topics"), Exclude: s.words("exclude")}))
}

func (s *script) consumed() []string {
	return []string{fmt.Sprint(Consumed(s.arg("topic"), s.pairs("source")))}
}

func (s *script) retained() []string {
	return []string{fmt.Sprint(RetainedSince(s.pairs("source"), 1000))}
}

func TestOnlyHere_NamesStayText(t *testing.T) {
	for name, want := range map[string]string{
		"a.b": "a.b`", "a $(b) c": "'a $(b) c'`", "it's": `'it'\''s'` + "`", "-x": "-- -x`", "": "''`", strings.Repeat("a", 600): "`",
	} {
		if f := GroupOnlyHere(name); !f.OnlyHere || !strings.HasSuffix(f.Detail, strings.Replace("sluice group delete "+want, " `", "`", 1)) {
			t.Errorf("%q: %s", name, f.Detail)
		}
	}
}

func TestFewOf(t *testing.T) {
	found := FewOf("topics", slices.Repeat([]status.Finding{TopicOnlyHere("t")}, listedLeftovers+3))
	if last := found[len(found)-1]; len(found) != listedLeftovers+1 || !last.OnlyHere || !strings.HasSuffix(last.Detail, ": 3") {
		t.Error(found)
	}
}

func TestOnlyHere_NamesTheLongestCommandWhole(t *testing.T) {
	const command = "sluice group delete"
	longest := strings.Repeat("a", maxCommandBytes-len(command+" "))
	for name, want := range map[string]string{longest: command + " " + longest, longest + "a": command} {
		if f := GroupOnlyHere(name); !strings.HasSuffix(f.Detail, "`"+want+"`") {
			t.Errorf("a name of %d bytes: %s", len(name), f.Detail)
		}
	}
}

func TestFewOf_CountsNothingIfAllAreListed(t *testing.T) {
	if found := FewOf("topics", slices.Repeat([]status.Finding{TopicOnlyHere("t")}, listedLeftovers)); len(found) != listedLeftovers {
		t.Error(found)
	}
}

func TestOwnRetentionExplains(t *testing.T) {
	applied := map[string]string{"retention.ms": "100", "retention.bytes": "-1"}
	for _, test := range []struct {
		ms, bytes string
		kept      int64
		want      bool
	}{
		{"100", "-1", 1, false}, {"99", "-1", 0, true}, {"101", "-1", 1, false}, {"-1", "-1", 1, false},
		{"100", "5000", 1, true}, {"100", "5000", 0, false},
	} {
		local := map[string]string{"retention.ms": test.ms, "retention.bytes": test.bytes}
		if got := OwnRetentionExplains(local, applied, Log{Start: 5, End: 5 + test.kept}); got != test.want {
			t.Errorf("%+v: %t", test, got)
		}
	}
}

func TestTopic_UnderLoad(t *testing.T) {
	for _, test := range []struct {
		state          status.State
		copied, stable int64
		want           string
	}{
		{status.Running, 10, 12, "false []"},
		{status.Running, 10, 10, "false []"},
		{status.Running, 10, 9, "true [t-0 has an open transaction on the source]"},
		{status.Running, 9, 12, "true [t-0 has reached offset 9 of 10]"},
		{status.Paused, 9, 12, "false [t-0 has reached offset 9 of 10]"},
	} {
		report := status.Partition{State: test.state, End: test.copied}
		topic := Topic{Name: "t", Copies: []Copy{{Original: Original{Stable: test.stable, End: 10}, Report: report}}}
		if got := fmt.Sprint(topic.CatchesUp(), topic.Findings()); got != test.want {
			t.Errorf("%+v: %s", test, got)
		}
	}
}

func TestCopy_Kept(t *testing.T) {
	for want, c := range map[status.Range]Copy{
		{From: 2, To: 5}: {Start: 2, Original: Original{Start: 5}, Report: status.Partition{End: 9}},
		{From: 3, To: 4}: {Begin: 3, Original: Original{Start: 5}, Report: status.Partition{End: 4}},
	} {
		if c.Kept() != want {
			t.Errorf("%+v keeps %v, want %v", c, c.Kept(), want)
		}
	}
}

func TestCopy_IsBusyOnlyBeyondTheSourcesEnd(t *testing.T) {
	for end, want := range map[int64]bool{9: false, 11: true} {
		c := Copy{Original: Original{Stable: 10, End: 10}, Report: status.Partition{Condition: status.Condition{State: status.Running}, End: end}}
		if found := c.findings("t-0"); len(found) != 1 || found[0].Busy != want {
			t.Errorf("at offset %d: %#v", end, found)
		}
	}
}
