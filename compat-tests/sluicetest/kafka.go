package sluicetest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// Broker is a broker that a test starts and ends, Sluice or, to see what is to be expected, Apache Kafka.
type Broker interface {
	// Bootstrap is its address, HOST:PORT, the same over restarts.
	Bootstrap() string
	// Launch starts it again after it has ended, and WaitReady waits until it serves.
	Launch()
	WaitReady()
	// Running says whether its process is there.
	Running() bool
	// Stop ends it in good order, and Kill as kill -9 does.
	Stop()
	Kill()
	// Pause stops the process from running, and Resume lets it go on.
	Pause()
	Resume()
	// Erase removes the data of a broker that has ended.
	Erase()
}

// Kafka is Apache Kafka in one process, broker and controller, with a directory that outlives it.
type Kafka struct {
	*Program
	// Config is its server.properties, and Address where WaitReady connects to it.
	Config, Address string

	dataDir       string
	formatCommand []string
}

// NewKafka formats a single node of Apache Kafka on free loopback ports, as the script at the path given assembles it. properties are lines added to
// its server.properties.
func NewKafka(t testing.TB, script string, properties ...string) *Kafka {
	t.Helper()
	host := LocalHost(t, "127.0.0.1")
	single := []string{
		"advertised.listeners=PLAINTEXT://" + host.Broker(), "inter.broker.listener.name=PLAINTEXT", "group.initial.rebalance.delay.ms=0",
		"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
	}
	return NewKafkaCluster(t, script, Layout{Hosts: []Host{host}, Properties: append(single, properties...)})[0]
}

// StartKafka is NewKafka, Launch, WaitReady.
func StartKafka(t testing.TB, script string, properties ...string) *Kafka {
	t.Helper()
	k := NewKafka(t, script, properties...)
	k.Launch()
	k.WaitReady()
	return k
}

// NewKafkaCluster formats the nodes of a cluster of Apache Kafka, as the script at the path given assembles it; Launch and WaitReady start each.
func NewKafkaCluster(t testing.TB, script string, l Layout) []*Kafka {
	t.Helper()
	var nodes []*Kafka
	for i, host := range l.Hosts {
		dir := t.TempDir()
		config, dataDir := filepath.Join(dir, "server.properties"), filepath.Join(cmp.Or(host.Records, dir), "data")
		if err := os.WriteFile(config, []byte(l.properties(i+1, dataDir)), 0o644); err != nil {
			t.Fatal(err)
		}
		k := &Kafka{
			Address: host.Broker(), Config: config,
			Program: NewProgram(t, Program{Name: fmt.Sprintf("Apache Kafka %d", i+1), Command: slices.Concat(host.Under, []string{script, "tool", "server", config})}),
			dataDir: dataDir, formatCommand: append([]string{script, "tool", "storage", "format"}, l.format(i+1, config)...),
		}
		k.format()
		nodes = append(nodes, k)
	}
	return nodes
}

func (k *Kafka) format() {
	k.t.Helper()
	format := StartProgram(k.t, Program{Name: "format", Command: k.formatCommand})
	if code := format.Wait(5 * time.Minute); code != 0 {
		k.t.Fatalf("format for Apache Kafka: exit code %d\n%s", code, format.Output())
	}
}

// SetNextClusterID sets the cluster ID that the broker has after Erase.
func (k *Kafka) SetNextClusterID(id string) {
	k.formatCommand[slices.Index(k.formatCommand, "--cluster-id")+1] = id
}

// Erase implements Broker. It formats the directory again, by default with the same cluster ID.
func (k *Kafka) Erase() {
	k.t.Helper()
	if err := os.RemoveAll(k.dataDir); err != nil {
		k.t.Fatal(err)
	}
	k.format()
}

// Stop asks the broker to end, and waits until it has.
func (k *Kafka) Stop() { k.t.Helper(); k.Terminate(time.Minute) }

// Bootstrap implements Broker.
func (k *Kafka) Bootstrap() string { return k.Address }

// WaitReady waits until the broker accepts connections.
func (k *Kafka) WaitReady() {
	k.t.Helper()
	Eventually(k.t, 4*time.Minute, func(ctx context.Context) error { // on a busy machine
		if !k.Running() {
			k.t.Fatalf("Apache Kafka ended\n%s", k.Output())
		}
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", k.Address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// Bootstrap implements Broker.
func (p *Process) Bootstrap() string { return p.Address }

// Erase implements Broker. A broker without a server.properties formats the directory at its next start.
func (p *Process) Erase() {
	p.t.Helper()
	if err := os.RemoveAll(p.DataDir); err != nil {
		p.t.Fatal(err)
	}
}

var _, _ Broker = (*Kafka)(nil), (*Process)(nil)
