package main

import "time"

// nodeTests runs one file of node/ with Node's own test runner, one test at a time.
func nodeTests(file string) string {
	return `cp "$HERE"/node/*.mjs .; for own in node_modules/node-linux-*/bin; do PATH=$PWD/$own:$PATH; done
node --test --test-reporter=junit --test-reporter-destination="$OUT/junit.xml" --test-reporter=spec --test-reporter-destination=stdout ` + file
}

var nodeSuites = []suite{
	{
		name: "kafkajs", client: "KafkaJS", version: "2.2.4", own: true, source: "suites/node/kafkajs.test.mjs", core: true, budget: 6 * time.Minute, brokers: 1,
		settings: []string{authorizer, allowed, "super.users=User:ANONYMOUS"},
		install:  `npm init -y; npm install --no-audit --no-fund kafkajs@2.2.4`,
		run:      nodeTests("kafkajs.test.mjs"),
		parse:    junit,
		audit:    nodeAudit,
	},
	{
		name: "platformatic", client: "@platformatic/kafka", version: "2.12.1", own: true, source: "suites/node/platformatic.test.mjs", core: true, budget: 6 * time.Minute, brokers: 1,
		settings: []string{authorizer, allowed, "super.users=User:ANONYMOUS"},
		install:  `npm init -y; npm install --no-audit --no-fund @platformatic/kafka@2.12.1 "node-linux-$(node -p process.arch)@22.23.5"`, // it asks for Node 22
		run:      nodeTests("platformatic.test.mjs"),
		parse:    junit,
		audit:    nodeAudit,
	},
	{
		name: "kafka-javascript", client: "@confluentinc/kafka-javascript", version: "1.10.1", own: true, source: "suites/node/kafka-javascript.test.mjs", budget: 8 * time.Minute, brokers: 1,
		needs: "librdkafka",
		// Its own install script fetches a binary from elsewhere; this compiles the binding against the librdkafka that the package carries.
		// The paths are part of CXX so that they precede those of a librdkafka that the system has.
		install: `npm init -y; npm install --no-audit --no-fund --ignore-scripts @confluentinc/kafka-javascript@1.10.1 node-gyp@11.5.0
src=$NEEDS/src; cd node_modules/@confluentinc/kafka-javascript; export BUILD_LIBRDKAFKA=0 CXX="c++ -I'$src/src' -I'$src/src-cpp' -L'$src/src' -L'$src/src-cpp'"
npm_config_nodedir=$(dirname "$(dirname "$(realpath "$(command -v node)")")") ../../.bin/node-gyp rebuild`,
		run:   `export LD_LIBRARY_PATH=$NEEDS/src/src:$NEEDS/src/src-cpp; ` + nodeTests("kafka-javascript.test.mjs"),
		parse: junit,
		audit: nodeAudit,
	},
}
