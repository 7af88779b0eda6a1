package commandline

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// toolSession is a sequence of commands. Text after " < " is standard input, with | for a newline.
var toolSession = []string{
	"topics --list",
	"topics --create --topic orders --partitions 2 --replication-factor 1 --config retention.ms=86400000",
	"topics --create --topic orders",
	"topics --create --topic orders --if-not-exists",
	"topics --create --topic lines --replica-assignment 1",
	"topics --alter --topic orders --partitions 3",
	"topics --describe --topic ord.*,lines",
	"topics --delete --topic missing",
	"topics --list --no-such-flag",
	"console-producer --topic lines --reader-property parse.key=true --reader-property parse.headers=true --reader-property null.marker=- < h:1,i:-\ta\t1\r|-\t-\t-|-\tc\t3",
	"console-consumer --topic lines --group readers --from-beginning --max-messages 2 --formatter-property print.key=true --formatter-property print.offset=true" +
		" --formatter-property print.partition=true --formatter-property print.headers=true --formatter-property print.timestamp=true",
	"console-consumer --topic lines --partition 0 --offset 1 --timeout-ms 10000",
	"consumer-groups --list",
	"consumer-groups --describe --all-groups",
	"consumer-groups --describe --group readers --state",
	"consumer-groups --reset-offsets --group readers --topic lines --to-datetime 2020-01-01T00:00:00.000 --execute",
	"consumer-groups --reset-offsets --group readers --all-topics --shift-by 1",
	"consumer-groups --delete --group readers",
	"configs --alter --entity-type topics --entity-name orders --add-config cleanup.policy=[compact,delete],segment.ms=60000 --delete-config retention.ms",
	"configs --describe --topic orders",
	"configs --describe --topic orders --all",
	"configs --alter --entity-type brokers --entity-default --add-config log.retention.ms=1000000",
	"configs --describe --entity-type brokers",
	"configs --alter --entity-type users --entity-name alice --entity-type clients --entity-default --add-config producer_byte_rate=10485760",
	"configs --describe --entity-type users --entity-type clients",
	"configs --alter --entity-type users --entity-name alice --add-config SCRAM-SHA-256=[iterations=8192,password=a]",
	"configs --describe --entity-type users",
	"console-producer --topic orders --reader-property parse.key=true < word\té345678",
	"console-consumer --topic orders --from-beginning --max-messages 1" +
		" --formatter org.apache.kafka.tools.consumer.DefaultMessageFormatter --formatter-property print.key=true" +
		" --key-deserializer org.apache.kafka.common.serialization.StringDeserializer" +
		" --formatter-property value.deserializer=org.apache.kafka.common.serialization.LongDeserializer",
	"topics --delete --topic orders",
	"topics --list --exclude-internal",
	"cluster cluster-id",
	"broker-api-versions",
}

// TestToolFrontEnds runs the session with Kafka's tools against one broker and with Sluice's front
// ends against another, and compares standard output and exit codes.
func TestToolFrontEnds(t *testing.T) {
	theirs, ours := sluicetest.Start(t), sluicetest.Start(t)
	for _, line := range toolSession {
		want, wantCode := runTool(t, "../reference/kafka", "tool "+line, theirs.Address)
		got, gotCode := runTool(t, sluicetest.Binary(t), "kafka-"+line, ours.Address)
		if got != want || gotCode != wantCode {
			t.Errorf("%s\nSluice, exit code %d:\n%s\nKafka, exit code %d:\n%s", line, gotCode, got, wantCode, want)
		}
	}
}

// nodeSession is a sequence of commands that need no broker. FILE is a server.properties.
var nodeSession = []string{
	"server-start",
	"server-start FILE stray",
	"storage",
	"storage random-uuid",
	"storage format -c FILE --standalone",
	"storage format -c FILE -t first",
	"storage format -c FILE -t first --standalone --no-initial-controllers",
	"storage format -c FILE -t first --standalone --release-version 2.8",
	"storage format -c FILE -t first --standalone --release-version 4.0 --add-scram SCRAM-SHA-256=[name=a,password=b]",
	"storage format -c FILE -t first --initial-controllers nonsense",
	"storage format -c FILE -t first --standalone --feature no.such.feature=1",
	"storage format -c FILE -t first --standalone",
	"storage format --config FILE --cluster-id first --standalone --ignore-formatted",
	"storage format -c FILE -t second -s -g",
}

// TestNodeFrontEnds runs the session with each implementation in its own directory, and compares
// exit codes, the resulting files and, except for format's progress report, standard output.
func TestNodeFrontEnds(t *testing.T) {
	theirs, ours := newNodeDir(t), newNodeDir(t)
	for _, line := range nodeSession {
		want, wantCode := runNodeTool(t, "../reference/kafka", "tool "+strings.Replace(line, "server-start", "server", 1), theirs)
		got, gotCode := runNodeTool(t, sluicetest.Binary(t), "kafka-"+line, ours)
		if got != want || gotCode != wantCode {
			t.Errorf("%s\nSluice, exit code %d:\n%s\nKafka, exit code %d:\n%s", line, gotCode, got, wantCode, want)
		}
	}
	if files := describeFiles(t, theirs); strings.Count(files, "cluster.id=first") != 2 {
		t.Errorf("Kafka did not format both directories:\n%s", files)
	}
}

func newNodeDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	properties := `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://localhost:19092,CONTROLLER://localhost:19093
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=localhost:19093
log.dirs=` + dir + "/a," + dir + "/b\n"
	if err := os.WriteFile(filepath.Join(dir, "server.properties"), []byte(properties), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func runNodeTool(t *testing.T, program, line, dir string) (outcome string, exitCode int) {
	t.Helper()
	stdout, exitCode := runProgram(t, program, strings.ReplaceAll(line, "FILE", filepath.Join(dir, "server.properties")))
	if strings.Contains(line, "storage format") {
		stdout = ""
	}
	return randomID.ReplaceAllString(stdout+describeFiles(t, dir), "${1}ID"), exitCode
}

// describeFiles lists the files under dir, with the sorted entries of each meta.properties.
func describeFiles(t *testing.T, dir string) string {
	t.Helper()
	var lines []string
	err := filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		lines = append(lines, strings.TrimPrefix(path, dir))
		if entry.Name() != "meta.properties" {
			return nil
		}
		content, err := os.ReadFile(path)
		lines = append(lines, slices.Sorted(slices.Values(propertyLine.FindAllString(string(content), -1)))...)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(lines, "\n")
}

var (
	randomID     = regexp.MustCompile(`(?m)^(directory\.id=)?[\w-]{22}$`)
	propertyLine = regexp.MustCompile(`(?m)^\w.*`)

	// incidental matches ids, times, ports, and the APIs that only Kafka's tool lists.
	incidental = regexp.MustCompile(`(TopicId: |Cluster ID: |CreateTime:|127\.0\.0\.1:)\S+|.*UNSUPPORTED,?\n`)
	padding    = regexp.MustCompile(` +`)
	configList = regexp.MustCompile(`Configs: .*`)
)

func runTool(t *testing.T, program, line, server string) (stdout string, exitCode int) {
	t.Helper()
	return runProgram(t, program, line, "--bootstrap-server", server)
}

func runProgram(t *testing.T, program, line string, args ...string) (stdout string, exitCode int) {
	t.Helper()
	line, input, _ := strings.Cut(line, " < ")
	cmd := exec.CommandContext(t.Context(), program, append(strings.Fields(line), args...)...)
	cmd.Env = append(os.Environ(), "KAFKA_REF_OPTS=-Xmx256m -XX:TieredStopAtLevel=1")
	cmd.Stdin = strings.NewReader(strings.ReplaceAll(input, "|", "\n"))
	out, err := cmd.Output()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	stdout = padding.ReplaceAllString(incidental.ReplaceAllString(string(out), "$1"), " ")
	return configList.ReplaceAllStringFunc(stdout, func(list string) string { // Kafka prints them in hash order
		return "Configs: " + strings.Join(slices.Sorted(strings.SplitSeq(strings.TrimPrefix(list, "Configs: "), ",")), ",")
	}), cmd.ProcessState.ExitCode()
}
