package apitest

import (
	"context"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/security/authz"
	"sluice/internal/auth/acl"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// ClusterOfOne is a controller machine without a log, which commits operations immediately.
type ClusterOfOne struct {
	sync.Mutex
	machine *metadata.Machine
	static  *config.Broker
}

// NewClusterOfOne returns the controller of the given brokers, of which the first is node 1.
func NewClusterOfOne(t testing.TB, settings map[string]string, brokers ...*logrecord.RegisterBrokerRecord) *ClusterOfOne {
	t.Helper()
	static, _, err := config.Load(config.Sources{Profile: config.DevProfile(), File: settings})
	if err != nil {
		t.Fatal(err)
	}
	machine := metadata.NewMachine(metadata.Settings{
		ClusterID: "cluster-1", NodeID: 1, Voters: []metadata.BrokerID{1},
		DefaultPartitions: static.NumPartitions, DefaultReplicationFactor: static.DefaultReplicationFactor, MinInSyncReplicas: 1,
		SessionTimeoutMs: 9000, Configs: static.Validator(), Features: []metadata.Feature{{Name: metadata.FeatureMetadataVersion, Min: metadata.MinMetadataVersion, Max: metadata.LatestMetadataVersion}},
		Random: rand.NewChaCha8([32]byte{}),
	})
	if len(brokers) == 0 {
		brokers = []*logrecord.RegisterBrokerRecord{{BrokerID: 1}}
	}
	if err := machine.Replay(0, &logrecord.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: metadata.LatestMetadataVersion}); err != nil {
		t.Fatal(err)
	}
	for i, b := range brokers {
		b.BrokerEpoch = int64(i + 1)
		if err := machine.Replay(int64(i+1), b); err != nil {
			t.Fatal(err)
		}
	}
	machine.Publish(1)
	return &ClusterOfOne{machine: machine, static: static}
}

// Machine returns the state, for a test that replays records itself.
func (c *ClusterOfOne) Machine() *metadata.Machine { return c.machine }

// Config returns the settings of node 1.
func (c *ClusterOfOne) Config() *config.Broker {
	image := c.Image()
	b, _ := c.static.WithDynamic(
		image.Configs(metadata.ConfigResource{Type: metadata.BrokerResource}),
		image.Configs(metadata.ConfigResource{Type: metadata.BrokerResource, Name: "1"}))
	return b
}

// TopicConfig returns the settings of a topic.
func (c *ClusterOfOne) TopicConfig(topic string) *config.Topic {
	return c.Config().Topic(c.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic}))
}

// Create creates topics without partitions, and returns their IDs.
func (c *ClusterOfOne) Create(t testing.TB, names ...string) (ids []uuid.UUID) {
	t.Helper()
	for _, name := range names {
		id := uuid.UUID{0: 1, 1: byte(c.Image().TopicCount())}
		c.Lock()
		err := c.machine.Replay(c.machine.NextOffset(), &logrecord.TopicRecord{Name: name, TopicID: id})
		c.machine.Publish(1)
		c.Unlock()
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, id)
	}
	return ids
}

// Image implements backend.Controller.
func (c *ClusterOfOne) Image() *metadata.Image {
	c.Lock()
	defer c.Unlock()
	return c.machine.Image()
}

// Do implements backend.Controller.
func (c *ClusterOfOne) Do(ctx context.Context, op metadata.Op) (kmsg.Response, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c.Lock()
	defer c.Unlock()
	result, err := c.machine.Plan(op, 1)
	if err != nil {
		return nil, err
	}
	c.machine.Accept(result)
	c.machine.Publish(1)
	return result.Response, nil
}

// Followed is a node that has applied all metadata.
type Followed struct{ backend.Replicas }

// Get finds every replica.
func (Followed) Get(string, int32) (backend.Replica, error) { return nil, nil }

// Advertised is an address for each listener.
type Advertised map[string]string

// Advertised implements backend.Listeners.
func (a Advertised) Advertised(from backend.Arrival) (string, int32, bool) {
	address, ok := a[from.Listener]
	host, port, _ := net.SplitHostPort(address)
	n, _ := strconv.Atoi(port)
	return host, int32(n), ok
}

// TopicRequest takes the configs as names and values in turn.
func TopicRequest(name string, partitions int32, replicas int16, configs ...string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, partitions, replicas
	for i := 0; i < len(configs); i += 2 {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = configs[i], &configs[i+1]
		t.Configs = append(t.Configs, c)
	}
	return t
}

// CreateTopics returns a request in the latest version.
func CreateTopics(topics ...kmsg.CreateTopicsRequestTopic) *kmsg.CreateTopicsRequest {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Version, request.TimeoutMillis, request.Topics = 7, 10_000, topics
	return request
}

// Allowing returns an authorizer that allows anonymous clients these actions and no others.
func Allowing(actions ...acl.Action) *authz.Authorizer {
	var index acl.Index
	for _, a := range actions {
		index = index.With(acl.Binding{
			Type: a.Type, Pattern: acl.Literal, Name: a.Name, Principal: "User:ANONYMOUS", Host: "*", Operation: a.Operation, Permission: acl.Allow,
		})
	}
	authorizer := authz.New(acl.Policy{}, nil)
	authorizer.Load(func() *acl.Index { return &index })
	return authorizer
}
