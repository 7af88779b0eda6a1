package main

import "time"

const venv = `export PIP_DISABLE_PIP_VERSION_CHECK=1; python3 -m venv venv; . venv/bin/activate
`

// pytest runs one file of python/.
func pytest(file string) string {
	return `cp "$HERE"/python/*.py .; . venv/bin/activate
python -m pytest -q -p no:cacheprovider --timeout "${AUDIT_TIMEOUT:-90}" --timeout-method signal --junitxml "$OUT/junit.xml" ` + file
}

var pythonSuites = []suite{
	{
		name: "kafka-python", client: "kafka-python", version: "3.0.12", source: "its sdist", core: true, budget: 10 * time.Minute, brokers: 1,
		settings: []string{"node.id=0", "controller.quorum.voters=0@127.0.0.1:9193", "group.min.session.timeout.ms=100", authorizer, allowed, "super.users=User:ANONYMOUS"},
		install: venv + `pip install -q pytest pytest-mock pytest-timeout lz4 python-snappy zstandard crc32c kafka-python==3.0.12
pip download -q --no-deps --no-binary :all: kafka-python==3.0.12; tar xzf kafka_python-3.0.12.tar.gz; mv kafka_python-3.0.12 src
touch src/test/__init__.py; cp "$HERE/python/service.py" src/test/`,
		run: `cd src; . ../venv/bin/activate; export KAFKA_ROOT=/tmp KAFKA_URI=kafka://$BOOTSTRAP KAFKA_VERSION=4.4.0 PYTHONPATH=.
python -m pytest test/integration --ignore test/integration/test_ssl_integration.py --timeout "${AUDIT_TIMEOUT:-120}" --timeout-method signal -q -p no:cacheprovider --junitxml "$OUT/junit.xml"`,
		parse: junit,
		audit: pytestAudit,
	},
	{
		name: "confluent-kafka", client: "confluent-kafka-python", version: "2.16.2", own: true, source: "suites/python/test_confluent.py", core: true, budget: 8 * time.Minute, brokers: 1,
		settings: []string{authorizer, allowed, "super.users=User:ANONYMOUS"},
		install:  venv + `pip install -q confluent-kafka==2.16.2 pytest pytest-timeout`,
		run:      pytest("test_confluent.py"),
		parse:    junit,
		audit:    pytestAudit,
	},
	{
		name: "aiokafka", client: "aiokafka", version: "0.15.0", own: true, source: "suites/python/test_aiokafka.py", budget: 8 * time.Minute, brokers: 1,
		install: venv + `pip install -q aiokafka==0.15.0 cramjam pytest pytest-timeout pytest-asyncio`,
		run:     pytest("test_aiokafka.py -o asyncio_mode=auto"),
		parse:   junit,
		audit:   pytestAudit,
	},
}
