package broker

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/admin"
	"sluice/broker/internal/web/route"
	"sluice/broker/ssl"
	"sluice/replication/fetcher"
	"sluice/replication/transport"
	"sluice/storage/vfs"
)

// A slot is the part of a node that outlives a restart by the test controls. Each start creates a
// new Broker, called an incarnation. The first one is the caller's handle: its exported methods act
// on the current incarnation, through live.
type slot struct {
	controls   *Controls
	handle     *Broker
	current    atomic.Pointer[Broker] // the last incarnation that started; nil until one has
	instanceID string                 // random for each Start
	fs         vfs.FS
	admin      *admin.Server // nil if it is off
	adminAPI   *route.API

	chosenPorts   map[string][]string // the addresses bound for an address with port 0, in order
	followerDelay atomic.Pointer[followerDelay]
	starting      atomic.Bool // a restart is in progress

	// Guarded by Controls.turn.
	attempt *startAttempt // the last restart
	retired bool          // by Broker.Stop, for good

	failure struct {
		sync.Once
		happened chan struct{}
		err      error
	}
}

// live returns the current incarnation if b is the caller's handle, and otherwise b.
func (b *Broker) live() *Broker {
	if current := b.current.Load(); current != nil && b == b.handle {
		return current
	}
	return b
}

// startAttempt is a restart in the background.
type startAttempt struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error // set before done is closed
}

// up reports whether the node is running or starting.
func (s *slot) up() bool {
	if s.attempt != nil {
		select {
		case <-s.attempt.done:
		default:
			return true
		}
	}
	return s.current.Load().ready.Load()
}

// restart starts a new incarnation in the background, because it may have to wait for a quorum.
func (s *slot) restart() {
	ctx, cancel := context.WithCancel(context.Background())
	attempt := &startAttempt{cancel: cancel, done: make(chan struct{})}
	s.attempt = attempt
	config := s.handle.config
	config.bound = nil
	s.starting.Store(true)
	go func() {
		defer close(attempt.done)
		defer s.starting.Store(false)
		defer cancel()
		_, attempt.err = s.start(ctx, config, s.handle.static)
	}()
}

func (s *slot) awaitRestart(ctx context.Context) error {
	if s.attempt == nil {
		return nil
	}
	select {
	case <-s.attempt.done:
		return s.attempt.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// cancelRestart ends a restart in progress and returns the current incarnation.
func (s *slot) cancelRestart() *Broker {
	if s.attempt != nil {
		s.attempt.cancel()
		<-s.attempt.done
		s.attempt = nil
	}
	return s.current.Load()
}

// retire closes what outlives the incarnations.
func (s *slot) retire() error {
	already := s.retired
	if s.retired = true; already || s.admin == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return s.admin.Shutdown(ctx)
}

// listen binds a Kafka listener. After a restart, port 0 means the port that the node had before.
func (b *Broker) listen(address string) (net.Listener, error) {
	chosen := b.chosenPorts[address]
	if b != b.handle && len(chosen) > 0 {
		b.chosenPorts[address] = append(chosen[1:], chosen[0]) // listeners may share an address
		return b.config.listen(chosen[0])
	}
	l, err := b.config.listen(address)
	if err != nil {
		return nil, err
	}
	if host, free := strings.CutSuffix(address, ":0"); free {
		_, port, _ := net.SplitHostPort(l.Addr().String())
		b.chosenPorts[address] = append(chosen, host+":"+port)
	}
	b.controls.links.Listening(b.NodeID(), l.Addr().String())
	return l, nil
}

// dialPeer returns the dialer below TLS and SASL for other nodes; nil means plain TCP.
func (b *Broker) dialPeer() ssl.Dialer {
	dial := b.config.dial()
	if b.config.nodes < 2 {
		return dial
	}
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return b.controls.links.Dialer(b.NodeID(), dial)
}

// followerDelay is one setting of Controls.SlowFollower.
type followerDelay struct {
	delay    time.Duration
	replaced chan struct{}
}

func (s *slot) setFollowerDelay(delay time.Duration) {
	var next *followerDelay
	if delay > 0 {
		next = &followerDelay{delay, make(chan struct{})}
	}
	if previous := s.followerDelay.Swap(next); previous != nil {
		close(previous.replaced)
	}
}

// slowClient holds back the responses to a follower's fetches.
type slowClient struct {
	fetcher.Client
	slot *slot
}

func (c slowClient) Request(ctx context.Context, to transport.Node, request kmsg.Request) (kmsg.Response, error) {
	response, err := c.Client.Request(ctx, to, request)
	if slow := c.slot.followerDelay.Load(); slow != nil {
		select {
		case <-time.After(slow.delay):
		case <-slow.replaced:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return response, err
}
