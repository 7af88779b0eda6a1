package plan

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"sluice/addon/bucket/backup"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// TestPlan runs testdata/*.txt. A case is `node`, `account`, `replicas` or `cluster`, followed by one line for each fact of the view.
func TestPlan(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "cluster" {
				return show(ForCluster(parseCluster(t, d.Input)))
			}
			if d.Cmd == "replicas" {
				return compareReplicas(d.Input)
			}
			if d.Cmd == "account" {
				first, rest, _ := strings.Cut(d.Input, "\n")
				site, _ := parseSite(t, rest)
				said := parseFacts(first)[0]
				consulted, err := Account{said.ids("lost"), said.ids("skip")}.Check(site)
				if err != nil {
					return "error: " + err.Error()
				}
				return fmt.Sprint("consulted: ", consulted)
			}
			p, err := ForNode(parseSite(t, d.Input))
			if err != nil {
				return "error: " + err.Error()
			}
			return show(p)
		})
	})
}

// compareReplicas has a partition on the brokers 1 to 3. Broker 1 leads it, and broker 3 is out of sync.
func compareReplicas(input string) string {
	logs := map[metadata.BrokerID]ReplicaLog{}
	for _, f := range parseFacts(input) {
		at := partition.Position{LogEndOffset: int64(f.number("end")), LastEpoch: record.LeaderEpoch(f.number("epoch"))}
		logs[metadata.BrokerID(f.number("id"))] = ReplicaLog{at, f.has("incomplete"), f.has("serving")}
	}
	p := &metadata.Partition{Replicas: []metadata.BrokerID{1, 2, 3}, ISR: []metadata.BrokerID{1, 2}, Leader: 1}
	return fmt.Sprintf("%+v", CompareReplicas(p, logs))
}

func show(p *Plan) string {
	var text strings.Builder
	for _, e := range p.Events {
		fmt.Fprintln(&text, "happened:", e)
	}
	for _, c := range p.BestCopies {
		fmt.Fprintf(&text, "best: %s: %s\n", c.Of, c.Where)
	}
	for _, s := range p.Steps {
		fmt.Fprintf(&text, "%s: %s\n", s.Action, s.Text)
		if s.Command != nil {
			fmt.Fprintln(&text, "  $", strings.Join(s.Command, " "))
		}
		for _, loss := range s.Losses {
			fmt.Fprintf(&text, "  loses [%s] %s\n", loss.Of, loss.Text)
		}
	}
	for _, note := range p.Notes {
		fmt.Fprintln(&text, "note:", note)
	}
	if next, exists := p.Next(); exists {
		fmt.Fprintln(&text, "next:", next.Action)
	}
	if len(p.Steps) == 0 {
		text.WriteString("nothing to do\n")
	}
	return text.String()
}

// A fact is a line of the form KIND KEY=VALUE FLAG...
type fact struct {
	kind   string
	fields map[string]string
}

func parseFacts(input string) (facts []fact) {
	for line := range strings.Lines(input) {
		words := strings.Fields(line)
		f := fact{words[0], map[string]string{}}
		for _, word := range words[1:] {
			key, value, _ := strings.Cut(word, "=")
			f.fields[key] = value
		}
		facts = append(facts, f)
	}
	return facts
}

func (f fact) has(key string) bool {
	_, has := f.fields[key]
	return has
}

func (f fact) number(key string) int32 {
	n, _ := strconv.Atoi(f.fields[key])
	return int32(n)
}

func (f fact) list(key string) []string {
	return strings.FieldsFunc(f.fields[key], func(r rune) bool { return r == ',' })
}

func (f fact) ids(key string) (ids []int32) {
	for _, text := range f.list(key) {
		n, _ := strconv.Atoi(text)
		ids = append(ids, int32(n))
	}
	return ids
}

func (f fact) node() Node {
	n := Node{
		ID: f.number("id"), Address: f.fields["at"], Listening: f.has("listening"), OtherCluster: f.fields["cluster"], Broker: !f.has("dedicated") && !f.has("silent"), Controller: !f.has("broker") && !f.has("silent"),
		Running: f.has("running") || f.has("active"), Active: f.has("active"), Partitions: int(f.number("partitions")),
		Replaced: f.has("replaced"), Diverged: f.has("diverged"),
		Log: Log{Path: "/log" + f.fields["id"], Missing: f.has("missing"), Partial: f.has("partial"), Continued: f.has("continued")},
	}
	if f.has("silent") {
		n.Silence = "refused"
	}
	if f.has("damaged") || f.has("partial") {
		n.Log.Damage = "a bad batch"
	}
	_, _ = fmt.Sscanf(f.fields["log"], "%d/%d", &n.Log.Epoch, &n.Log.EndOffset) // without it, the log is empty
	return n
}

func parseSite(t *testing.T, input string) (*Site, Previews) {
	site := &Site{Directories: []string{"/data"}, Commands: Commands{Node: []string{"--config", "F"}}}
	var preview fact
	for _, f := range parseFacts(input) {
		switch f.kind {
		case "self":
			site.Self = f.node()
			site.Unformatted, site.Unreadable, site.Discarding = f.list("unformatted"), f.list("unreadable"), f.has("discarding")
		case "other":
			site.Others = append(site.Others, f.node())
		case "quorum":
			site.Voters, site.Static, site.FirstController = f.ids("voters"), f.has("static"), f.fields["first"]
		case "preview":
			preview = f
		default:
			t.Fatalf("unknown fact %s", f.kind)
		}
	}
	var err error
	if preview.has("fails") {
		err = errors.New("the preview fails")
	}
	adoption := Adoption{int(preview.number("topics")), preview.list("unconfigured"), preview.list("empty"), preview.list("reduced"), preview.list("superseded")}
	return site, Previews{
		Strays:  func(int32) ([]string, error) { return preview.list("strays"), err },
		Discard: func() ([]string, error) { return preview.list("unkept"), err },
		Continuation: func() (Continuation, error) {
			lost, emptied := site.Losing()
			if fmt.Sprint(lost, emptied) != fmt.Sprint(preview.ids("lost"), preview.ids("emptied")) && err == nil {
				t.Errorf("the lost nodes are %v, and the emptied %v", lost, emptied)
			}
			return Continuation{adoption, preview.list("offline"), preview.list("at-risk")}, err
		},
		Rebuilding: func() (Rebuilding, error) {
			return Rebuilding{adoption, preview.fields["bucket"], preview.has("from-damaged"), preview.has("locks-out")}, err
		},
	}
}

func (f fact) report() *backup.Report {
	r := &backup.Report{
		ClusterID: "C",
		Undeleted: int64(f.number("undeleted")), ExpiredAgain: int64(f.number("expired")),
		Unreadable: f.list("unreadable"), LiveWriter: f.fields["writer"], Notes: f.list("notes"), Failures: f.list("failures"),
	}
	for _, text := range f.list("losses") {
		r.Lose("%s", text)
	}
	r.Harm(f.list("damage")...)
	for _, partition := range f.list("harmed") {
		topic, digits := splitPartition(partition)
		index, _ := strconv.Atoi(digits)
		r.Add(backup.LossIn(topic, int32(index), "some records").AsDamage())
	}
	if !f.has("stateless") {
		r.State = &backup.Entry{Taken: time.Unix(0, 0)}
	}
	for _, name := range f.list("topics") {
		r.Topics = append(r.Topics, backup.TopicReport{Name: name, Offsets: 10}, backup.TopicReport{Name: "empty"})
	}
	for _, name := range f.list("deleted") {
		r.Deleted = append(r.Deleted, backup.Deletion{Name: name, State: "KEY", Until: time.Unix(0, 0)})
	}
	for _, name := range f.list("purged") {
		r.DeletedRecords = append(r.DeletedRecords, backup.DeletedRecords{Topic: name, Offsets: 5, Until: time.Unix(0, 0)})
	}
	for _, text := range f.list("missing") { // KIND:TOPIC:PARTITION
		parts := append(strings.Split(text, ":"), "", "")
		partition, _ := strconv.Atoi(parts[2])
		r.Missing = append(r.Missing, backup.Missing{Kind: backup.MissingKind(parts[0]), Topic: parts[1], Partition: int32(partition), Detail: text})
	}
	return r
}

func parseCluster(t *testing.T, input string) *Cluster {
	c := &Cluster{}
	for _, f := range parseFacts(input) {
		switch f.kind {
		case "unreachable":
			c.Unreachable = "no broker answers"
		case "only":
			c.Only = f.list("topics")
		case "brokers":
			c.Down, c.FailedDisks, c.Hidden, c.Lagging = f.ids("down"), f.ids("failed"), f.list("hidden"), f.list("lagging")
		case "voters":
			c.Voters = append(c.Voters, f.members()...)
		case "unheard":
			c.Unheard = f.list("at")
		case "candidates":
			c.Candidates = append(c.Candidates, f.members()...)
		case "offline":
			c.Offline = append(c.Offline, Election{f.fields["topic"], f.number("partition"), f.number("leader"), int64(f.number("end")), f.fields["risk"]})
		case "hanging":
			c.HangingUnknown = f.fields["unknown"]
			for _, partition := range f.list("in") {
				c.Hanging = append(c.Hanging, Transaction{partition, 7, 50})
			}
		case "groups":
			c.GroupsUnknown = f.fields["unknown"]
			for _, group := range f.list("ahead") {
				c.Ahead = append(c.Ahead, Position{Group: group, Topic: "a", Offset: 20, EndOffset: 10})
			}
		case "finding":
			c.Findings = append(c.Findings, Finding{"a problem", "a change"})
		case "stored":
			c.Stored = f.report()
		case "bucket":
			c.Bucket.Unreadable = f.fields["unreadable"]
			for _, text := range f.list("verified") {
				c.Bucket.Damage = append(c.Bucket.Damage, backup.OtherLoss.Loss("%s", text).AsDamage())
			}
		case "repair":
			c.Bucket.Repair = f.report()
		case "confirmation":
			c.Bucket.Confirmation = f.report()
		case "named":
			named := Named{f.fields["topics"], f.has("absent"), f.has("trimmed"), f.has("restored"), f.report(), f.fields["refused"]}
			if named.Refusal != "" {
				named.Report = nil
			}
			c.Bucket.Named = append(c.Bucket.Named, named)
		default:
			t.Fatalf("unknown fact %s", f.kind)
		}
	}
	return c
}

func (f fact) members() (members []Member) {
	for _, id := range f.ids("up") {
		members = append(members, Member{ID: id, KeepsUp: true})
	}
	for _, id := range f.ids("behind") {
		members = append(members, Member{ID: id})
	}
	return members
}
