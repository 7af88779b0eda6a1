package main

import "time"

// module copies a Go module out of the module cache to where it can be written to and its tests compiled.
const module = `module() { # MODULE@VERSION FOLDER
  local dir; dir=$(cd "$HERE" && go mod download -json "$1" | sed -n 's/.*"Dir": "\(.*\)".*/\1/p')
  cp -r "$dir" "$2"; chmod -R u+w "$2"
}
`

const kgoSetup = `cd src/pkg/kgo; export KGO_SEEDS=$BOOTSTRAP KGO_TEST_RF=1 KGO_TEST_RECORDS=50000 KGO_LOG_LEVEL=none
`

const kafkaGoSetup = `cd src; export KAFKA_VERSION=4.0.0 KAFKA_SKIP_NETTEST=1
`

var goSuites = []suite{
	{
		name: "kgo", client: "franz-go kgo", version: "v1.22.3", source: "the Go module", core: true, budget: 10 * time.Minute, brokers: 1,
		install: module + `module github.com/twmb/franz-go@v1.22.3 src; cd src/pkg/kgo; go test -c -o ../../../kgo.test .`,
		// KGO_TEST_RECORDS: a tenth of what they do by default, for two cores.
		run:   kgoSetup + `go tool test2json -t -p kgo ../../../kgo.test -test.v=test2json -test.timeout 590s`,
		parse: goTests,
		audit: kgoAudit,
	},
	{
		name: "kafka-go", client: "segmentio/kafka-go", version: "v0.4.51", source: "the Go module", budget: 10 * time.Minute, brokers: 1,
		// The logins and ACLs of its tests need a second listener and an authorizer.
		settings: []string{
			"message.max.bytes=200000000",
			"listeners=PLAINTEXT://127.0.0.1:9092,SASL://127.0.0.1:9093,CONTROLLER://127.0.0.1:9193",
			"advertised.listeners=PLAINTEXT://127.0.0.1:9092,SASL://127.0.0.1:9093",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
			"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
			`listener.name.sasl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="adminplain" ` +
				`password="admin-secret" user_adminplain="admin-secret";`,
			"listener.name.sasl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
			"listener.name.sasl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
			authorizer, allowed,
			"super.users=User:ANONYMOUS;User:adminplain;User:adminscram256;User:adminscram512",
		},
		install: module + `module github.com/segmentio/kafka-go@v0.4.51 src; cd src; export GOFLAGS=-mod=mod
for package in . ./sasl ./topics; do go test -c -o "../$(basename "$(realpath $package)").test" $package; done`,
		// TestReaderConsumerGroup panics against Apache Kafka too, which takes all later tests with it; its own comment calls it brittle.
		run: kafkaGoSetup + `for n in 256 512; do "$TOOL" tool configs --bootstrap-server "$BOOTSTRAP" --alter --entity-type users --entity-name adminscram$n --add-config SCRAM-SHA-$n=[password=admin-secret-$n]; done
for package in . ./sasl ./topics; do
  (cd $package; go tool test2json -t -p "$(basename "$PWD")" "$OUT/../../$(basename "$PWD").test" -test.v=test2json -test.timeout 500s -test.skip 'TestReaderConsumerGroup$') || true
done`,
		parse: goTests,
		audit: kafkaGoAudit,
	},
	{
		name: "sarama", client: "Sarama", version: "v1.61.1", source: "the Go module", budget: 40 * time.Minute, ownBrokers: true,
		install: module + `module github.com/IBM/sarama@v1.61.1 src; cd src; go test -c -tags functional -o ../sarama.test .
GOBIN=$PWD/.. go install github.com/Shopify/toxiproxy/v2/cmd/server@v2.5.0`,
		// Its tests want their brokers from Docker: sarama/docker stands for that. They start Kafka's tools often, each for a moment.
		run: `export COMPAT_BROKER=$SERVER COMPAT_HOST=24089 TOXIPROXY=$PWD/server PATH=$HERE/sarama:$PATH KAFKA_VERSION=4.4.0 KAFKA_REF_OPTS="-Xms64m -Xmx256m -XX:TieredStopAtLevel=1"
[ "$SERVER" != kafka ] || OWN_TESTS_HOME=$OUT "$HERE/../kafka-own/run" host "$OUT/host.log" &
tests=$(grep -hoE '^func Test[A-Za-z0-9_]+' $(grep -ln 'go:build functional' src/*_test.go) | sed 's/func //' | paste -sd'|')
cd src; go tool test2json -t -p sarama ../sarama.test -test.v=test2json -test.timeout 2390s -test.run "^($tests)$"`,
		parse: goTests,
		audit: saramaAudit,
	},
}
