// Package demo runs the clients of `sluice demo`: sample traffic, and the producers and consumers
// of the console's guided tour. They are ordinary Kafka clients, so faults and quotas affect them.
package demo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/registry/schemas"
	"sluice/broker/addon"
	"sluice/client"
)

// BrokerConfigs make failures visible within seconds, and keep the in-memory logs small.
func BrokerConfigs() map[string]string {
	const mebibyte = "1048576"
	return map[string]string{
		"replica.lag.time.max.ms": "5000", "broker.session.timeout.ms": "4000", "min.insync.replicas": "2",
		"leader.imbalance.check.interval.seconds": "20", "quota.window.num": "2",
		"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3",
		"share.coordinator.state.topic.num.partitions": "3",
		"offsets.topic.segment.bytes":                  mebibyte, "share.coordinator.state.topic.segment.bytes": mebibyte,
	}
}

// Demo is safe for concurrent use. Its routes fail until Start has been called.
type Demo struct {
	ctx     context.Context // ends with Stop
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu        sync.Mutex
	connect   []kgo.Opt              // set by Start
	clients   []*kgo.Client          // all that are open, for Stop to close
	admin     *kgo.Client            // nil before Start and after Stop
	producers map[string]*kgo.Client // of the tour; fixed by Start
	steps     map[string]*stepState  // those visited; replaced if a step's topic was deleted
}

// New returns a Demo that has not started.
func New() *Demo {
	d := &Demo{producers: map[string]*kgo.Client{}, steps: map[string]*stepState{}}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	return d
}

// Definition returns an add-on that offers d to the console of each node, which then serves the tour.
func (d *Demo) Definition() addon.Definition {
	return addon.Definition{Name: "demo", Parts: func(addon.Node) addon.Parts { return addon.Parts{Offer: d} }}
}

// Start creates the sample topics and schemas, and starts their traffic. ctx bounds only the start, and a
// nil dial means TCP.
func (d *Demo) Start(ctx context.Context, brokers []string, registryURL string, dial func(context.Context, string, string) (net.Conn, error)) error {
	registry, err := schemas.New(schemas.Options{
		URL: registryURL, HTTP: &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}},
	})
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.connect = []kgo.Opt{kgo.SeedBrokers(brokers...), kgo.Dialer(dial)}
	d.admin, err = d.newClientLocked("demo-admin")
	if err != nil {
		return err
	}
	for name, options := range tourProducers {
		d.producers[name], err = d.newClientLocked("tour-"+name, options...)
		if err != nil {
			return err
		}
	}
	return d.startTrafficLocked(ctx, registry)
}

// Stop closes all clients.
func (d *Demo) Stop() {
	d.cancel()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, client := range d.clients {
		d.running.Go(client.Close)
	}
	d.clients = nil
	d.admin = nil
	d.running.Wait()
}

func (d *Demo) newClientLocked(id string, options ...kgo.Opt) (*kgo.Client, error) {
	const retryAfter = 250 * time.Millisecond
	client, err := kgo.NewClient(slices.Concat(d.connect, options, []kgo.Opt{
		kgo.ClientID(id), kgo.WithContext(d.ctx), kgo.FetchMaxWait(time.Second),
		kgo.MetadataMinAge(retryAfter), kgo.RetryBackoffFn(func(int) time.Duration { return retryAfter }),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
	})...)
	if err == nil {
		d.clients = append(d.clients, client)
	}
	return client, err
}

// topic is a topic with the groups that read it.
type topic struct {
	name       string
	partitions int32
	groups     []group
}

type group struct {
	name    string
	members int
	share   bool
	work    time.Duration // per record
}

// closeLocked closes some of the clients.
func (d *Demo) closeLocked(clients []*kgo.Client) {
	var all sync.WaitGroup
	for _, client := range clients {
		all.Go(client.Close)
	}
	all.Wait()
	d.clients = slices.DeleteFunc(d.clients, func(c *kgo.Client) bool { return slices.Contains(clients, c) })
}

// createLocked creates a topic unless it exists.
func (d *Demo) createLocked(ctx context.Context, t topic) (created bool, err error) {
	configs := map[string]*string{"segment.bytes": new("1048576"), "retention.bytes": new("4194304")}
	_, err = kadm.NewClient(d.admin).CreateTopic(ctx, t.partitions, -1, configs, t.name)
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return false, fmt.Errorf("creating topic %s: %w", t.name, err)
	}
	return err == nil, nil
}

// A processor handles a record that a consumer received. Only share groups use its result.
type processor func(consumer string, r *kgo.Record) kgo.AckStatus

// consumeLocked starts the members of a topic's groups.
func (d *Demo) consumeLocked(ctx context.Context, t topic, process processor) (members []*kgo.Client, err error) {
	for _, g := range t.groups {
		options := []kgo.Opt{
			kgo.ConsumerGroup(g.name), kgo.HeartbeatInterval(time.Second), kgo.AutoCommitInterval(300 * time.Millisecond),
		}
		if g.share {
			options = []kgo.Opt{kgo.ShareGroup(g.name), kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict()}
			earliest := client.ConfigChange{Name: "share.auto.offset.reset", Value: new("earliest")}
			if err := client.AlterConfigs(ctx, d.admin, kmsg.ConfigResourceTypeGroupConfig, g.name, earliest); err != nil {
				return members, err
			}
		}
		for i := range g.members {
			id := fmt.Sprintf("%s-%d", g.name, i+1)
			client, err := d.newClientLocked(id, append(options, kgo.ConsumeTopics(t.name))...)
			if err != nil {
				return members, err
			}
			members = append(members, client)
			d.running.Go(func() { d.poll(client, id, g.work, process) })
		}
	}
	return members, nil
}

// poll runs until the client is closed. The client retries after errors, which a demo provokes.
func (d *Demo) poll(client *kgo.Client, id string, work time.Duration, process processor) {
	for d.ctx.Err() == nil {
		fetches := client.PollRecords(d.ctx, 1)
		if fetches.IsClientClosed() {
			return
		}
		fetches.EachRecord(func(r *kgo.Record) {
			d.pause(work)
			r.Ack(process(id, r))
		})
	}
}

// pause returns false if the demo stops first.
func (d *Demo) pause(duration time.Duration) bool {
	select {
	case <-time.After(duration):
		return true
	case <-d.ctx.Done():
		return false
	}
}
