package lifecycle

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/replication/transport"
)

// elections is a LeaderFinder with one leader for each epoch.
type elections struct {
	leaders []int32
	epoch   atomic.Int32
}

func (e *elections) Leader() (transport.Node, record.LeaderEpoch, bool) {
	epoch := e.epoch.Load()
	return transport.Node{ID: e.leaders[epoch]}, record.LeaderEpoch(epoch), true
}

// A retry at another controller must leave no copy of the request on its way to the old one. If the
// same controller is elected again, the connection stays, because other requests are using it.
func TestChannel_DisconnectsFromADeposedController(t *testing.T) {
	const self, old = 1, 2
	for next, want := range map[int32]bool{self: true, old: false} {
		synctest.Test(t, func(t *testing.T) {
			var disconnected atomic.Bool
			remote := transport.New(transport.Options{Log: zap.NewNop(), Dial: func(context.Context, string, string) (net.Conn, error) {
				ours, theirs := net.Pipe()
				go func() {
					_, _ = io.Copy(io.Discard, theirs) // The controller never responds.
					disconnected.Store(true)
				}()
				return ours, nil
			}})
			defer remote.Close()
			quorum := &elections{leaders: []int32{old, next}}
			channel := Channel{
				NodeID: self, Quorum: quorum, Remote: remote, AttemptTimeout: time.Minute, Log: zap.NewNop(),
				Local: func(_ context.Context, r kmsg.Request) (kmsg.Response, error) { return r.ResponseKind(), nil },
			}
			go func() { _, _ = channel.Request(t.Context(), kmsg.NewPtrDeleteTopicsRequest()) }()
			synctest.Wait()

			quorum.epoch.Add(1)
			time.Sleep(2 * leaderInterval)
			if got := disconnected.Load(); got != want {
				t.Errorf("node %d leads now: disconnected from node %d: %t, want %t", next, old, got, want)
			}
		})
	}
}

// The node's own controller waits for its disk, and so knows of no election.
func TestChannel_LeavesAStalledLocalController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const self, next = 1, 2
		dialed := make(chan string, 100)
		remote := transport.New(transport.Options{Log: zap.NewNop(), Dial: func(_ context.Context, _, address string) (net.Conn, error) {
			dialed <- address
			return nil, io.EOF
		}})
		defer remote.Close()
		quorum := &elections{leaders: []int32{next, self}}
		quorum.epoch.Store(1)
		leaders := &Leaders{Quorum: quorum}
		queued := make(chan kmsg.Request, 1)
		channel := Channel{
			NodeID: self, Quorum: leaders, Remote: remote, AttemptTimeout: time.Minute, Log: zap.NewNop(),
			Local: func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
				request.SetVersion(1)
				queued <- request
				<-ctx.Done()
				return nil, ctx.Err()
			},
		}
		own := kmsg.NewPtrBrokerHeartbeatRequest()
		go func() { _, _ = channel.Request(t.Context(), own) }()

		leaders.tell(&leaderHint{ID: next, Host: "earlier", Port: 1, Epoch: 0})
		time.Sleep(time.Second)
		leaders.tell(&leaderHint{ID: next, Host: "next", Port: 1, Epoch: 3})
		leaders.tell(&leaderHint{ID: next, Host: "late", Port: 1, Epoch: 2})
		time.Sleep(time.Second)
		if len(dialed) == 0 || <-dialed != "next:1" {
			t.Error("the request has not gone to the controller of the latest epoch")
		}
		if held := <-queued; held.GetVersion() != 1 || held == kmsg.Request(own) {
			t.Error("the retry or the caller can change the request that the stalled controller has yet to read")
		}
	})
}
