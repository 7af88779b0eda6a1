package main

import "time"

// packages installs what is missing of the system's packages.
const packages = `packages() { dpkg -s "$@" > /dev/null 2>&1 || { apt-get update -q; apt-get install -y -q "$@"; }; }
`

const librdkafkaSetup = `cd src/tests; export LD_LIBRARY_PATH=../src:../src-cpp RDKAFKA_TEST_CONF=$OUT/test.conf TEST_KAFKA_VERSION=4.4.0 KAFKA_PATH=$OUT/kafka BROKERS=$BOOTSTRAP TEST_LEVEL=2
`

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
		name: "librdkafka", client: "librdkafka", version: "2.15.1", source: "the copy in @confluentinc/kafka-javascript 1.10.1", budget: 25 * time.Minute, brokers: 3,
		settings: []string{"num.partitions=4", authorizer, allowed, "super.users=User:admin"},
		install: packages + `packages zlib1g-dev libzstd-dev libssl-dev libcurl4-openssl-dev rapidjson-dev
npm pack --silent @confluentinc/kafka-javascript@1.10.1; tar xzf confluentinc-kafka-javascript-1.10.1.tgz; mv package/deps/librdkafka src; rm -r package
cd src; ./configure --disable-gssapi; make libs; make -C tests build`,
		// A process for each test: one that takes too long ends its process. Local tests talk to no broker, or to librdkafka's own mock of one: they say nothing of a server. The shims are for tests that call Apache
		// Kafka's scripts, or Java producers of librdkafka's own.
		run: `mkdir -p "$OUT/kafka/bin"
for tool in topics acls; do printf '#!/bin/sh\nexec "%s" tool %s "$@"\n' "$TOOL" $tool > "$OUT/kafka/bin/kafka-$tool.sh"; done
classes=$("$TOOL" classpath); printf '#!/bin/sh\nexec java -cp "%s:$CLASSPATH" "$@"\n' "$classes" > "$OUT/kafka/bin/kafka-run-class.sh"; chmod +x "$OUT"/kafka/bin/*
(cd src/tests/java; [ -f TransactionProducerCli.class ] || javac -nowarn -cp "$classes" *.java)
printf 'metadata.broker.list=%s\ntest.timeout.multiplier=2\n' "$BOOTSTRAP" > "$OUT/test.conf"
` + librdkafkaSetup + `ls [0-9]*.c* | cut -c 1-4 | sort -u | awk '$0 < 1000' | xargs -P 2 -I{} sh -c 'TESTS={} timeout 400 ./test-runner -L -Q -p1 > "$OUT/{}.log" 2>&1 || true'
cat "$OUT"/*.log`,
		parse: librdkafkaTests,
		audit: librdkafkaAudit,
	},
}
