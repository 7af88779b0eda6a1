package mirroring

// Which connection to the source serves each partition.

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/addon/mirror/status"
	"sluice/broker/service"
	"sluice/internal/clock"
	"sluice/internal/retry"
	"sluice/internal/wake"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/replication/metadata"
)

const (
	// A copier looks at its partitions this often while one of them waits for something.
	busyInterval = 100 * time.Millisecond
	idleInterval = time.Minute
	// Each look visits all partitions, so it is followed by this rest for each, up to longestRest. Without it,
	// a job that changes the metadata once for each partition would cost the square of their number.
	restPerPartition, longestRest = 50 * time.Microsecond, time.Second

	// A distant source gets another connection for each delayPerConnection of its round trip. By default Kafka
	// sends only about 200 kB on a connection in each round trip, whatever the network could carry.
	delayPerConnection = 10 * time.Millisecond
	maxConnections     = 8
)

// connectionID names one connection to a broker of the source.
type connectionID struct {
	broker int32
	number int
}

// router gives a copier's partitions to fetchers, under one definition. Each fetcher is an item of its queue,
// and is due for as long as it has partitions.
type router struct {
	o          *Options
	copier     *copier
	definition definition.Definition
	changed    wake.Signal // wakes the copier's goroutine
	queue      *service.Queue[*fetcher]
	schemas    *schemaWaits   // nil unless the mirror copies schemas
	running    sync.WaitGroup // the workers of both
	contacts   bool           // the definition is valid, and its goal contacts the source

	// Only the copier's goroutine uses these.
	sources    []*kgo.Client // by the number of a connection; empty until the first route
	fetchers   map[connectionID]*fetcher
	roundTrip  time.Duration // 0 until it has been measured
	assigned   map[int32]int // counts the copies that each broker of the source has been given
	remembered []string      // the source's brokers, as this router has last stored them
}

func newRouter(ctx context.Context, c *copier, d definition.Definition, changed wake.Signal) *router {
	r := &router{o: c.o, copier: c, definition: d, changed: changed, fetchers: map[connectionID]*fetcher{}, assigned: map[int32]int{}}
	r.queue = service.NewQueue(ctx, service.Work[*fetcher]{
		Name: func(f *fetcher) string {
			return fmt.Sprintf("fetch of mirror %s from broker %d", d.Name, f.connection.broker)
		},
		Handle: func(ctx context.Context, f *fetcher) (bool, error) {
			f.step(ctx)
			return true, nil // a failure belongs to the partitions, which pause and then get a new route
		},
		Then:    func(f *fetcher) { r.queue.Set(f, c.has(f.serves)) },
		Workers: func() int { return math.MaxInt }, // a fetch waits at the source, and must delay no other
		Backoff: func() retry.Policy { return backoff },
		Clock:   c.o.Clock, Go: r.running.Go, Log: c.o.Log,
	})
	if d.Source.Registry != nil {
		r.schemas = newSchemaWaits(ctx, c.o, d, r.running.Go)
	}
	return r
}

// close follows the end of the router's context.
func (r *router) close() {
	r.running.Wait()
	for _, source := range r.sources {
		source.Close()
	}
}

// run works until ctx ends. invalid says why the source must not be contacted, or is nil. changed
// follows the metadata.
func (c *copier) run(ctx context.Context, d definition.Definition, invalid error, changed wake.Signal) {
	r := newRouter(ctx, c, d, changed)
	defer r.close()
	r.contacts = invalid == nil && d.Goal.Contacts()
	var followed *metadata.Image // the last one that the copies match completely
	for ctx.Err() == nil {
		image := c.o.Image()
		if image != followed && c.follow(image) {
			followed = image
		}
		c.claim(ctx)
		c.seal(ctx)
		r.route(ctx)
		interval := idleInterval
		if image != followed || c.has(r.awaits) {
			interval = busyInterval
		}
		_ = clock.Sleep(ctx, c.o.Clock, c.rest()) // the loop notices the end of ctx
		service.After(interval).OrOn(changed).Wait(ctx, c.o.Clock)
	}
}

func (c *copier) rest() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return min(time.Duration(c.total)*restPerPartition, longestRest)
}

// awaits reports whether a partition needs the copier's goroutine before the metadata changes.
func (r *router) awaits(p *partitionCopy) bool {
	return !p.claimed || p.mark.Phase != mirror.Copying || r.lacksRoute(p)
}

func (r *router) lacksRoute(p *partitionCopy) bool {
	return r.contacts && p.claimed && p.mark.Phase == mirror.Copying && p.route == nil
}

// route asks the source for the leaders of the partitions that have none, and starts their fetchers.
func (r *router) route(ctx context.Context) {
	copies := r.copier.take(r.lacksRoute)
	if len(copies) == 0 {
		return
	}
	defer r.copier.release(copies)
	if err := r.widen(ctx, 1); err != nil { // such as a login file that this broker lacks
		r.copier.fail(atSource(err), copies...)
		return
	}
	names := map[string]bool{}
	for _, p := range copies {
		names[p.name] = true
	}
	view, err := describeSource(ctx, r.sources[0], slices.Collect(maps.Keys(names)))
	if err != nil {
		r.copier.fail(atSource(err), copies...)
		return
	}
	r.measure(ctx)
	for _, p := range copies {
		to, err := view.route(p) // only this goroutine changes the mark
		if err != nil {
			r.copier.fail(err, p)
			continue
		}
		r.assign(p, to)
	}
	if err := r.rememberBrokers(ctx); err != nil {
		r.o.Log.Debug("mirror cannot store the brokers of its source", zap.String("mirror", r.definition.Name), zap.Error(err))
	}
}

// measure times a request on a connection that is open already, and adds the connections that the result calls for.
func (r *router) measure(ctx context.Context) {
	if r.roundTrip > 0 {
		return
	}
	shortest := requestTimeout
	for range 3 { // one may open a connection to another broker
		began := r.o.Clock.Elapsed()
		if r.sources[0].Ping(ctx) != nil {
			return
		}
		shortest = min(shortest, r.o.Clock.Elapsed()-began)
	}
	r.roundTrip = max(shortest, 1)
	_ = r.widen(ctx, min(1+int(r.roundTrip/delayPerConnection), maxConnections)) // fewer connections only copy more slowly
}

// widen adds clients, since each has only one connection for the fetches from a broker.
func (r *router) widen(ctx context.Context, connections int) error {
	for len(r.sources) < connections {
		source, err := r.o.connectMirror(ctx, r.definition)
		if err != nil {
			return err
		}
		r.sources = append(r.sources, source)
	}
	return nil
}

func (v sourceView) route(c *partitionCopy) (*route, error) {
	t, err := v.original(c.name, c.mark)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == c.Index })
	if i < 0 {
		return nil, status.Recreated.Because("the source's topic has only %d partitions", len(t.Partitions))
	}
	p := &t.Partitions[i]
	if p.Leader < 0 {
		return nil, atSource(kerr.LeaderNotAvailable)
	}
	return &route{connection: connectionID{broker: p.Leader}, epoch: p.LeaderEpoch, topic: t.TopicID}, nil
}

// assign gives a copy the next of its broker's connections, in turn.
func (r *router) assign(p *partitionCopy, to *route) {
	id := &to.connection
	id.number = r.assigned[id.broker] % len(r.sources)
	r.assigned[id.broker]++
	if r.fetchers[*id] == nil {
		r.fetchers[*id] = newFetcher(r, *id)
	}
	// The route comes first. If the queue ignores Set because the fetcher is at work, Then sees the route.
	r.copier.setRoute(p, to)
	r.queue.Set(r.fetchers[*id], true)
}
