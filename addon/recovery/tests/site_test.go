package tests

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/broker/node/datadir"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

const (
	siteVoters      = 3
	siteMetadataLog = brokertest.DataDir + "/__cluster_metadata-0"
)

// A site is a cluster as its operator sees it: with production defaults, and machines that can be lost and
// replaced. Nodes 1 to 3 are voters and brokers, and the others only brokers.
type site struct {
	*brokertest.Separate
	static bool           // the voters are those of controller.quorum.voters
	gone   map[int32]bool // the nodes without a disk, from lose until replace
}

// A tuning changes the configs of a node.
type tuning func(id int32, configs map[string]string)

func newSite(t *testing.T, nodes int, static bool, tunings ...tuning) *site {
	s := &site{Separate: brokertest.NewOnDisks(t, brokertest.NewDisks(nodes), siteVoters), static: static, gone: map[int32]bool{}}
	s.Patience = 3 * time.Second
	s.Configure(map[string]string{
		"auto.create.topics.enable": "false", "replica.lag.time.max.ms": "10000",
		"replica.fetch.wait.max.ms": "2000", "controller.quorum.retry.backoff.ms": "200",
	})
	var servers, voters []string
	for _, id := range s.IDs()[:siteVoters] {
		servers = append(servers, brokertest.ControllerAddress(id))
		voters = append(voters, fmt.Sprintf("%d@%s:%s", id, brokertest.ControllerAddress(id), uuid.UUID{0: 1, 15: byte(id)}))
		s.Config(id).Properties["controller.quorum.auto.join.enable"] = fmt.Sprint(!static)
	}
	for i, id := range s.IDs() {
		s.Configs[i].Dev = false
		properties := s.Configs[i].Properties
		if !static {
			delete(properties, "controller.quorum.voters")
			properties["controller.quorum.bootstrap.servers"] = strings.Join(servers, ",")
		}
		for _, tune := range tunings {
			tune(id, properties)
		}
		s.format(id, strings.Join(voters, ","))
	}
	s.run(s.IDs()...)
	s.await("the first start", func() bool { return !slices.Contains(s.Nodes, nil) })
	return s
}

// format gives a node a new disk. Without initial voters, a controller joins the existing quorum.
func (s *site) format(id int32, initialVoters string) {
	s.Disks[id-1] = vfs.NewMem()
	loaded, _, err := config.Load(config.Sources{File: s.Config(id).Properties})
	s.Must(err)
	f := datadir.Formatting{ClusterID: brokertest.ClusterID}
	if !s.static && id <= siteVoters {
		f.InitialControllers, f.NoInitialControllers = initialVoters, initialVoters == ""
	}
	s.Must(datadir.Format(s.Disk(id), loaded, f))
}

// run launches the nodes that are not lost.
func (s *site) run(ids ...int32) {
	for _, id := range ids {
		if !s.gone[id] {
			s.Launch(id)
		}
	}
}

// within reports whether a condition comes true in the given time.
func (s *site) within(limit time.Duration, condition func() bool) bool {
	for until := time.Now().Add(limit); !condition(); s.Settle(500 * time.Millisecond) {
		if time.Now().After(until) {
			return false
		}
	}
	return true
}

func (s *site) await(what string, condition func() bool) {
	s.Helper()
	if !s.within(time.Minute, condition) {
		s.Fatalf("waited in vain for %s\n%s", what, s.describe())
	}
}

func (s *site) describe() string {
	var text strings.Builder
	for _, id := range s.IDs() {
		fmt.Fprintf(&text, "node %d: running %t, starting %t, exit %v\n", id, s.Node(id) != nil, s.Starting(id), s.Exit(id))
	}
	for name, p := range s.partitions() {
		fmt.Fprintf(&text, "%s: %+v\n", name, p)
	}
	return text.String() + s.Warnings()
}

func (s *site) lose(ids ...int32) {
	s.Crash(ids...)
	for _, id := range ids {
		s.Disks[id-1] = vfs.NewMem()
		s.gone[id] = true
	}
}

func (s *site) lost() []int32 {
	return slices.DeleteFunc(s.IDs(), func(id int32) bool { return !s.gone[id] })
}

// replace starts new machines with the ids of the lost ones.
func (s *site) replace(ids ...int32) {
	for _, id := range ids {
		s.format(id, "")
		s.gone[id] = false
	}
	s.run(ids...)
}

// withClient runs f with a client that cannot reach the nodes that are cut off.
func (s *site) withClient(limit time.Duration, f func(context.Context, *kgo.Client)) {
	var seeds []string
	for _, id := range s.IDs() {
		seeds = append(seeds, brokertest.BrokerAddress(id))
	}
	client := s.Client(kgo.SeedBrokers(seeds...), kgo.DisableClientMetrics(), kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(500*time.Millisecond), kgo.ProduceRequestTimeout(2*time.Second))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.Context(), limit)
	defer cancel()
	defer context.AfterFunc(ctx, client.Close)() // a produce request in flight ignores ctx
	f(ctx, client)
}

// create creates a topic with one partition.
func (s *site) create(topic string, minISR int, replicas ...int32) {
	s.withClient(10*time.Second, func(ctx context.Context, client *kgo.Client) {
		request := kmsg.NewPtrCreateTopicsRequest()
		request.Topics = []kmsg.CreateTopicsRequestTopic{{
			Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
			Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new(fmt.Sprint(minISR))}},
		}}
		_, err := request.RequestWith(ctx, client)
		s.Must(err)
	})
	s.await("topic "+topic, func() bool { return len(s.partitions()[topic].ISR) == len(replicas) })
}

// send writes one record to each topic, and returns the topics that have acknowledged it.
func (s *site) send(value string, topics ...string) (acknowledged []string) {
	var records []*kgo.Record
	for _, topic := range topics {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(value)})
	}
	s.withClient(4*time.Second, func(ctx context.Context, client *kgo.Client) {
		for _, r := range client.ProduceSync(ctx, records...) {
			if r.Err == nil {
				acknowledged = append(acknowledged, r.Record.Topic)
			}
		}
	})
	return acknowledged
}

// read returns the distinct values that consumers get.
func (s *site) read(topic string) (values []string) {
	s.withClient(30*time.Second, func(ctx context.Context, client *kgo.Client) {
		for _, r := range brokertest.FetchCommitted(ctx, client, topic) {
			values = append(values, string(r.Value))
		}
	})
	return slices.Compact(values)
}

// partitions returns each topic's partition in the newest metadata of a running node.
func (s *site) partitions() map[string]metadata.Partition {
	var newest *metadata.Image
	for _, id := range s.IDs() {
		if s.Node(id) != nil && (newest == nil || s.Internals(id).Image().Offset() > newest.Offset()) {
			newest = s.Internals(id).Image()
		}
	}
	all := map[string]metadata.Partition{}
	if newest != nil {
		for t := range newest.Topics() {
			all[t.Name] = t.Partitions[0]
		}
	}
	return all
}

// healthy reports whether every node runs and every replica is in sync.
func (s *site) healthy() bool {
	return !slices.ContainsFunc(s.Nodes, func(b *broker.Broker) bool { return b == nil || b.Ready() != nil }) &&
		!slices.ContainsFunc(slices.Collect(maps.Values(s.partitions())), func(p metadata.Partition) bool {
			return p.Leader == metadata.NoBroker || len(p.ISR) < len(p.Replicas)
		})
}

// holds reports whether a node's log of a topic contains a value.
func (s *site) holds(id int32, topic, value string) bool {
	disk, dir := s.Disk(id).CrashClone(vfs.CrashConfig{ProcessOnly: true}), brokertest.DataDir+"/"+topic+"-0"
	if _, err := disk.Stat(dir); err != nil {
		return false
	}
	for name, content := range brokertest.ReadDisk(s.T, disk, dir) {
		if path.Ext(name) == ".log" && bytes.Contains(content, []byte(value)) {
			return true
		}
	}
	return false
}

// copyMetadataLog follows the advice for a broker that has newer metadata than the stopped controller.
func (s *site) copyMetadataLog(from, to int32) error {
	disk := s.Disk(to)
	err := errors.Join(disk.RemoveAll(siteMetadataLog+".old"), disk.Rename(siteMetadataLog, siteMetadataLog+".old"))
	for name, content := range brokertest.ReadDisk(s.T, s.Disk(from).CrashClone(vfs.CrashConfig{ProcessOnly: true}), siteMetadataLog) {
		err = errors.Join(err, disk.MkdirAll(path.Dir(name), 0o755), checkpoint.WriteFile(disk, name, content))
	}
	return err
}

func (s *site) consentToDiscard(id int32, content string) error {
	return checkpoint.WriteFile(s.Disk(id), siteMetadataLog+"/discard-diverged", []byte(content))
}

func partitionsOf(topics ...string) kadm.TopicsSet {
	set := kadm.TopicsSet{}
	for _, topic := range topics {
		set.Add(topic, 0)
	}
	return set
}
