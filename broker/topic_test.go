package broker_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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

func TestCreateTopic_EveryNodeServesItAtOnce(t *testing.T) {
	inLab(t, 3, func(l lab) {
		nodes := l.client().SeedBrokers()
		for i := range 20 {
			name := fmt.Sprint("new", i)
			l.ok(l.first.CreateTopic(l.ctx, broker.Topic{Name: name, Partitions: 3}))
			for _, node := range nodes {
				r, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}).RequestWith(l.ctx, node)
				l.ok(err)
				l.want("partitions of "+name, len(r.Topics[0].Partitions), "3")
			}
		}
	})
}
