package kafkatool

import (
	"context"
	"errors"
)

const useKafka = "run Apache Kafka's own, which works with Sluice"

// missingTools maps Kafka's other tools to what to use instead.
var missingTools = map[string]string{
	"connect-distributed":             useKafka,
	"connect-mirror-maker":            useKafka,
	"connect-plugin-path":             useKafka,
	"connect-standalone":              useKafka,
	"kafka-consumer-perf-test":        "use `sluice perf consume`",
	"kafka-delegation-tokens":         useKafka,
	"kafka-dump-log":                  "use `sluice dump`",
	"kafka-e2e-latency":               "use `sluice perf produce`, which measures the latency of writes",
	"kafka-features":                  "use `sluice cluster features`",
	"kafka-groups":                    "use `sluice group list`",
	"kafka-jmx":                       "there is no JMX; read /metrics on the admin port",
	"kafka-metadata-shell":            "use `sluice dump` on the metadata log",
	"kafka-replica-verification":      "use `sluice dump --verify` on each broker's directories",
	"kafka-run-class":                 "Sluice cannot run Java classes; call the tool by its name, such as kafka-get-offsets",
	"kafka-server-stop":               "send SIGTERM to the broker's process",
	"kafka-share-consumer-perf-test":  useKafka,
	"kafka-streams-application-reset": "use `sluice group reset` and `sluice topic delete`",
	"kafka-streams-groups":            "use `sluice group`",
	"kafka-verifiable-consumer":       useKafka,
	"kafka-verifiable-producer":       useKafka,
	"kafka-verifiable-share-consumer": useKafka,
	"zookeeper-shell":                 "there is no ZooKeeper; use `sluice cluster describe`",
}

// missing returns a front end that only gives advice.
func missing(advice string) tool {
	return func(context.Context, *invocation) error {
		return errors.New("Sluice does not include this tool: " + advice)
	}
}
