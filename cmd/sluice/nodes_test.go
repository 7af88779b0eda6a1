package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker"
	"sluice/broker/memnet"
)

const nodesClusterID = "c2hvcC1jbHVzdGVyLTAwMQ"

// separateNodes are configured one by one, as separate processes are. They run in a synctest bubble.
type separateNodes struct {
	t       *testing.T
	network *memnet.Network
	logs    *observer.ObservedLogs
	configs []broker.Config
	running []*broker.Broker
}

const combined = "broker,controller"

func newSeparateNodes(t *testing.T, roles ...string) *separateNodes {
	core, logs := observer.New(zap.WarnLevel)
	n := &separateNodes{t: t, network: new(memnet.Network), logs: logs, running: make([]*broker.Broker, len(roles))}
	var voters []string
	for i, role := range roles {
		if strings.Contains(role, "controller") {
			voters = append(voters, fmt.Sprintf("%d@node%[1]d:9093", i))
		}
	}
	for i, role := range roles {
		listeners := strings.NewReplacer("broker", fmt.Sprintf("PLAINTEXT://node%d:9092", i), "controller", fmt.Sprintf("CONTROLLER://node%d:9093", i))
		n.configs = append(n.configs, broker.Config{Dev: true, ClusterID: nodesClusterID, Network: n.network, Log: zap.New(core), Properties: map[string]string{
			"node.id": fmt.Sprint(i), "process.roles": role, "listeners": listeners.Replace(role),
			"controller.listener.names": "CONTROLLER", "controller.quorum.voters": strings.Join(voters, ","),
			"log.dirs":                     filepath.ToSlash(filepath.Join(t.TempDir(), "data")),
			"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
		}})
	}
	t.Cleanup(func() {
		for i := len(roles) - 1; i >= 0; i-- {
			n.stop(i)
		}
	})
	return n
}

func (n *separateNodes) context() context.Context {
	ctx, cancel := context.WithTimeout(n.t.Context(), 2*time.Minute)
	n.t.Cleanup(cancel)
	return ctx
}

// start starts the given nodes together, or all of them.
func (n *separateNodes) start(nodes ...int) {
	n.t.Helper()
	if nodes == nil {
		for i := range n.configs {
			nodes = append(nodes, i)
		}
	}
	var all sync.WaitGroup
	failures := make([]error, len(n.configs))
	for _, i := range nodes {
		all.Go(func() { n.running[i], failures[i] = broker.Start(n.context(), n.configs[i]) })
	}
	all.Wait()
	for _, err := range failures {
		n.check(err)
	}
}

func (n *separateNodes) stop(i int) {
	if b := n.running[i]; b != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_, n.running[i] = b.Stop(ctx), nil // the last voters stop without a quorum
	}
}

func (n *separateNodes) client(node int, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.running[node].Address()), kgo.Dialer(n.network.DialContext))...)
	n.check(err)
	n.t.Cleanup(c.Close)
	return c
}

func (n *separateNodes) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}
