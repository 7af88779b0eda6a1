package commandline

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// inspectSession runs against one broker, first with Sluice's tool and then with Kafka's, so no
// command may change the result of its own repetition.
var inspectSession = []string{
	"topics -describe -topic ord.* --topics-with-overrides",
	"topics --describe --under-min-isr-partitions --at-min-isr-partitions --exclude-internal",
	"get-offsets --exclude-internal-topics",
	"get-offsets --topic orders --partitions 1,2 --time earliest",
	"get-offsets --topic-partitions ord.*:1-,lines:0,:-1 --time 1",
	"get-offsets --topic orders --time max-timestamp",
	"get-offsets --topic missing",
	"metadata-quorum describe --status",
	"metadata-quorum describe --replication",
	"consumer-groups --list --state",
	"consumer-groups --list --state stable --timeout 30000",
	"consumer-groups --describe --group live --members --verbose",
	"consumer-groups --describe --group live --state --verbose",
	"consumer-groups --describe --group idle --verbose",
	"consumer-groups --reset-offsets --group idle --topic orders --to-current --dry-run",
	"consumer-groups --reset-offsets --group idle --topic orders --by-duration P1DT1H --dry-run",
	"consumer-groups --delete-offsets --group idle --topic orders:1 --topic lines",
	"configs --alter --group workers --add-config share.auto.offset.reset=earliest",
	"configs --describe --entity-type groups",
}

// quorumProgress matches the offsets and times that advance while the quorum is idle.
var quorumProgress = regexp.MustCompile(`(?m)(^HighWatermark: |^1 ?\t\S+ ?\t)\d+|\d{13}`)

func TestToolFrontEnds_Inspection(t *testing.T) {
	cluster := sluicetest.NewCluster(t, sluicetest.Layout{
		Hosts: sluicetest.LoopbackHosts(t, 1), Dynamic: true, Properties: []string{"offsets.topic.replication.factor=1"},
	})
	cluster.Launch()
	cluster.WaitReady()
	b := cluster.Nodes[0]
	ours := func(line string) string {
		t.Helper()
		out, code := runTool(t, sluicetest.Binary(t), "kafka-"+line, b.Address)
		if code != 0 {
			t.Fatalf("%s: exit code %d", line, code)
		}
		return out
	}
	ours("topics --create --topic orders --partitions 3")
	ours("topics --create --topic lines --config min.insync.replicas=1")
	ours("console-producer --topic orders --sync --batch-size 1 --timeout 1 --compression-codec" +
		" --producer-property partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner < a|b|c|d|e|f")
	if got, want := ours("get-offsets --topic orders"), "orders:0:2\norders:1:2\norders:2:2\n"; got != want {
		t.Errorf("round robin: got %q, want %q", got, want)
	}
	ours("consumer-groups --reset-offsets --group idle --topic orders --to-offset 1 --execute")
	ours("consumer-groups --delete-offsets --group idle --topic orders:2")
	if got := ours("consumer-groups --describe --group idle"); strings.Count(got, "orders") != 2 {
		t.Errorf("--delete-offsets should leave two offsets:\n%s", got)
	}
	member := exec.CommandContext(t.Context(), sluicetest.Binary(t), "kafka-console-consumer", "--bootstrap-server", b.Address, "--include", "orders,lines", "--group", "live")
	if err := member.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = member.Wait() }) // the context kills it
	sluicetest.Until(t, time.Minute, "a stable group", func() bool {
		return strings.Contains(ours("consumer-groups --describe --group live --state"), "Stable")
	})

	// Kafka pads the last column, and lists groups in hash order.
	lines := func(stdout string) []string {
		stdout = strings.ReplaceAll(quorumProgress.ReplaceAllString(stdout, "$1"), " \n", "\n")
		return slices.Sorted(strings.Lines(stdout))
	}
	for _, line := range inspectSession {
		t.Run(line, func(t *testing.T) {
			got, gotCode := runAfterServer(t, sluicetest.Binary(t), "kafka-", line, b.Address)
			want, wantCode := runAfterServer(t, "../reference/kafka", "tool ", line, b.Address)
			if !slices.Equal(lines(got), lines(want)) || gotCode != wantCode {
				t.Errorf("Sluice, exit code %d:\n%s\nKafka, exit code %d:\n%s", gotCode, got, wantCode, want)
			}
		})
	}
	want, _ := runProgram(t, "../reference/kafka", "tool topics --version")
	if got, _ := runProgram(t, sluicetest.Binary(t), "kafka-topics --version"); !strings.HasPrefix(got, strings.TrimSpace(want)+" ") {
		t.Errorf("--version: got %q, Kafka prints %q", got, want)
	}
}

// runAfterServer puts --bootstrap-server first, as kafka-metadata-quorum requires.
func runAfterServer(t *testing.T, program, prefix, line, server string) (stdout string, exitCode int) {
	t.Helper()
	return runProgram(t, program, prefix+strings.Replace(line, " ", " --bootstrap-server "+server+" ", 1))
}
