package mirroring

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/service"
	"sluice/internal/mirror"
	"sluice/internal/mirror/definition"
	"sluice/internal/wake"
	"sluice/replication/metadata"
)

const (
	// A link looks at its partitions this often while one of them waits for something.
	busyInterval = 100 * time.Millisecond
	idleInterval = time.Minute

	// A distant source gets another connection for each delayPerLane of its round trip. By default Kafka sends
	// only about 200 kB on a connection in each round trip, whatever the link could carry.
	delayPerLane = 10 * time.Millisecond
	maxLanes     = 8
)

// session is a link under one definition.
type session struct {
	*link
	definition definition.Definition
	changed    wake.Signal
	pullers    map[lane]bool  // the link's mutex guards it
	running    sync.WaitGroup // the pullers

	// Only the link's own goroutine uses these.
	sources   []*kgo.Client // by the number of a lane; empty if the source is not to be contacted
	roundTrip time.Duration // 0 until it has been measured
	assigned  map[int32]int // counts the copies that each broker of the source has been given
}

// lane is one connection to a broker of the source.
type lane struct {
	broker int32
	number int
}

func (l *link) run(ctx context.Context, d definition.Definition, invalid error, changed wake.Signal) {
	s := &session{link: l, definition: d, changed: changed, pullers: map[lane]bool{}, assigned: map[int32]int{}}
	if invalid == nil && d.Goal.Contacts() {
		s.widen(ctx, 1)
	}
	defer func() {
		for _, source := range s.sources {
			source.Close()
		}
	}()
	defer s.running.Wait()
	var followed *metadata.Image // the last one that the copies match completely
	for ctx.Err() == nil {
		image := l.o.Image()
		if image != followed && l.follow(image) {
			followed = image
		}
		l.claim(ctx)
		l.seal(ctx)
		s.route(ctx)
		interval := idleInterval
		if image != followed || s.waiting() {
			interval = busyInterval
		}
		service.After(interval).OrOn(changed).Wait(ctx, l.o.Clock)
	}
}

// waiting reports whether a partition needs the link's goroutine before the metadata changes.
func (s *session) waiting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.copies {
		if !c.claimed || c.mark.Phase != mirror.Copying || len(s.sources) > 0 && c.route == nil {
			return true
		}
	}
	return false
}

// route asks the source for the leaders of the partitions that have none, and starts their pullers.
func (s *session) route(ctx context.Context) {
	copies := s.take(func(c *partitionCopy) bool {
		return len(s.sources) > 0 && c.claimed && c.mark.Phase == mirror.Copying && c.route == nil
	})
	if len(copies) == 0 {
		return
	}
	defer s.release(copies)
	names := map[string]bool{}
	for _, c := range copies {
		names[c.name] = true
	}
	view, err := describeSource(ctx, s.sources[0], slices.Collect(maps.Keys(names)))
	if err != nil {
		s.fail(atSource(err), copies...)
		return
	}
	s.measure(ctx)
	for _, c := range copies {
		to, err := view.route(c) // only this goroutine changes the mark
		if err != nil {
			s.fail(err, c)
			continue
		}
		s.assign(ctx, c, to)
	}
}

// measure times a request on a connection that is open already, and adds the lanes that the result calls for.
func (s *session) measure(ctx context.Context) {
	if s.roundTrip > 0 {
		return
	}
	shortest := requestTimeout
	for range 3 { // one may open a connection to another broker
		began := s.o.Clock.Elapsed()
		if s.sources[0].Ping(ctx) != nil {
			return
		}
		shortest = min(shortest, s.o.Clock.Elapsed()-began)
	}
	s.roundTrip = max(shortest, 1)
	s.widen(ctx, min(1+int(s.roundTrip/delayPerLane), maxLanes))
}

// widen adds clients, since each has only one connection for the fetches from a broker.
func (s *session) widen(ctx context.Context, lanes int) {
	for len(s.sources) < lanes {
		source, err := s.o.connect(ctx, s.definition.Source)
		if err != nil { // the supervisor reports it
			return
		}
		s.sources = append(s.sources, source)
	}
}

func (v sourceView) route(c *partitionCopy) (*route, error) {
	t, err := v.original(c.name, c.mark)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == c.index })
	if i < 0 {
		return nil, mirror.Recreated.Because("the source's topic has only %d partitions", len(t.Partitions))
	}
	p := &t.Partitions[i]
	if p.Leader < 0 {
		return nil, atSource(kerr.LeaderNotAvailable)
	}
	return &route{lane: lane{broker: p.Leader}, epoch: p.LeaderEpoch, topic: t.TopicID}, nil
}

// assign gives a copy the next of its broker's lanes, in turn.
func (s *session) assign(ctx context.Context, c *partitionCopy, to *route) {
	to.number = s.assigned[to.broker] % len(s.sources)
	s.assigned[to.broker]++
	s.mu.Lock()
	defer s.mu.Unlock()
	c.route = to
	if !s.pullers[to.lane] {
		s.pullers[to.lane] = true
		p := &puller{
			session: s, lane: to.lane, source: s.sources[to.number], roundTrip: s.roundTrip,
			fetchBytes: minFetchBytes, maxFetchBytes: maxFetchBytes / len(s.sources),
		}
		s.running.Go(func() { p.run(ctx) })
	}
}
