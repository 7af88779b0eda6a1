package tests

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func TestCreateTopic(t *testing.T) {
	t.Parallel()
	node := brokertest.Start(t, 1, broker.Config{}).Nodes[0]
	for _, step := range []struct {
		topic broker.Topic
		want  error
	}{
		{broker.Topic{Name: "a"}, nil},
		{broker.Topic{Name: "a"}, kerr.TopicAlreadyExists},
		{broker.Topic{Name: "b", Replicas: 2}, kerr.InvalidReplicationFactor},
		{broker.Topic{Name: "b", Configs: map[string]string{"cleanup.policy": "never"}}, kerr.InvalidConfig},
	} {
		if err := node.CreateTopic(t.Context(), step.topic); !errors.Is(err, step.want) {
			t.Errorf("%+v: got %v, want %v", step.topic, err, step.want)
		}
	}
}

func TestCreateTopic_EveryNodeServesItAtOnce(t *testing.T) {
	t.Parallel()
	inLab(t, 3, func(l lab) {
		nodes := l.Connect().SeedBrokers()
		for i := range 20 {
			name := fmt.Sprint("new", i)
			l.Must(l.Nodes[0].CreateTopic(l.Ctx, broker.Topic{Name: name, Partitions: 3}))
			for _, node := range nodes {
				r, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}).RequestWith(l.Ctx, node)
				l.Must(err)
				l.Want("partitions of "+name, len(r.Topics[0].Partitions), "3")
			}
		}
	})
}
