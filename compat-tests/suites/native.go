package main

import "time"

// packages installs what is missing of the system's packages.
const packages = `packages() { dpkg -s "$@" > /dev/null 2>&1 || { apt-get update -q; apt-get install -y -q "$@"; }; }
`

const librdkafkaSetup = `cd src/tests; export LD_LIBRARY_PATH=../src:../src-cpp RDKAFKA_TEST_CONF=$OUT/test.conf TEST_KAFKA_VERSION=4.4.0 KAFKA_PATH=$OUT/kafka BROKERS=$BOOTSTRAP TEST_LEVEL=2
`

// librdkafkaRun gives each test file its own process, because a test that times out ends the process.
// -L leaves out the tests that use no broker. Most tests mainly wait, so 16 run at once, the longest
// first: 0113 takes ten minutes, and the high numbers are next. Six tests follow one by one:
//
//   - 0001, 0055 and 0127 assert latencies.
//   - 0081 briefly makes compaction a broker's default, so other tests' keyless records would fail.
//   - 0119 starts four JVMs within one timeout.
//   - 0175 exceeds its timeout when Kafka shares two cores with the other tests.
const librdkafkaRun = `numbers=$(if [ -n "$ONLY" ]; then cat "$ONLY"; else ls 0*.c*; fi | cut -c 1-4 | sort -ru)
export JDK_JAVA_OPTIONS=-XX:TieredStopAtLevel=1 # Short-lived JVMs need less CPU without C2.
run() { # PROCESSES AWK_PATTERN
  awk "$2" <<< "$numbers" |
    xargs -P "$1" -I{} sh -c 'TESTS={} timeout --foreground 1200 ./test-runner -L -p1 > "$OUT/{}.log" 2>&1 || true'
}
longest=/0113/ last='/0001|0055|0081|0119|0127|0175/'
run 1 "$longest" &
run 15 "!$longest && !$last"
run 1 "$last"
wait
cat "$OUT"/*.log`

var nativeSuites = []suite{
	{
		name: "kcat", client: "kcat", version: "1.7.1", own: true, source: "suites/kcat/kcat.sh", core: true, budget: 3 * time.Minute, brokers: 1,
		install: packages + `packages kcat`,
		run:     `"$HERE/kcat/kcat.sh"`,
		parse:   lines,
		audit:   scriptAudit,
	},
	{
		name: "rdkafka", client: "rust-rdkafka", version: "0.39.0", source: "the crate", budget: 8 * time.Minute, brokers: 1,
		settings: []string{"node.id=0", "controller.quorum.voters=0@127.0.0.1:9193", "num.partitions=3"},
		install: `cargo init -q --name fetch fetch; (cd fetch; cargo add -q rdkafka@=0.39.0; cargo fetch -q)
cp -r "$(cd fetch; cargo metadata --format-version 1 | python3 -c 'import json, sys; print(next(p["manifest_path"] for p in json.load(sys.stdin)["packages"] if p["name"] == "rdkafka").removesuffix("/Cargo.toml"))')" src
cd src; cargo test -q --no-run --tests`,
		run:   `cd src; KAFKA_HOST=$BOOTSTRAP KAFKA_VERSION=4.4.0 cargo test --offline --no-fail-fast --tests -- --test-threads 2`,
		parse: cargoTests,
		audit: rdkafkaAudit,
	},
	{
		name: "librdkafka", client: "librdkafka", version: "2.15.1", source: "the copy in @confluentinc/kafka-javascript 1.10.1", budget: 40 * time.Minute, brokers: 3,
		settings: []string{
			"num.partitions=4", authorizer, allowed, "super.users=User:admin",
			// The share consumer tests shorten record locks and let them expire.
			"group.share.min.record.lock.duration.ms=1000",
			// 0113 expects consumers that start together to join one generation. It also reads their
			// assignments one by one at whole seconds, so rebalances must fall between those.
			"group.initial.rebalance.delay.ms=1500",
		},
		install: packages + `packages zlib1g-dev libzstd-dev libssl-dev libcurl4-openssl-dev rapidjson-dev
npm pack --silent @confluentinc/kafka-javascript@1.10.1; tar xzf confluentinc-kafka-javascript-1.10.1.tgz; mv package/deps/librdkafka src; rm -r package
export CXXFLAGS=-Wno-template-body # Otherwise GCC rejects Debian's RapidJSON, and three tests skip.
cd src; ./configure --disable-gssapi; make libs; make -C tests build`,
		// The shims are for tests that call Kafka's scripts or librdkafka's Java producers.
		run: `mkdir -p "$OUT/kafka/bin"
for tool in topics acls; do printf '#!/bin/sh\nexec "%s" tool %s "$@"\n' "$TOOL" $tool > "$OUT/kafka/bin/kafka-$tool.sh"; done
classes=$("$TOOL" classpath); printf '#!/bin/sh\nexec java -cp "%s:$CLASSPATH" "$@"\n' "$classes" > "$OUT/kafka/bin/kafka-run-class.sh"; chmod +x "$OUT"/kafka/bin/*
(cd src/tests/java; [ -f TransactionProducerCli.class ] || javac -nowarn -cp "$classes" *.java)
printf 'metadata.broker.list=%s\ntest.timeout.multiplier=2\n' "$BOOTSTRAP" > "$OUT/test.conf"
` + librdkafkaSetup + librdkafkaRun,
		parse: librdkafkaTests,
		audit: librdkafkaAudit,
	},
}
