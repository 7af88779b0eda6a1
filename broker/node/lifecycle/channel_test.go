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
