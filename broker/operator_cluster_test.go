package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/testctl/links"
	"sluice/broker/ssl"
	"sluice/internal/broker/node/datadir"
	"sluice/internal/broker/testhook/standin"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

const (
	siteVoters      = 3
	siteMetadataLog = damageDataDir + "/__cluster_metadata-0"
)

// A site is a cluster as its operator sees it: machines that can be cut off, killed and lost, and whose
// start may never end. Nodes 1 to 3 are voters and brokers, and the others only brokers. Its methods take
// node ids.
type site struct {
	*diskCluster
	static   bool
	tunings  []tuning
	links    *links.Network
	machines map[int32]*machine
}

// A tuning changes the configs of a node.
type tuning func(id int32, configs map[string]string)

type machine struct {
	starting chan error // not nil from start until reap has seen the start end
	abort    context.CancelFunc
	started  *Broker // valid once starting has delivered
	exit     error   // why it last failed; cleared by start
	lost     bool    // its disk is gone, until replace
}

func newSite(t *testing.T, nodes int, static bool, tunings ...tuning) *site {
	s := &site{diskCluster: newDiskCluster(t, make([]*vfs.Mem, nodes)), static: static, tunings: tunings, links: links.New(), machines: map[int32]*machine{}}
	var voters []string
	for id := int32(1); id <= siteVoters; id++ {
		voters = append(voters, fmt.Sprintf("%d@%s:%s", id, s.controllerAddress(id), uuid.UUID{0: 1, 15: byte(id)}))
	}
	for _, id := range s.ids() {
		s.machines[id] = &machine{}
		s.links.Listening(id, s.brokerAddress(id))
		s.links.Listening(id, s.controllerAddress(id))
		s.format(id, strings.Join(voters, ","))
	}
	t.Cleanup(func() {
		s.kill(s.ids()...)
		time.Sleep(time.Minute) // a forwarded request outlives its node until it times out
	})
	s.run(s.ids()...)
	s.await("the first start", func() bool { return !slices.Contains(s.nodes, nil) })
	return s
}

func (s *site) ids() (ids []int32) {
	for i := range s.disks {
		ids = append(ids, int32(i+1))
	}
	return ids
}

func (*site) brokerAddress(id int32) string     { return fmt.Sprintf("node%d:%d", id, 9100+id) }
func (*site) controllerAddress(id int32) string { return fmt.Sprintf("node%d:%d", id, 9200+id) }

func (s *site) on(ctx context.Context, id int32) context.Context {
	route := func(dial ssl.Dialer) ssl.Dialer { return s.links.Dialer(id, dial) }
	return standin.With(ctx, standin.Hooks{Disk: s.disks[id-1], Route: route})
}

func (s *site) configOf(id int32) Config {
	c := s.config(int(id - 1))
	c.Dev = false
	c.Overrides = map[string]string{
		"node.id": fmt.Sprint(id), "process.roles": "broker", "listeners": "PLAINTEXT://" + s.brokerAddress(id),
		"controller.listener.names": "CONTROLLER", "auto.create.topics.enable": "false", "replica.lag.time.max.ms": "10000",
		"replica.fetch.wait.max.ms": "2000", "controller.quorum.retry.backoff.ms": "200",
	}
	if id <= siteVoters {
		c.Overrides["process.roles"] = "broker,controller"
		c.Overrides["listeners"] += ",CONTROLLER://" + s.controllerAddress(id)
		c.Overrides["controller.quorum.auto.join.enable"] = fmt.Sprint(!s.static)
	}
	var servers, voters []string
	for id := int32(1); id <= siteVoters; id++ {
		servers, voters = append(servers, s.controllerAddress(id)), append(voters, fmt.Sprintf("%d@%s", id, s.controllerAddress(id)))
	}
	if s.static {
		c.Overrides["controller.quorum.voters"] = strings.Join(voters, ",")
	} else {
		c.Overrides["controller.quorum.bootstrap.servers"] = strings.Join(servers, ",")
	}
	for _, tune := range s.tunings {
		tune(id, c.Overrides)
	}
	return c
}

// format gives a node a new disk. Without initial voters, a controller joins the existing quorum.
func (s *site) format(id int32, initialVoters string) {
	s.disks[id-1] = vfs.NewMem()
	c := s.configOf(id)
	loaded, err := c.load()
	s.must(err)
	f := datadir.Formatting{ClusterID: c.ClusterID}
	if !s.static && id <= siteVoters {
		f.InitialControllers, f.NoInitialControllers = initialVoters, initialVoters == ""
	}
	_, err = datadir.Format(s.disks[id-1], loaded, f)
	s.must(err)
}

func (s *site) stopped(id int32) bool { return s.nodes[id-1] == nil && s.machines[id].starting == nil }

// run begins to start the nodes that are stopped and not lost.
func (s *site) run(ids ...int32) {
	for _, id := range ids {
		m := s.machines[id]
		if !s.stopped(id) || m.lost {
			continue
		}
		ctx, abort := context.WithCancel(context.Background())
		ctx = s.on(ctx, id)
		starting, config := make(chan error, 1), s.configOf(id)
		m.starting, m.abort, m.exit = starting, abort, nil
		go func() {
			var err error
			m.started, err = Start(ctx, config)
			starting <- err
		}()
	}
}

// pass lets time pass, and notes the nodes that have started or failed.
func (s *site) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
	for _, id := range s.ids() {
		m := s.machines[id]
		if len(m.starting) > 0 {
			s.reap(id)
		}
		if b := s.nodes[id-1]; b != nil && b.Err() != nil {
			exit := b.Err()
			s.shutDown(id)
			m.exit = exit
		}
	}
}

func (s *site) reap(id int32) {
	m := s.machines[id]
	m.exit = <-m.starting
	m.abort()
	m.starting, s.nodes[id-1] = nil, m.started
}

// within reports whether a condition comes true in the given time.
func (s *site) within(limit time.Duration, condition func() bool) bool {
	for until := time.Now().Add(limit); !condition(); s.pass(500 * time.Millisecond) {
		if time.Now().After(until) {
			return false
		}
	}
	return true
}

func (s *site) await(what string, condition func() bool) {
	s.t.Helper()
	if !s.within(time.Minute, condition) {
		s.t.Fatalf("waited in vain for %s\n%s", what, s.describe())
	}
}

func (s *site) describe() string {
	var text strings.Builder
	for _, id := range s.ids() {
		m := s.machines[id]
		fmt.Fprintf(&text, "node %d: running %t, starting %t, exit %v\n", id, s.nodes[id-1] != nil, m.starting != nil, m.exit)
	}
	for name, p := range s.partitions() {
		fmt.Fprintf(&text, "%s: %+v\n", name, p)
	}
	return text.String() + s.logged()
}

// shutDown stops nodes cleanly, one after the other.
func (s *site) shutDown(ids ...int32) {
	for _, id := range ids {
		if m := s.machines[id]; m.starting != nil {
			m.abort()
			s.reap(id)
			m.exit = nil
		}
		if b := s.nodes[id-1]; b != nil {
			ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
			_ = b.Stop(ctx) // the hand-over fails without a quorum
			cancel()
			s.nodes[id-1] = nil
		}
	}
}

// kill stops nodes at the same instant. What they write or send from then on is lost.
func (s *site) kill(ids ...int32) {
	cut, frozen := map[int32]bool{}, map[int32]*vfs.Mem{}
	for _, id := range ids {
		cut[id] = s.links.Isolated(id)
		s.links.SetIsolated(id, true)
	}
	for _, id := range ids {
		frozen[id] = s.disks[id-1].CrashClone(vfs.CrashConfig{ProcessOnly: true})
	}
	s.shutDown(ids...)
	for _, id := range ids {
		s.disks[id-1] = frozen[id]
		s.links.SetIsolated(id, cut[id])
	}
}

func (s *site) lose(ids ...int32) {
	s.kill(ids...)
	for _, id := range ids {
		s.disks[id-1], s.machines[id].lost = vfs.NewMem(), true
	}
}

func (s *site) lost() []int32 {
	return slices.DeleteFunc(s.ids(), func(id int32) bool { return !s.machines[id].lost })
}

// replace starts new machines with the ids of the lost ones.
func (s *site) replace(ids ...int32) {
	for _, id := range ids {
		s.format(id, "")
		s.machines[id].lost = false
	}
	s.run(ids...)
}

// withClient runs f with a client that cannot reach the nodes that are cut off.
func (s *site) withClient(limit time.Duration, f func(context.Context, *kgo.Client)) {
	var seeds []string
	for _, id := range s.ids() {
		seeds = append(seeds, s.brokerAddress(id))
	}
	const outside = 0
	dial := s.links.Dialer(outside, s.network.DialContext)
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.DisableClientMetrics(), kgo.DisableIdempotentWrite(),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			return dial(ctx, network, address)
		}),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(500*time.Millisecond), kgo.ProduceRequestTimeout(2*time.Second))
	s.must(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), limit)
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
		s.must(err)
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
		for _, r := range s.consume(ctx, client, topic) {
			values = append(values, string(r.Value))
		}
	})
	return slices.Compact(values)
}

// partitions returns each topic's partition in the newest metadata of a running node.
func (s *site) partitions() map[string]metadata.Partition {
	var newest *metadata.Image
	for _, b := range s.nodes {
		if b != nil && (newest == nil || b.slot.Node().Image().Offset() > newest.Offset()) {
			newest = b.slot.Node().Image()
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
	return !slices.ContainsFunc(s.nodes, func(b *Broker) bool { return b == nil || b.Ready() != nil }) &&
		!slices.ContainsFunc(slices.Collect(maps.Values(s.partitions())), func(p metadata.Partition) bool {
			return p.Leader == metadata.NoBroker || len(p.ISR) < len(p.Replicas)
		})
}

// holds reports whether a node's log of a topic contains a value.
func (s *site) holds(id int32, topic, value string) bool {
	disk, dir := s.disks[id-1].CrashClone(vfs.CrashConfig{ProcessOnly: true}), damageDataDir+"/"+topic+"-0"
	if _, err := disk.Stat(dir); err != nil {
		return false
	}
	for name, content := range readDisk(s.t, disk, dir) {
		if path.Ext(name) == ".log" && bytes.Contains(content, []byte(value)) {
			return true
		}
	}
	return false
}

// copyMetadataLog follows the advice for a broker that has newer metadata than the stopped controller.
func (s *site) copyMetadataLog(from, to int32) error {
	disk := s.disks[to-1]
	err := errors.Join(disk.RemoveAll(siteMetadataLog+".old"), disk.Rename(siteMetadataLog, siteMetadataLog+".old"))
	for name, content := range readDisk(s.t, s.disks[from-1].CrashClone(vfs.CrashConfig{ProcessOnly: true}), siteMetadataLog) {
		err = errors.Join(err, disk.MkdirAll(path.Dir(name), 0o755), checkpoint.WriteFile(disk, name, content))
	}
	return err
}

func (s *site) consentToDiscard(id int32, content string) error {
	return checkpoint.WriteFile(s.disks[id-1], siteMetadataLog+"/discard-diverged", []byte(content))
}

func partitionsOf(topics ...string) kadm.TopicsSet {
	set := kadm.TopicsSet{}
	for _, topic := range topics {
		set.Add(topic, 0)
	}
	return set
}
