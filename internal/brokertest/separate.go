package brokertest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice/broker"
	"sluice/broker/config"
	"sluice/broker/memnet"
)

// The values of process.roles.
const (
	Broker     = "broker"
	Controller = "controller"
	Combined   = "broker,controller"
)

// ClusterID is the id of every Separate cluster.
const ClusterID = "c2hvcC1jbHVzdGVyLTAwMQ"

// Separate is a cluster whose nodes share only a network, as processes do, and so have no common
// Controls. Node i has the id i, the listeners BROKER on nodei:9092 and CONTROLLER on nodei:9093,
// and the entry Nodes[i], which is nil while it is stopped.
type Separate struct {
	*Cluster
	Configs []broker.Config // a change applies at the node's next start
}

// NewSeparate configures a node for each role, in memory. It starts none.
func NewSeparate(t *testing.T, roles ...string) *Separate {
	s := &Separate{Cluster: &Cluster{T: t, Network: new(memnet.Network), Nodes: make([]*broker.Broker, len(roles))}}
	log := s.observe()
	var voters []string
	for id, role := range roles {
		if role != Broker {
			voters = append(voters, fmt.Sprintf("%d@node%[1]d:9093", id))
		}
	}
	for id, role := range roles {
		listeners := strings.NewReplacer(Broker, fmt.Sprintf("BROKER://node%d:9092", id), Controller, fmt.Sprintf("CONTROLLER://node%d:9093", id))
		s.Configs = append(s.Configs, broker.Config{
			Dev: true, Ephemeral: true, ClusterID: ClusterID, Network: s.Network, Log: log,
			Properties: map[string]string{
				"node.id": fmt.Sprint(id), "process.roles": role, "controller.quorum.voters": strings.Join(voters, ","),
				"listeners": listeners.Replace(role), "listener.security.protocol.map": "BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT",
				"inter.broker.listener.name": "BROKER", "controller.listener.names": "CONTROLLER",
			},
		})
	}
	s.Configure(smallTopics)
	s.stop = s.stopAll
	t.Cleanup(s.Stop)
	return s
}

// Configure sets properties of every node.
func (s *Separate) Configure(properties map[string]string) {
	for _, c := range s.Configs {
		maps.Copy(c.Properties, properties)
	}
}

// UseDisks gives every node a directory, so that it keeps its data when it stops.
func (s *Separate) UseDisks() {
	for id := range s.Configs {
		s.Configs[id].Ephemeral = false
		s.Configs[id].Properties["log.dirs"] = filepath.ToSlash(filepath.Join(s.TempDir(), "data"))
	}
	s.Cleanup(s.Stop) // again, so that it precedes the removal of the directories
}

// Secure enables ACLs, and SASL PLAIN on both listeners. There are the super user admin, as which
// Client logs in, and the given users. Nodes log in as nodeUser. Every password is "secret".
func (s *Separate) Secure(nodeUser string, users ...string) {
	jaas := fmt.Sprintf(`org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password="secret"`, nodeUser)
	for _, name := range slices.Compact(append([]string{"admin", nodeUser}, users...)) {
		s.users = append(s.users, broker.User{Name: name, Password: "secret"})
		jaas += fmt.Sprintf(` user_%s="secret"`, name)
	}
	s.Configure(map[string]string{
		"listener.security.protocol.map": "BROKER:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
		"sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
		"listener.name.broker.plain.sasl.jaas.config": jaas + ";", "listener.name.controller.plain.sasl.jaas.config": jaas + ";",
		"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:admin",
	})
}

// StartNodes starts the given nodes, or all. They start together, because a voter waits for a quorum.
func (s *Separate) StartNodes(ids ...int) {
	s.Helper()
	s.Must(s.TryStartNodes(ids...))
}

// TryStartNodes is StartNodes for a start that may fail.
func (s *Separate) TryStartNodes(ids ...int) error {
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	defer cancel()
	var starting sync.WaitGroup
	failures := make([]error, len(s.Configs))
	for id, c := range s.Configs {
		if ids == nil || slices.Contains(ids, id) {
			starting.Go(func() { s.Nodes[id], failures[id] = broker.Start(ctx, c) })
		}
	}
	starting.Wait()
	s.connect()
	return errors.Join(failures...)
}

// StopNode stops a node cleanly.
func (s *Separate) StopNode(id int) {
	s.Helper()
	node := s.Nodes[id]
	s.Nodes[id] = nil
	s.Must(node.Stop(s.Context()))
}

// stopAll does not wait for the hand-over of leadership, which has no quorum in the end.
func (s *Separate) stopAll(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	for id, node := range slices.Backward(s.Nodes) {
		if node != nil {
			_ = node.Stop(ctx)
			s.Nodes[id] = nil
		}
	}
	return nil
}
