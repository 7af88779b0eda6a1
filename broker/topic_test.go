package broker_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker"
)

func TestCreateTopic(t *testing.T) {
	b, err := broker.Start(t.Context(), broker.Config{Dev: true, Ephemeral: true, Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Stop(t.Context())
	for _, step := range []struct {
		topic broker.Topic
		want  error
	}{
		{broker.Topic{Name: "a"}, nil},
		{broker.Topic{Name: "a"}, kerr.TopicAlreadyExists},
		{broker.Topic{Name: "b", Replicas: 2}, kerr.InvalidReplicationFactor},
		{broker.Topic{Name: "b", Configs: map[string]string{"cleanup.policy": "never"}}, kerr.InvalidConfig},
	} {
		if err := b.CreateTopic(t.Context(), step.topic); !errors.Is(err, step.want) {
			t.Errorf("%+v: got %v, want %v", step.topic, err, step.want)
		}
	}
}
