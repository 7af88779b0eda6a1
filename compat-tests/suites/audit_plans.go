package main

import "time"

// goAudit audits Go test binaries. The script single calls `run BINARY` for each of them.
func goAudit(prepare, single, note string) auditPlan {
	return auditPlan{
		method:  "Each test and subtest runs in its own process." + note,
		timeout: 30 * time.Second,
		prepare: `go build -o "$OUT/test2json" cmd/test2json` + "\n" + prepare,
		single: `run() {
  "$OUT/test2json" "$1" -test.v=test2json -test.timeout "${AUDIT_TIMEOUT}s" -test.run "$TEST_PATTERN" || true
}
` + single,
	}
}

var kgoAudit = goAudit("", kgoSetup+"run ../../../kgo.test", "")

var kafkaGoAudit = goAudit("", kafkaGoSetup+`run ../src.test
for package in sasl topics; do (cd $package; run ../../$package.test); done`, "")

// Sarama's TestMain and per-test setup wait for a cluster, which would fail every test before its
// body runs. An overlay removes both.
var saramaAudit = goAudit(`cd src
env='\&testEnvironment{KafkaBrokerAddrs: []string{"'$BOOTSTRAP'"}, KafkaVersion: "4.4.0"}'
sed -E -e "s/^func testMain\(.*/& FunctionalTestEnv = $env; return m.Run()/" \
  -e 's/^func (setup|teardown)FunctionalTest\(.*/& return/' functional_test.go > "$OUT/functional_test.go"
printf '{"Replace": {"functional_test.go": "%s"}}' "$OUT/functional_test.go" > "$OUT/overlay.json"
go test -c -vet=off -tags functional -overlay "$OUT/overlay.json" -o "$OUT/sarama.test" .
ln -s /bin/false "$OUT/docker"`,
	`cd src; export KAFKA_VERSION=4.4.0 PATH=$OUT:$PATH; run "$OUT/sarama.test"`,
	" The suite's cluster setup and readiness checks are compiled out, so each test body runs.")

var rdkafkaAudit = auditPlan{
	method:  "Each test runs in its own process.",
	timeout: 30 * time.Second,
	// The script prints the lines that cargo would, including one for a test that times out.
	single: `cd src; read -r file name <<< "$TEST"
binary=$(find target/debug/deps -type f -executable -name "${file/#lib/rdkafka}-*" -print -quit)
echo " Running $file.rs "
KAFKA_HOST=$BOOTSTRAP KAFKA_VERSION=4.4.0 timeout "$AUDIT_TIMEOUT" "${binary:?}" --exact "$name" 2> /dev/null ||
  printf '\ntest %s ... FAILED\n' "$name"`,
}

var librdkafkaAudit = auditPlan{
	method:  "Each test runs in its own process. A test that calls Kafka's tools needs a broker.",
	timeout: 3 * time.Minute,
	prepare: `echo "metadata.broker.list=$BOOTSTRAP" > "$OUT/test.conf"`,
	single:  librdkafkaSetup + `TESTS=${TEST%%_*} timeout -s KILL "$AUDIT_TIMEOUT" ./test-runner -L -p9`,
}

var pytestAudit = auditPlan{method: "The suite runs unchanged.", timeout: 10 * time.Second}

var nodeAudit = auditPlan{
	method:  "The suite runs without the hook that connects its shared admin client.",
	timeout: 10 * time.Second,
}

var scriptAudit = auditPlan{
	method:  "The script runs unchanged; the timeout applies to each program that it starts.",
	timeout: 20 * time.Second,
}

var junitAudit = auditPlan{
	method: "Each cluster is replaced by a socket that serves nothing, and the harness skips its " +
		"readiness check. A test needs a broker if it, or a setup method of its class, connects or " +
		"times out. Any other failure leaves it not audited.",
	timeout: 30 * time.Second,
}
