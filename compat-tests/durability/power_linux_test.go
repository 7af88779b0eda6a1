package durability

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice/broker/brokertest/newwork"
	"sluice/compat-tests/sluicetest"
)

var power = flag.Bool("power", false, "run TestPowerFailure, which needs root, loop devices, mkfs.ext4 and mkfs.xfs")

// TestPowerFailure cuts the power of all nodes at once, under load and on real file systems. The nodes must
// return by themselves and deliver new work. Everything that was acknowledged must survive. With
// sluice.sync.enable=false, that holds for what was on disk before the load.
func TestPowerFailure(t *testing.T) {
	if !*power {
		t.Skip("run make test-full PART=power")
	}
	if *seed == 0 {
		*seed = uint64(time.Now().UnixNano())
	}
	t.Logf("%d rounds, -seed %d", *rounds, *seed)
	variant := uint64(0)
	for _, fsType := range []string{"ext4", "xfs"} {
		for _, nodes := range []int{1, 3} {
			for _, syncs := range []bool{true, false} {
				variant++
				t.Run(fmt.Sprintf("%s/nodes=%d/sync=%t", fsType, nodes, syncs), func(t *testing.T) {
					s := startOnImages(t, fsType, nodes, syncs)
					s.play(rand.New(rand.NewPCG(*seed, variant)))
				})
			}
		}
	}
}

// A poweredSite is a cluster with an image for each node.
type poweredSite struct {
	*sluicetest.Cluster
	t      *testing.T
	images []*image
	syncs  bool
	sqs    string // the first node's endpoint
}

func startOnImages(t *testing.T, fsType string, nodes int, syncs bool) *poweredSite {
	s := &poweredSite{t: t, syncs: syncs}
	layout := sluicetest.Layout{Hosts: sluicetest.LoopbackHosts(t, nodes), Properties: []string{
		"log.cleaner.backoff.ms=100", "log.segment.delete.delay.ms=0",
		"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2", "share.coordinator.state.topic.num.partitions=2",
		// The members and transactions that a cut leaves behind end soon.
		"transaction.abort.timed.out.transaction.cleanup.interval.ms=500", "group.initial.rebalance.delay.ms=0",
		"group.consumer.min.heartbeat.interval.ms=500", "group.consumer.heartbeat.interval.ms=500",
		"group.consumer.min.session.timeout.ms=6000", "group.consumer.session.timeout.ms=6000",
		"group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500",
	}}
	for _, key := range []string{"offsets.topic", "transaction.state.log", "share.coordinator.state.topic"} {
		layout.Properties = append(layout.Properties, fmt.Sprintf("%s.replication.factor=%d", key, nodes))
	}
	for _, key := range []string{"transaction.state.log.min.isr", "share.coordinator.state.topic.min.isr"} {
		layout.Properties = append(layout.Properties, fmt.Sprintf("%s=%d", key, nodes/2+1))
	}
	if !syncs {
		layout.Properties = append(layout.Properties, "sluice.sync.enable=false")
	}
	for i := range layout.Hosts {
		s.images = append(s.images, newImage(t, fsType))
		layout.Hosts[i].Records = s.images[i].dir
	}
	s.sqs = sluicetest.FreeAddress(t)
	s.Cluster = sluicetest.NewCluster(t, layout)
	s.Nodes[0].Args = append(s.Nodes[0].Args, "--sqs", s.sqs)
	s.start()
	return s
}

func (s *poweredSite) start() {
	s.Launch()
	s.WaitReady()
	if out, code := sluicetest.Run(s.t, nil, "wait", "--in-sync", "--timeout", "50s", "-b", strings.Join(s.Bootstrap(), ",")); code != 0 {
		s.t.Fatalf("the cluster does not return by itself: %s", out)
	}
}

func (s *poweredSite) play(random *rand.Rand) {
	target := sluicetest.Reach(s.Bootstrap()...)
	target.SQS = s.sqs
	target.HTTP = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	work := sluicetest.BeginWork(s.t, target)
	counters := newCounters(s.t, s.Bootstrap())
	for round := range *rounds {
		for _, m := range s.images {
			m.sync()
		}
		s.cutUnderLoad(random, work.Work, counters)
		work.Audit()
		for _, c := range counters {
			c.verify(s.t, s.Bootstrap(), s.syncs)
		}
		if s.t.Failed() {
			s.t.Fatalf("after round %d, -seed %d", round+1, *seed)
		}
	}
	for _, c := range counters {
		s.t.Logf("%s: %d survive, and %d acknowledged ones were lost", c.name, c.durable, c.lost)
	}
}

// cutUnderLoad returns when the cluster runs again, and the load has ended.
func (s *poweredSite) cutUnderLoad(random *rand.Rand, work *newwork.Work, counters []*counter) {
	ctx, stop := context.WithCancel(s.t.Context())
	defer stop()
	var counting, working sync.WaitGroup
	working.Go(func() { work.Load(ctx) })
	for _, c := range counters {
		counting.Go(func() { c.count(ctx, s.t, s.Bootstrap()) })
	}
	for _, c := range counters {
		target := c.durable + 1 + random.Int64N(c.perRound)
		sluicetest.Until(s.t, 2*time.Minute, "more "+c.name, func() bool { return c.acknowledged.Load() >= target })
	}
	for _, p := range s.Nodes {
		p.Pause()
	}
	stop() // or the load would fill the lost offsets before the audit does
	counting.Wait()
	for i, p := range s.Nodes {
		s.images[i].cut(random)
		p.Kill()
		s.images[i].remount()
	}
	s.start()
	working.Wait()
}
