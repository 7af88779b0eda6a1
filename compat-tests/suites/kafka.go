package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// kafkaOwn is a row for a list of Apache Kafka's own test classes, ../kafka-own/classes/NAME.txt. Each test starts brokers of its own.
func kafkaOwn(name, client string, budget time.Duration) suite {
	return suite{
		name: "kafka-" + name, client: client, version: "4.3.1", source: "its test jars", budget: budget, ownBrokers: true,
		install: `OWN_TESTS_HOME=$PWD/.. "$HERE/../kafka-own/run" install`,
		run: `export OWN_TESTS_HOME=$PWD/.. COMPAT_BROKER=$SERVER
[ "$SERVER" != none ] || export JOBS=1
mapfile -t classes < <("$HERE/../kafka-own/run" classes ` + name + `)
"$HERE/../kafka-own/run" test "$OUT" "${classes[@]}"`,
		parse: classTests,
		audit: junitAudit,
	}
}

// kafkaSuites are what Apache Kafka is itself built with. Test jars are published up to 4.3.1.
var kafkaSuites = []suite{
	kafkaOwn("requests", "Apache Kafka's request tests", 60*time.Minute),
	kafkaOwn("clients", "Apache Kafka's client tests", 90*time.Minute),
	kafkaOwn("tools", "Apache Kafka's tools tests", 60*time.Minute),
	kafkaOwn("scala", "Apache Kafka's Scala tests", 90*time.Minute),
	kafkaOwn("streams", "Kafka Streams' tests", 60*time.Minute),
	kafkaOwn("streams-more", "Kafka Streams' other tests", 120*time.Minute),
	kafkaOwn("connect", "Kafka Connect's tests", 60*time.Minute),
	kafkaOwn("mirror", "MirrorMaker 2's tests", 90*time.Minute),
	{
		name: "kafka-programs", client: "Apache Kafka's system-test programs", version: "4.3.1", own: true, source: "kafka-own/programs", budget: 15 * time.Minute, brokers: 1,
		install: `OWN_TESTS_HOME=$PWD/.. "$HERE/../kafka-own/run" install`,
		run:     `OWN_TESTS_HOME=$PWD/.. "$HERE/../kafka-own/programs" "$BOOTSTRAP" "$OUT"`,
		parse:   lines,
		audit:   scriptAudit,
	},
}

// classTests reads results.tsv, which a listener in each JVM writes: class, test, outcome, milliseconds and message. A test that has only begun has failed.
func classTests(_ io.Reader, dir string, why messages) (map[string]string, error) {
	f, err := os.Open(filepath.Join(dir, "results.tsv"))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	tests := map[string]string{}
	var odd error
	err = scan(f, func(line string) {
		fields := strings.Split(line, "\t")
		if len(fields) < 3 {
			odd = fmt.Errorf("not understood: %s", line)
			return
		}
		name := strings.TrimSpace(fields[0] + " " + fields[1])
		switch outcome := fields[2]; outcome {
		case "begun":
			tests[name] = failed
		case passed, failed, skipped:
			tests[name] = outcome
			if len(fields) > 4 {
				why.add(name, fields[4])
			}
		default:
			odd = fmt.Errorf("not understood: %s", line)
		}
	})
	if err == nil {
		err = odd
	}
	return tests, err
}
