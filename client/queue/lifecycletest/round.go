// Package lifecycletest interleaves and interrupts the operations that create, start and delete a queue,
// for the tests of both modules. A seed chooses the operations, the order of their requests and the
// request at which one dies. Afterwards the queue must be missing, or deliver with the settings of a
// creator that was not refused.
package lifecycletest

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/queuewire"
)

// Cluster is the cluster under test.
type Cluster struct {
	NewClient func(...kgo.Opt) *kgo.Client
	Dial      func(ctx context.Context, network, address string) (net.Conn, error)
	HTTP      *http.Client
	// SQS has the HOST:PORT of each endpoint. The first is of this release.
	SQS []string
}

const (
	actorsPerRound = 5
	maxRunning     = 3
	maxBurst       = 6  // requests of one actor in a row
	deathOdds      = 14 // an actor dies after one in so many bursts
)

// A mix is the operations of a round. The checks can demand more of a narrow one.
type mix struct {
	effects   []effect
	beginOdds int // another actor begins instead of one in so many bursts
}

var mixes = []mix{
	{[]effect{creates}, 1},
	{[]effect{creates, sends, starts}, 2},
	{[]effect{creates, redefines, deletesQueue}, 3},
	{[]effect{creates, sends, deletesGroup, deletesTopic}, 8},
	{[]effect{creates, redefines, sends, starts, purges, deletesQueue, deletesGroup, deletesTopic}, 4},
}

// A round is the history of one queue name.
type round struct {
	Cluster
	t      *testing.T
	name   string
	random *rand.Rand // for the test's goroutine only
	kafka  *kgo.Client
	actors []*actor
	trace  []string
}

// An actor runs one operation, and stops before each request until the round lets it go on.
type actor struct {
	operation
	id       int
	endpoint string
	ctx      context.Context
	kill     context.CancelFunc
	kafka    *kgo.Client

	arrived chan kmsg.Key // the request at which it has stopped
	proceed chan struct{}
	done    chan struct{} // closed once err is set
	err     error
}

// Run plays and checks the round of a seed.
func (c Cluster) Run(t *testing.T, seed uint64) {
	r := &round{Cluster: c, t: t, name: fmt.Sprint("q", seed), random: rand.New(rand.NewPCG(seed, 0)), kafka: c.NewClient()}
	defer r.kafka.Close()
	if seed%2 == 0 { // creators then write only configs
		configs := map[string]*string{queuewire.DeleteOnAck: new("true")}
		r.must(errorOf(kadm.NewClient(r.kafka).CreateTopic(t.Context(), 1, -1, configs, r.name)))
	}
	r.play(mixes[seed%uint64(len(mixes))])
	r.check()
}

func (r *round) play(m mix) {
	var running []*actor
	for len(r.actors) < actorsPerRound || len(running) > 0 {
		mayBegin := len(r.actors) < actorsPerRound && len(running) < maxRunning
		if len(running) == 0 || mayBegin && r.random.IntN(m.beginOdds) == 0 {
			if a := r.begin(m); r.await(a) {
				running = append(running, a)
			}
			continue
		}
		i := r.random.IntN(len(running))
		if !r.advance(running[i]) {
			running = slices.Delete(running, i, i+1)
		}
	}
}

func (r *round) begin(m mix) *actor {
	choices := slices.DeleteFunc(slices.Clone(operations), func(o operation) bool {
		tooEarly := len(r.actors) == 0 && o.effect != creates && o.effect != redefines
		return tooEarly || !slices.Contains(m.effects, o.effect)
	})
	a := &actor{
		operation: choices[r.random.IntN(len(choices))], id: len(r.actors), endpoint: r.SQS[r.random.IntN(len(r.SQS))],
		arrived: make(chan kmsg.Key), proceed: make(chan struct{}), done: make(chan struct{}),
	}
	a.ctx, a.kill = context.WithCancel(r.t.Context())
	a.kafka = r.NewClient(kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := r.Dial(ctx, network, address)
		return gatedConn{conn, a}, err
	}))
	r.actors = append(r.actors, a)
	go func() {
		defer close(a.done)
		defer a.kafka.Close()
		defer a.kill()
		a.err = a.run(r, a)
	}()
	return a
}

// advance lets an actor send some requests, and reports whether it still runs.
func (r *round) advance(a *actor) bool {
	for range 1 + r.random.IntN(maxBurst) {
		select {
		case a.proceed <- struct{}{}:
		case <-a.done:
		}
		if !r.await(a) {
			return false
		}
	}
	if r.random.IntN(deathOdds) > 0 {
		return true
	}
	a.kill()
	<-a.done
	r.note(a, "dies")
	return false
}

// await reports whether an actor has stopped at a request, and has not ended.
func (r *round) await(a *actor) bool {
	select {
	case key := <-a.arrived:
		r.note(a, "is about to send "+key.Name())
		return true
	case <-a.done:
		r.note(a, fmt.Sprint("returns ", a.err))
		return false
	}
}

func (r *round) note(a *actor, event string) {
	r.trace = append(r.trace, fmt.Sprintf("%d (%s) %s", a.id, a.name, event))
}

func (r *round) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatalf("queue %s: %v, after:\n%s", r.name, err, strings.Join(r.trace, "\n"))
	}
}

type gatedConn struct {
	net.Conn
	actor *actor
}

// Write does not stop the requests that the Kafka client sends by itself, which a seed cannot order.
func (c gatedConn) Write(request []byte) (int, error) {
	a, key := c.actor, kmsg.Key(binary.BigEndian.Uint16(request[4:]))
	if key == kmsg.ApiVersions || key == kmsg.Metadata || key == kmsg.FindCoordinator || key == kmsg.GetTelemetrySubscriptions {
		return c.Conn.Write(request)
	}
	select {
	case a.arrived <- key:
	case <-a.ctx.Done():
		return 0, net.ErrClosed
	}
	select {
	case <-a.proceed:
		return c.Conn.Write(request)
	case <-a.ctx.Done():
		return 0, net.ErrClosed
	}
}
