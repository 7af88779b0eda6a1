package cluster

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

const kafkaScript = "../reference/kafka"

// subject is a cluster that Apache Kafka's tools look at: three nodes that are broker and controller, and a fourth that is a controller and not yet
// there.
type subject struct {
	name    string
	nodes   []sluicetest.Broker
	configs []string // server.properties of each node
	hosts   []sluicetest.Host
	tools   *toolbox
}

// toolbox is a virtual machine that runs tools.
type toolbox struct {
	commands io.Writer
	answers  *bufio.Reader
	log      bytes.Buffer
}

func openTools(t *testing.T) *toolbox {
	t.Helper()
	classpath, err := exec.Command(kafkaScript, "classpath").Output()
	if err != nil {
		t.Fatalf("Apache Kafka could not be installed: %v", err)
	}
	cmd := exec.Command("java", "-Xmx400m", "-XX:TieredStopAtLevel=1", "-cp", strings.TrimSpace(string(classpath)), "java/Tools.java")
	box := &toolbox{}
	cmd.Stderr = &box.log
	commands, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	answers, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	box.commands, box.answers = commands, bufio.NewReader(answers)
	return box
}

// run runs a tool to its end, and returns what it has printed. The last line is its exit code.
func (box *toolbox) run(t *testing.T, tool string, args []string) string {
	t.Helper()
	class, err := exec.Command(kafkaScript, "class", tool).Output()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Fprintln(box.commands, strings.TrimSpace(string(class)), strings.Join(args, " ")); err != nil {
		t.Fatalf("%s: %v\n%s", tool, err, &box.log)
	}
	var printed strings.Builder
	for {
		line, err := box.answers.ReadString('\n')
		if err != nil {
			t.Fatalf("%s: %v\n%s%s", tool, err, &printed, &box.log)
		}
		printed.WriteString(line)
		if strings.HasPrefix(line, "exit code ") {
			return printed.String()
		}
	}
}

// A toolStep runs one of Apache Kafka's tools against both clusters, which must print the same.
type toolStep struct {
	tool string
	// args may hold {bootstrap}, {controllers}, {config 4}, {directory 4} and {file NAME}, a file of toolFiles.
	args string
	// before is done to both clusters first.
	before func(t *testing.T, s subject)
	// same makes texts comparable that are not equal by nature.
	same func(output string) string
	// until: the state that it shows comes with a delay, and is asked for until it prints this.
	until string
	// endless: the tool goes on until it is ended, here when it has printed what until says.
	endless bool
}

// toolFiles are files that tools read.
var toolFiles = map[string]string{
	"topics":   `{"topics":[{"topic":"moved"}],"version":1}`,
	"move":     `{"version":1,"partitions":[{"topic":"moved","partition":0,"replicas":[3,1],"log_dirs":["any","any"]},{"topic":"moved","partition":1,"replicas":[3,2]}]}`,
	"wider":    `{"version":1,"partitions":[{"topic":"moved","partition":0,"replicas":[3,1,2]}]}`,
	"unknown":  `{"version":1,"partitions":[{"topic":"moved","partition":7,"replicas":[1]}]}`,
	"nowhere":  `{"version":1,"partitions":[{"topic":"moved","partition":0,"replicas":[1,9]}]}`,
	"election": `{"partitions":[{"topic":"moved","partition":0},{"topic":"moved","partition":1}]}`,
}

var toolSteps = []toolStep{
	{tool: "metadata-quorum", args: "{bootstrap} describe --status", same: quorumStatus},
	{tool: "metadata-quorum", args: "{controllers} describe --status", same: quorumStatus},
	{tool: "metadata-quorum", args: "{bootstrap} describe --replication", same: quorumReplication},
	{tool: "metadata-quorum", args: "{bootstrap} describe --replication --human-readable", same: quorumReplication},

	// A fourth controller comes, votes, and goes.
	{tool: "metadata-quorum", args: "{bootstrap} describe --replication", before: launch(4), same: quorumReplication, until: `(?m)^4 .*Observer`},
	{tool: "metadata-quorum", args: "--command-config {config 4} {bootstrap} add-controller --dry-run"},
	// Apache Kafka's leader refuses while it has no connection to the new node yet.
	{tool: "metadata-quorum", args: "--command-config {config 4} {bootstrap} add-controller", until: `(?m)^exit code 0`},
	{tool: "metadata-quorum", args: "{bootstrap} describe --status", same: quorumStatus},
	{tool: "metadata-quorum", args: "--command-config {config 4} {bootstrap} add-controller"},
	{tool: "metadata-quorum", args: "{bootstrap} remove-controller --controller-id 4 --controller-directory-id {directory 1}"},
	{tool: "metadata-quorum", args: "{bootstrap} remove-controller --controller-id 4 --controller-directory-id {directory 4}"},
	{tool: "metadata-quorum", args: "{bootstrap} describe --replication", before: stop(4), same: quorumReplication, until: `(?m)^1 `},
	{tool: "cluster", args: "unregister-controller {bootstrap} --id 4"},
	{tool: "cluster", args: "unregister-controller {bootstrap} --id 4"}, // it is not there any more

	{tool: "cluster", args: "cluster-id {bootstrap}"},
	{tool: "cluster", args: "list-endpoints {bootstrap}"},
	{tool: "cluster", args: "list-endpoints {controllers}"},
	{tool: "cluster", args: "unregister {bootstrap} --id 9"},

	{tool: "features", args: "{bootstrap} describe", same: features},
	{tool: "features", args: "{bootstrap} downgrade --feature transaction.version=1 --dry-run"},
	{tool: "features", args: "{bootstrap} downgrade --feature transaction.version=1"},
	{tool: "features", args: "{bootstrap} disable --feature eligible.leader.replicas.version"},
	{tool: "features", args: "{bootstrap} describe", same: features, until: `transaction.version.*FinalizedVersionLevel: 1\s`},
	{tool: "features", args: "{bootstrap} upgrade --feature transaction.version=9"},
	{tool: "features", args: "{bootstrap} upgrade --feature transaction.version=2 --feature eligible.leader.replicas.version=1"},
	{tool: "features", args: "{bootstrap} downgrade --metadata 3.9"},
	{tool: "features", args: "{bootstrap} downgrade --metadata 3.9 --unsafe"},

	{tool: "topics", args: "{bootstrap} --create --topic moved --replica-assignment 1:2,2:3"},
	{tool: "topics", args: "{bootstrap} --describe --topic moved", same: partitionsOf, until: `Partition: 1`},
	{tool: "log-dirs", args: "{bootstrap} --describe --topic-list moved", before: write},
	{tool: "log-dirs", args: "{bootstrap} --describe --broker-list 1,9"},
	{tool: "reassign-partitions", args: "{bootstrap} --generate --topics-to-move-json-file {file topics} --broker-list 1,2,3", same: proposal},
	{tool: "reassign-partitions", args: "{bootstrap} --execute --reassignment-json-file {file unknown}"},
	{tool: "reassign-partitions", args: "{bootstrap} --execute --reassignment-json-file {file nowhere}"},
	{tool: "reassign-partitions", args: "{bootstrap} --execute --reassignment-json-file {file move} --throttle 50000000"},
	{tool: "reassign-partitions", args: "{bootstrap} --verify --reassignment-json-file {file move} --preserve-throttles", until: `(?s)moved-0 is completed.*moved-1 is completed`},
	{tool: "configs", args: "{bootstrap} --describe --entity-type topics --entity-name moved", same: configs},
	{tool: "reassign-partitions", args: "{bootstrap} --verify --reassignment-json-file {file move}"},
	{tool: "configs", args: "{bootstrap} --describe --entity-type topics --entity-name moved", same: configs},
	{tool: "reassign-partitions", args: "{bootstrap} --list"},
	{tool: "topics", args: "{bootstrap} --describe --topic moved", same: partitionsOf, until: `Replicas: 3,1\s`},

	{tool: "leader-election", args: "{bootstrap} --election-type preferred --path-to-json-file {file election}", same: anyOrder},
	{tool: "leader-election", args: "{bootstrap} --election-type preferred --topic moved --partition 0"},
	{tool: "leader-election", args: "{bootstrap} --election-type unclean --topic moved --partition 0"},
	{tool: "leader-election", args: "{bootstrap} --election-type preferred --topic moved --partition 7"},

	// What is throttled takes its time, and can be cancelled.
	{tool: "reassign-partitions", args: "{bootstrap} --execute --reassignment-json-file {file wider} --throttle 1", before: writeMuch},
	{tool: "reassign-partitions", args: "{bootstrap} --list"},
	{tool: "reassign-partitions", args: "{bootstrap} --execute --reassignment-json-file {file move}"},
	{tool: "reassign-partitions", args: "{bootstrap} --cancel --reassignment-json-file {file wider}"},
	{tool: "reassign-partitions", args: "{bootstrap} --list"},

	// Node 2 is gone, and comes back.
	{tool: "cluster", args: "list-endpoints {bootstrap} --include-fenced-brokers", before: stop(2), until: `(?m)^2 .*fenced`},
	{tool: "reassign-partitions", args: "{bootstrap} --execute --reassignment-json-file {file wider}"},
	{tool: "topics", args: "{bootstrap} --describe --under-replicated-partitions --topic moved", same: partitionsOf, until: `moved`},
	{tool: "cluster", args: "unregister {bootstrap} --id 2"},
	{tool: "cluster", args: "list-endpoints {bootstrap} --include-fenced-brokers"},
	{tool: "topics", args: "{bootstrap} --describe --topic moved", before: launch(2), same: partitionsOf, until: `Isr: (3,2|2,3)\s`},
	{tool: "replica-verification", args: "--broker-list {brokers} --topics-include moved --report-interval-ms 500", same: verification, until: `max lag is 0 for partition`, endless: true},
}

// TestKafkaTools runs Apache Kafka's tools against three nodes of Sluice and three of Apache Kafka, and compares what they print, line by line.
func TestKafkaTools(t *testing.T) {
	t.Setenv("KAFKA_REF_OPTS", "-Xms64m -Xmx400m -XX:TieredStopAtLevel=1")
	subjects := startSubjects(t)
	files := t.TempDir()
	for name, content := range toolFiles {
		if err := os.WriteFile(filepath.Join(files, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for i, step := range toolSteps {
		t.Run(fmt.Sprintf("%02d %s", i+1, step.name()), func(t *testing.T) {
			var printed [2]string
			var both sync.WaitGroup
			for i, s := range subjects {
				both.Go(func() { printed[i] = step.run(t, s, files) })
			}
			both.Wait()
			t.Logf("%s %s\n%s", step.tool, step.args, printed[1])
			if printed[0] != printed[1] {
				t.Errorf("%s %s\n%s", step.tool, step.args, differingLines(printed[0], printed[1]))
			}
		})
	}
}

func (step toolStep) name() string {
	words := slices.DeleteFunc(strings.Fields(step.args), func(w string) bool { return strings.ContainsAny(w, "{}/") })
	return step.tool + " " + strings.Join(words[:min(3, len(words))], " ")
}

// startSubjects starts both clusters, with the same configuration.
func startSubjects(t *testing.T) (subjects [2]subject) {
	t.Helper()
	layout := func() sluicetest.Layout {
		hosts := sluicetest.LoopbackHosts(t, 4)
		hosts[3].Roles = "controller"
		return sluicetest.Layout{
			Hosts: hosts, Dynamic: true,
			Properties: []string{
				"default.replication.factor=3", "offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=3",
				"inter.broker.listener.name=PLAINTEXT", "auto.leader.rebalance.enable=false",
			},
			Format: func(id int) []string {
				if id == 4 {
					return []string{"--no-initial-controllers"}
				}
				var voters []string
				for i, host := range hosts[:3] {
					voters = append(voters, fmt.Sprintf("%d@%s:%s", i+1, host.Controller(), sluicetest.DirectoryID(i+1)))
				}
				return []string{"--initial-controllers", strings.Join(voters, ",")}
			},
		}
	}
	script, err := filepath.Abs(kafkaScript)
	if err != nil {
		t.Fatal(err)
	}
	l := layout()
	subjects[0] = subject{name: "Apache Kafka", hosts: l.Hosts}
	for _, k := range sluicetest.NewKafkaCluster(t, script, l) {
		subjects[0].nodes, subjects[0].configs = append(subjects[0].nodes, k), append(subjects[0].configs, k.Config)
	}
	for _, k := range subjects[0].nodes[:3] {
		k.Launch()
	}
	l = layout()
	subjects[1] = subject{name: "Sluice", hosts: l.Hosts}
	for _, p := range sluicetest.NewCluster(t, l).Nodes {
		subjects[1].nodes, subjects[1].configs = append(subjects[1].nodes, p), append(subjects[1].configs, p.Config)
	}
	for _, p := range subjects[1].nodes[:3] {
		p.Launch()
	}
	for i, s := range subjects {
		for _, node := range s.nodes[:3] {
			node.WaitReady()
		}
		subjects[i].tools = openTools(t)
	}
	return subjects
}

func launch(id int) func(*testing.T, subject) {
	return func(_ *testing.T, s subject) { s.nodes[id-1].Launch() }
}

func stop(id int) func(*testing.T, subject) {
	return func(_ *testing.T, s subject) { s.nodes[id-1].Stop() }
}

// write writes a record to each partition of the topic, and waits until all replicas have it.
func write(t *testing.T, s subject) {
	t.Helper()
	writeTo(t, s, 1, 0, "v")
	writeTo(t, s, 2, 1, "v")
}

// writeMuch writes more than a follower fetches at once.
func writeMuch(t *testing.T, s subject) {
	t.Helper()
	for range 5 {
		writeTo(t, s, 3, 0, strings.Repeat("v", 900_000))
	}
}

func writeTo(t *testing.T, s subject, leader int, partition int32, value string) {
	t.Helper()
	req := produceOne("moved", -1, value)
	req.Topics[0].Partitions[0].Partition = partition
	conn := sluicetest.Dial(t, s.nodes[leader-1].Bootstrap())
	var code int16
	sluicetest.Until(t, toolLimit, fmt.Sprintf("node %d of %s leads partition %d", leader, s.name, partition), func() bool { // it may hear of that later than others
		code = sluicetest.Ask[*kmsg.ProduceResponse](conn, req, 9).Topics[0].Partitions[0].ErrorCode
		return code != kerr.NotLeaderForPartition.Code && code != kerr.UnknownTopicOrPartition.Code
	})
	if code != 0 {
		t.Errorf("%s: write to partition %d: error code %d", s.name, partition, code)
	}
}

// toolLimit bounds one run of a tool, and how long a state is waited for, on a busy machine.
const toolLimit = 90 * time.Second

// run runs the tool against one cluster, and returns what it has printed, with names in the place of addresses and directories, and its exit code.
func (step toolStep) run(t *testing.T, s subject, files string) string {
	t.Helper()
	if step.before != nil {
		step.before(t, s)
	}
	expected := regexp.MustCompile(step.until)
	for deadline := time.Now().Add(toolLimit); ; {
		output := step.once(t, s, files, expected)
		if expected.MatchString(output) || time.Now().After(deadline) {
			if step.same != nil {
				output = step.same(output)
			}
			return strings.TrimSpace(voters(anywhere(output)))
		}
	}
}

func (step toolStep) once(t *testing.T, s subject, files string, expected *regexp.Regexp) string {
	t.Helper()
	var brokers, controllers []string
	for i, host := range s.hosts[:3] {
		if s.running(i) {
			brokers, controllers = append(brokers, host.Broker()), append(controllers, host.Controller())
		}
	}
	var args []string
	for word := range strings.FieldsSeq(placeholder.ReplaceAllStringFunc(step.args, func(p string) string {
		name, argument, _ := strings.Cut(strings.Trim(p, "{}"), " ")
		switch name {
		case "bootstrap":
			return "--bootstrap-server " + strings.Join(brokers, ",")
		case "controllers":
			return "--bootstrap-controller " + strings.Join(controllers, ",")
		case "brokers":
			return strings.Join(brokers, ",")
		case "config":
			return s.configs[argument[0]-'1']
		case "directory":
			return s.directory(t, int(argument[0]-'0'))
		case "file":
			return filepath.Join(files, argument)
		}
		t.Fatalf("what is %s?", p)
		return ""
	})) {
		args = append(args, word)
	}
	if step.endless {
		p := sluicetest.StartProgram(t, sluicetest.Program{Name: step.tool + " against " + s.name, Command: append([]string{kafkaScript, "tool", step.tool}, args...)})
		sluicetest.Until(t, toolLimit, step.until, func() bool { return !p.Running() || expected.MatchString(p.Output()) })
		p.Kill()
		return s.named(t, p.Output())
	}
	return s.named(t, strings.ReplaceAll(s.tools.run(t, step.tool, args), files, "FILES"))
}

// named puts names in the place of addresses, files and directories.
func (s subject) named(t *testing.T, output string) string {
	t.Helper()
	for i, host := range s.hosts {
		output = strings.ReplaceAll(output, host.IP, fmt.Sprintf("node-%d", i+1))
		output = strings.ReplaceAll(output, filepath.Dir(s.configs[i]), fmt.Sprintf("/node-%d", i+1))
		if id := s.directory(t, i+1); id != "" {
			output = strings.ReplaceAll(output, id, fmt.Sprintf("directory-%d", i+1))
		}
	}
	return output
}

var placeholder = regexp.MustCompile(`\{[a-z]+( \w+)?\}`)

func (s subject) running(i int) bool {
	return s.nodes[i].(interface{ Running() bool }).Running()
}

// directory is the id of a node's directory, as its meta.properties has it.
func (s subject) directory(t *testing.T, id int) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(filepath.Dir(s.configs[id-1]), "data", "meta.properties"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(content)) {
		if id, ok := strings.CutPrefix(strings.TrimSpace(line), "directory.id="); ok {
			return id
		}
	}
	return ""
}

// replaced gives the change of each match of the expressions, in pairs with what stands for it.
func replaced(pairs ...string) func(string) string {
	return func(output string) string {
		for i := 0; i < len(pairs); i += 2 {
			output = regexp.MustCompile(pairs[i]).ReplaceAllString(output, pairs[i+1])
		}
		return output
	}
}

// What differs by nature: who leads the quorum, how far the metadata log is, times, ids that are random, and orders that come out of hash maps.
var (
	anywhere     = replaced(`Local controller \d`, "Local controller N", `(?m)^\tat .*\n`, "") // and where in the tool it was
	quorumStatus = replaced(`(LeaderId|LeaderEpoch|HighWatermark|MaxFollowerLag|MaxFollowerLagTimeMs):( +)-?\d+`, "$1:${2}N")
	verification = replaced(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d+`, "TIME", `(?s)(max lag is 0 for partition \S+ at offset \d+ among \d+ partitions).*`, "$1")
	features     = withoutLines(`^Feature: share\.version\s`, `Epoch: \d+`)
	configs      = replaced(`\{[^}]*\}`, "")
)

// partitionsOf is the partitions that the topics tool describes. Replicas in sync are a set.
func partitionsOf(output string) string {
	output = replaced(`TopicId: \S+`, "TopicId: ID")(output)
	return regexp.MustCompile(`Isr: [\d,]+`).ReplaceAllStringFunc(output, func(isr string) string {
		ids := strings.Split(strings.TrimPrefix(isr, "Isr: "), ",")
		slices.Sort(ids)
		return "Isr: " + strings.Join(ids, ",")
	})
}

// voters are a set, too.
func voters(output string) string {
	return regexp.MustCompile(`set of voters \[[^\]]*\]`).ReplaceAllStringFunc(output, func(set string) string {
		keys := regexp.MustCompile(`ReplicaKey\([^)]*\)`).FindAllString(set, -1)
		slices.Sort(keys)
		return "set of voters " + strings.Join(keys, " ")
	})
}

func quorumReplication(output string) string {
	rows := regexp.MustCompile(`(?m)^(\d+)\s+(\S+)\s+\d+\s+\d+\s+-?\d+(?: ms ago)?\s+-?\d+(?: ms ago)?\s+(\w+)\s*$`)
	return anyOrder(strings.ReplaceAll(rows.ReplaceAllString(output, "$1 $2 $3"), "Leader", "Follower"))
}

func anyOrder(output string) string {
	lines := strings.Split(output, "\n")
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// withoutLines leaves out lines, and then what matches the second expression.
func withoutLines(line, part string) func(string) string {
	return func(output string) string {
		lines := slices.DeleteFunc(strings.Split(output, "\n"), regexp.MustCompile(line).MatchString)
		return regexp.MustCompile(part).ReplaceAllString(strings.Join(lines, "\n"), "")
	}
}

// proposal is a reassignment that a tool proposes, which begins at a broker chosen at random: how many replicas each broker would have.
func proposal(output string) string {
	before, plan, found := strings.Cut(output, "Proposed partition reassignment configuration\n")
	line, after, _ := strings.Cut(plan, "\n")
	var r struct{ Partitions []struct{ Replicas []int } }
	if err := json.Unmarshal([]byte(line), &r); !found || err != nil {
		return output
	}
	counts := ""
	for _, p := range r.Partitions {
		counts += fmt.Sprintf(" %d", len(p.Replicas))
	}
	return before + "proposed replicas:" + counts + "\n" + after
}

// differingLines shows two texts, the lines that only one of them has marked.
func differingLines(kafka, ours string) string {
	k, s := strings.Split(kafka, "\n"), strings.Split(ours, "\n")
	var b strings.Builder
	for _, side := range []struct {
		name        string
		lines, from []string
	}{{"Apache Kafka", k, s}, {"Sluice", s, k}} {
		fmt.Fprintf(&b, "%s:\n", side.name)
		for _, line := range side.lines {
			mark := " "
			if !slices.Contains(side.from, line) {
				mark = "!"
			}
			fmt.Fprintf(&b, "  %s %s\n", mark, line)
		}
	}
	return b.String()
}
