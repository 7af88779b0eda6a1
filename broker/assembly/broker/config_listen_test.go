package broker

import (
	"testing"

	"go.uber.org/zap"
)

func TestKafkaProfile_ListensOnLocalhostUntilAskedForMore(t *testing.T) {
	for variable, want := range map[string]string{
		"KAFKA_NUM_PARTITIONS=2":                                    "localhost",
		"KAFKA_LISTENERS=PLAINTEXT://:9092":                         "",
		"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka.example:9092": "0.0.0.0",
	} {
		loaded, err := Config{AutoFormat: true, Ephemeral: true, Environment: []string{variable}, Log: zap.NewNop()}.load()
		if err != nil {
			t.Fatal(err)
		}
		if got := loaded.Listeners[0].Host; got != want {
			t.Errorf("with %s, the host is %q; want %q", variable, got, want)
		}
	}
}
