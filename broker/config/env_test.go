package config

import (
	"strings"
	"testing"
)

func TestLoad_ToleratesTheVariablesOfAnApplication(t *testing.T) {
	for _, c := range []struct {
		environ             string
		file                map[string]string
		warned, compression string // the latter is empty if the load fails
	}{
		{"KAFKA_HOME=/opt KAFKA_BOOTSTRAP_SERVERS=a:1 KAFKA_BROKERS=a:1 KAFKA_TOPIC=t KAFKA_GROUP_ID=g", nil, "", "producer"},
		{"KAFKA_COMPRESSION_TYPE=none", nil, "", "producer"},
		{"KAFKA_COMPRESSION_TYPE=gzip", nil, "", "gzip"},
		{"KAFKA_COMPRESSION_TYPE=gzp", nil, "", ""},
		{"KAFKA_LISTENER_NAME_A_TOPIC=t", nil, "listener.name.a.topic", "producer"},
		{"KAFKA_NUM_PARTITION=3", nil, "num.partition", "producer"},
		{"KAFKA_NODE_ID=1 KAFKA_HOME=/opt KAFKA_TOPIC=t", nil, "topic", "producer"},
		{"KAFKA_NODE_ID=1 KAFKA_COMPRESSION_TYPE=none", nil, "", ""},
		{"KAFKA_TOPIC=t", map[string]string{"node.id": "1"}, "topic", "producer"},
	} {
		b, warnings, err := Load(Sources{Profile: DevProfile(), File: c.file, Env: FromEnv(strings.Fields(c.environ))})
		var warned, compression string
		for _, w := range warnings {
			warned += w.Key
		}
		if err == nil {
			compression = b.values.text("compression.type")
		}
		if warned != c.warned || compression != c.compression {
			t.Errorf("%s: got %v, compression %q, %v", c.environ, warnings, compression, err)
		}
	}
}
