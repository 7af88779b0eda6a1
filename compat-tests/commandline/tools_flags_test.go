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

// A flagSession runs on two clusters, with Kafka's tools on one and Sluice's on the other. A line
// that starts with "+" runs Sluice's tool on both, to prepare a step or to show its effect. A line
// that starts with "!" must fail, and the others must succeed. DIR holds sessionFiles and a single
// node's log directories a and b. SERVER and CONTROLLER are the first node's addresses.
type flagSession struct {
	nodes int
	lines []string
}

var sessionFiles = map[string]string{
	"client":    "enable.idempotence=true\nssl.protocol=TLSv1.2\nschema.registry.url=http://127.0.0.1:1\n",
	"reader":    "parse.key=true\nkey.separator=:\n",
	"formatter": "print.key=true\nprint.delivery=true\nprint.epoch=true\n",
	"configs":   "cleanup.policy=compact,delete\nretention.ms=5000000\n",
	"one.csv":   "t,0,1\nt,1,99\n",
	"all.csv":   "g,t,0,2\n\"h\",t,0,0\n",
	"delete":    `{"partitions":[{"topic":"t","partition":0,"offset":2},{"topic":"t","partition":1,"offset":-1}],"note":1}`,
	"elect":     `{"partitions":[{"topic":"t","partition":0}]}`,
	"topics":    `{"topics":[{"topic":"t"}],"version":1}`,
	"to-a":      `{"partitions":[{"topic":"t","partition":0,"replicas":[1],"log_dirs":["DIR/a"]}]}`,
	"to-b":      `{"partitions":[{"topic":"t","partition":0,"replicas":[1],"log_dirs":["DIR/b"]}]}`,
	"grow":      `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[2,1]}]}`,
	"payloads":  "a;b;c",
}

const (
	createT    = "+topics --create --topic t --partitions 2"
	fillT      = "+console-producer --topic t --sync --producer-property partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner < 1|2|3|4|5|6"
	withConfig = " --command-config DIR/client"
	longClass  = "org.apache.kafka.common.serialization.LongDeserializer"
	printing   = " --formatter org.apache.kafka.tools.consumer.DefaultMessageFormatter --formatter-config DIR/formatter --enable-systest-events"
)

var flagSessions = map[string]flagSession{
	"topics": {1, []string{
		createT,
		"!topics --create --topic one --topic two",
		"topics --alter --topic t --partitions 3 --replica-assignment 1,1,1 --if-exists" + withConfig,
		"topics --describe --topic t --partition-size-limit-per-response 1",
		"topics --describe --topic-id AAAAAAAAAAAAAAAAAAAAQQ --if-exists",
		"topics --describe --unavailable-partitions --under-replicated-partitions",
		fillT,
		"get-offsets --topic t --time earliest-local" + withConfig,
		"get-offsets --topic t --time -5",
		"delete-records --offset-json-file DIR/delete" + withConfig,
		"+get-offsets --topic t --time earliest",
		"+topics --create --topic single",
		"log-dirs --describe --topic-list single --broker-list 1" + withConfig,
		"!log-dirs --describe --broker-list 7",
	}},
	"cluster": {1, []string{
		"cluster list-endpoints --include-fenced-brokers" + withConfig,
		"cluster list-endpoints --bootstrap-controller CONTROLLER --config DIR/client",
		"cluster cluster-id --bootstrap-controller CONTROLLER",
		"cluster api-versions",
		"broker-api-versions" + withConfig,
		"metadata-quorum --bootstrap-controller CONTROLLER" + withConfig + " describe --replication --human-readable",
	}},
	"configs": {1, []string{
		createT,
		"configs --alter --topic t --add-config-file DIR/configs" + withConfig,
		"!configs --alter --topic t --add-config retention.ms=1 --add-config segment.ms=100000",
		"+configs --describe --topic t",
		"configs --alter --client-metrics m --add-config interval.ms=5000",
		"configs --describe --entity-type client-metrics",
		"!configs --alter --broker-logger 1 --add-config no.such.logger=DEBUG",
		"configs --describe --broker 1",
		"configs --describe --broker-defaults",
		"configs --alter --user u --client-defaults --add-config producer_byte_rate=1",
		"configs --alter --user-defaults --client c --add-config producer_byte_rate=2",
		"+configs --describe --entity-type users --entity-type clients",
		"configs --alter --ip 127.0.0.2 --add-config connection_creation_rate=3",
		"configs --describe --ip-defaults",
	}},
	"client-metrics": {1, []string{
		"client-metrics --alter --name m --interval 5000 --metrics a,b --metrics c --match client_id=x.*" + withConfig,
		"client-metrics --describe",
		"client-metrics --alter --name m --interval=",
		"client-metrics --describe --name m",
		"client-metrics --list",
		"!client-metrics --alter --name m --generate-name",
		"!client-metrics --alter --name m --interval 1",
		"client-metrics --delete --name m",
		"client-metrics --describe --name m",
	}},
	"console": {1, []string{
		"+topics --create --topic t",
		"console-producer --topic t --reader-config DIR/reader --line-reader org.apache.kafka.tools.LineMessageReader --batch-size 100 --timeout 1 --sync" +
			" --max-block-ms 60000 --max-memory-bytes 2000000 --max-partition-memory-bytes 200 --message-send-max-retries 5 --metadata-expiry-ms 1000" +
			" --request-required-acks all --request-timeout-ms 30000 --retry-backoff-ms 10 --socket-buffer-size 65536 --compression-codec lz4" +
			" --command-property max.request.size=2000000" + withConfig + " < a:short|b:12345678",
		"console-producer --topic t --producer.config DIR/client --producer-property acks=all --property parse.key=true < c\t87654321",
		"console-consumer --include t.* --from-beginning --max-messages 3 --skip-message-on-error --isolation-level read_committed --value-deserializer " + longClass +
			" --group g --command-property group.protocol=consumer" + withConfig,
		"console-consumer --topic t --max-messages 1 --consumer.config DIR/client --consumer-property auto.offset.reset=by_duration:PT1H --property print.offset=true" + printing,
		"+configs --alter --group s --add-config share.auto.offset.reset=earliest",
		"console-share-consumer --topic t --group s --max-messages 3 --release --timeout-ms 60000 --command-property client.id=c" + printing + withConfig,
		"console-share-consumer --topic t --group s --max-messages 3 --reject --reject-message-on-error --formatter-property print.value=true" +
			" --key-deserializer org.apache.kafka.common.serialization.StringDeserializer --value-deserializer " + longClass,
		"console-share-consumer --topic t --group s --timeout-ms 3000 --consumer-config DIR/client --consumer-property client.id=c --property print.key=true",
	}},
	"consumer-groups": {1, []string{
		createT, fillT,
		"consumer-groups --reset-offsets --group g --topic t --to-latest --execute --export" + withConfig,
		"consumer-groups --reset-offsets --group h --from-file DIR/one.csv --execute",
		"consumer-groups --reset-offsets --all-groups --from-file DIR/all.csv --dry-run --export",
		"consumer-groups --reset-offsets --group g --group h --topic t:0 --to-offset -5 --dry-run",
		"consumer-groups --reset-offsets --group g --topic t --to-earliest --dry-run",
		"consumer-groups --reset-offsets --group g --topic t --to-datetime 2020-01-01T00:00:00.000+0530 --dry-run",
		"consumer-groups --describe --group h --offsets",
		"consumer-groups --list --type",
		"consumer-groups --list --type classic --state empty",
		"consumer-groups --validate-regex a.*",
		"consumer-groups --validate-regex [a",
	}},
	"share-groups": {1, []string{
		createT, fillT,
		"share-groups --reset-offsets --group s --topic t --to-earliest --execute" + withConfig,
		"+consumer-groups --reset-offsets --group g --topic t --to-earliest --execute",
		"share-groups --list --timeout 30000",
		"share-groups --list --state",
		"share-groups --describe --all-groups --offsets --verbose",
		"share-groups --describe --group s --state --verbose",
		"share-groups --describe --group s --members",
		"share-groups --reset-offsets --group s --all-topics --to-latest --dry-run --export",
		"share-groups --reset-offsets --group s --topic t:0 --to-offset 1 --execute",
		"share-groups --reset-offsets --group s --all-topics --to-current --dry-run",
		"share-groups --reset-offsets --group s --from-file DIR/one.csv --dry-run",
		"share-groups --reset-offsets --group s --topic t --to-datetime 2020-01-01T00:00:00.000 --dry-run",
		"share-groups --delete-offsets --group s --topic t",
		"share-groups --describe --group s",
		"share-groups --delete --group s",
	}},
	"transactions": {1, []string{
		"+topics --create --topic t",
		"producer-perf-test --topic t --num-records 3 --throughput -1 --payload-monotonic --transactional-id x --transaction-duration-ms 600000" +
			" --key-distribution range --record-key-range 2 --command-property linger.ms=1 acks=all" + withConfig,
		"+console-consumer --topic t --from-beginning --max-messages 3 --isolation-level read_committed --property print.key=true",
		"transactions --bootstrap-server SERVER" + withConfig + " list --duration-filter -1 --transactional-id-pattern x.*",
		"transactions --bootstrap-server SERVER describe --transactional-id x",
		"!transactions --bootstrap-server SERVER describe --transactional-id missing",
		"transactions --bootstrap-server SERVER describe-producers --topic t --partition 0 --broker-id 1",
		"transactions --bootstrap-server SERVER find-hanging --broker-id 1 --topic t --partition 0 --max-transaction-timeout 0",
		"!transactions --bootstrap-server SERVER abort --topic t --partition 0 --start-offset 0",
		"transactions --bootstrap-server SERVER abort --topic t --partition 0 --producer-id 77 --producer-epoch 0 --coordinator-epoch -1",
		"+get-offsets --topic t",
		"transactions --bootstrap-server SERVER forceTerminateTransaction --transactionalId x",
		"producer-perf-test --topic t --num-records 10 --throughput 1000 --record-size 10 --warmup-records 4 --reporting-interval 600000 --random-seed 1",
		"producer-perf-test --topic t --num-records 2 --throughput -1 --payload-file DIR/payloads --payload-delimiter ; --producer.config DIR/client --producer-props acks=all",
	}},
	"directories": {1, []string{
		"+topics --create --topic t",
		"+reassign-partitions --verify --reassignment-json-file DIR/to-a --preserve-throttles",
		"reassign-partitions --generate --topics-to-move-json-file DIR/topics --broker-list 1 --disable-rack-aware" + withConfig,
		"reassign-partitions --verify --reassignment-json-file DIR/to-b",
		"+console-producer --topic t --sync < " + strings.Repeat(strings.Repeat("x", 500_000)+"|", 6),
		"reassign-partitions --execute --reassignment-json-file DIR/to-b --replica-alter-log-dirs-throttle 1 --timeout 30000",
		"reassign-partitions --verify --reassignment-json-file DIR/to-b",
		"reassign-partitions --cancel --reassignment-json-file DIR/to-b",
	}},
	"reassignments": {2, []string{
		"+topics --create --topic t --replica-assignment 1",
		"reassign-partitions --list",
		"!reassign-partitions --execute --reassignment-json-file DIR/grow --disallow-replication-factor-change",
		"reassign-partitions --execute --reassignment-json-file DIR/grow --throttle 50000000 --additional",
		"reassign-partitions --cancel --reassignment-json-file DIR/grow --preserve-throttles",
		"reassign-partitions --verify --reassignment-json-file DIR/grow",
		"leader-election --election-type preferred --topic t --partition 0" + withConfig,
		"leader-election --election-type UNCLEAN --path-to-json-file DIR/elect --admin.config DIR/client",
		"leader-election --election-type preferred --all-topic-partitions",
	}},
}

// measured matches what differs between two runs: times, rates, sizes, ids of directories and
// addresses. It also matches the notices about deprecated flags, and the value of print.epoch.
var measured = regexp.MustCompile(`\d{13}(\s+\d+)?|[\d.]+ (records/sec|MB/sec|ms)|"size":\d+|(?m:^1 ?\t\S{22} ?\t\d+)|127\.[\d.]+(:| )\d+|.*deprecated.*|Epoch:\w+`)

// comparableLines sorts the lines, because Kafka's tools print in hash order, and drops empty ones.
func comparableLines(stdout string) (lines []string) {
	for line := range strings.Lines(measured.ReplaceAllString(stdout, "")) {
		if fields := strings.Fields(line); len(fields) > 0 {
			lines = append(lines, strings.Join(fields, " "))
		}
	}
	slices.Sort(lines)
	return lines
}

// sessionCluster is one side of a flagSession.
type sessionCluster struct {
	dir, server string
	expand      *strings.Replacer
}

func startSessionCluster(t *testing.T, nodes int) sessionCluster {
	t.Helper()
	dir := t.TempDir()
	for name, content := range sessionFiles {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(content, "DIR", dir)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	properties := []string{"group.initial.rebalance.delay.ms=0", "auto.leader.rebalance.enable=false", "transaction.state.log.min.isr=1", "share.coordinator.state.topic.min.isr=1"}
	for _, topic := range []string{"offsets.topic", "transaction.state.log", "share.coordinator.state.topic"} {
		properties = append(properties, topic+".replication.factor=1", topic+".num.partitions=1")
	}
	if nodes == 1 {
		properties = append(properties, "log.dirs="+dir+"/a,"+dir+"/b", "metadata.log.dir="+dir+"/metadata")
	} else {
		properties = append(properties, "default.replication.factor=1", "min.insync.replicas=1") // Kafka's defaults
	}
	cluster := sluicetest.NewCluster(t, sluicetest.Layout{Hosts: sluicetest.LoopbackHosts(t, nodes), Dynamic: true, Properties: properties})
	cluster.Launch()
	cluster.WaitReady()
	server := cluster.Nodes[0].Address
	status, err := exec.CommandContext(t.Context(), sluicetest.Binary(t), "kafka-metadata-quorum", "--bootstrap-server", server, "describe", "--status").Output()
	controller := regexp.MustCompile(`://([^"]+)`).FindSubmatch(status)
	if err != nil || controller == nil {
		t.Fatalf("no controller in %q: %v", status, err)
	}
	return sessionCluster{dir, server, strings.NewReplacer("DIR", dir, "SERVER", server, "CONTROLLER", string(controller[1]))}
}

var logDirPath = regexp.MustCompile(`/[^" ]*/data[^" ]*`)

// logDirEntry matches a directory in the output of kafka-log-dirs.
var logDirEntry = regexp.MustCompile(`\{"partitions":\[.*?"logDir":"[^"]*"\}`)

func (c sessionCluster) run(t *testing.T, program, line string) (lines []string, exitCode int) {
	t.Helper()
	var server []string
	if !strings.Contains(line, "--bootstrap-") {
		server = []string{"--bootstrap-server", c.server}
	}
	stdout, exitCode := runProgram(t, program, c.expand.Replace(line), server...)
	if exitCode != 0 { // the texts of errors differ
		return nil, exitCode
	}
	// Kafka's tool orders directories by the hash of their random paths. As lines, they are sorted.
	stdout = logDirEntry.ReplaceAllString(stdout, "\n$0\n")
	return comparableLines(logDirPath.ReplaceAllString(strings.ReplaceAll(stdout, c.dir, "DIR"), "DATA")), exitCode
}

func TestToolFlags(t *testing.T) {
	for name, session := range flagSessions {
		t.Run(name, func(t *testing.T) {
			theirs, ours := startSessionCluster(t, session.nodes), startSessionCluster(t, session.nodes)
			for _, line := range session.lines {
				line, prepares := strings.CutPrefix(line, "+")
				line, fails := strings.CutPrefix(line, "!")
				program, prefix := "../reference/kafka", "tool "
				if prepares {
					program, prefix = sluicetest.Binary(t), "kafka-"
				}
				want, wantCode := theirs.run(t, program, prefix+line)
				got, gotCode := ours.run(t, sluicetest.Binary(t), "kafka-"+line)
				if !slices.Equal(got, want) || gotCode != wantCode || fails != (gotCode != 0) {
					t.Errorf("%.200s\nSluice, exit code %d:\n%s\nKafka, exit code %d:\n%s", line, gotCode, strings.Join(got, "\n"), wantCode, strings.Join(want, "\n"))
				}
			}
		})
	}
}

// helpCommands has each front end, and each of its subcommands that Sluice supports.
var helpCommands = []string{
	"topics", "configs", "acls", "consumer-groups", "share-groups", "console-producer", "console-consumer", "console-share-consumer",
	"broker-api-versions", "get-offsets", "delete-records", "leader-election", "reassign-partitions", "log-dirs", "producer-perf-test",
	"cluster cluster-id", "cluster list-endpoints", "cluster api-versions", "metadata-quorum", "metadata-quorum describe", "storage format",
	"transactions", "transactions list", "transactions describe", "transactions describe-producers", "transactions find-hanging",
	"transactions abort", "transactions forceTerminateTransaction",
}

var (
	// definedFlag matches a flag where a help text defines it, and not where it mentions one.
	definedFlag = regexp.MustCompile(`(?m)^ {0,6}(?:-\w, )?--(\w[\w.-]*)(.*)`)
	refusedFlag = regexp.MustCompile(`^\s+not supported: `)
)

// flagsOf returns the flags of a help text, and whether each is refused.
func flagsOf(t *testing.T, program, line string) map[string]bool {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, append(strings.Fields(line), "--help")...)
	cmd.Env = append(os.Environ(), "KAFKA_REF_OPTS=-Xmx256m -XX:TieredStopAtLevel=1")
	help, _ := cmd.CombinedOutput() // some of Kafka's tools exit with 1
	flags := map[string]bool{}
	for _, match := range definedFlag.FindAllStringSubmatch(string(help), -1) {
		flags[match[1]] = refusedFlag.MatchString(match[2])
	}
	if len(flags) == 0 {
		t.Fatalf("%s defines no flags:\n%s", line, help)
	}
	return flags
}

// comparedFlags returns the flags with which the differential tests run a tool.
func comparedFlags(tool string) []string {
	lines := slices.Concat(toolSession, inspectSession, nodeSession)
	for _, session := range flagSessions {
		lines = append(lines, session.lines...)
	}
	for _, line := range aclSession {
		lines = append(lines, "acls "+line)
	}
	flags := []string{"--help", "--version", "--bootstrap-server"}
	for _, line := range lines {
		if strings.HasPrefix(strings.TrimPrefix(line, "!"), tool+" ") {
			flags = append(flags, strings.Fields(line)...)
		}
	}
	return flags
}

// Each flag of Kafka's tools must be refused by name, or accepted and part of a differential test.
func TestToolHelp_EveryFlagIsComparedOrRefused(t *testing.T) {
	for _, command := range helpCommands {
		t.Run(command, func(t *testing.T) {
			ours := flagsOf(t, sluicetest.Binary(t), "kafka-"+command)
			compared := comparedFlags(strings.Fields(command)[0])
			for flag := range flagsOf(t, "../reference/kafka", "tool "+command) {
				switch refused, defined := ours[flag]; {
				case !defined && flag != "help":
					t.Errorf("--%s is neither accepted nor refused by name", flag)
				case !refused && !slices.Contains(compared, "--"+flag):
					t.Errorf("--%s is in no differential test", flag)
				}
			}
		})
	}
}
