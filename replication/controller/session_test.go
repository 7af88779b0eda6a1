package controller

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// A silent remote broker is fenced when its session expires; the local broker never is. A broker
// whose listeners all refuse connections is fenced once its heartbeat is overdue or another process
// registers with its id.
func TestRun_FencesASilentBroker(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	accept := func(context.Context) (net.Conn, error) { near, _ := net.Pipe(); return near, nil }
	refuse := func(context.Context) (net.Conn, error) { return nil, refused }
	lose := func(ctx context.Context) (net.Conn, error) { <-ctx.Done(); return nil, ctx.Err() }
	for _, test := range []struct {
		name        string
		one, two    func(context.Context) (net.Conn, error) // the outcome of dialing each listener
		rival       bool                                    // another process registers as the broker
		least, most time.Duration
	}{
		{"a process that stands still", accept, accept, false, 9 * time.Second, 10 * time.Second},
		{"a network that loses packets", lose, lose, false, 9 * time.Second, 10 * time.Second},
		{"one listener is closed", accept, refuse, false, 9 * time.Second, 10 * time.Second},
		{"nobody is there", refuse, refuse, false, 2250 * time.Millisecond, 3 * time.Second},
		{"it is there, and has a rival", accept, accept, true, 9 * time.Second, 10 * time.Second},
		{"it has been started again", refuse, refuse, true, 0, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fencesASilentBroker(t, func(ctx context.Context, _, address string) (net.Conn, error) {
					if address == "other:1" {
						return test.one(ctx)
					}
					return test.two(ctx)
				}, test.rival, test.least, test.most)
			})
		})
	}
}

func fencesASilentBroker(t *testing.T, dial func(ctx context.Context, network, address string) (net.Conn, error), rival bool, least, most time.Duration) {
	fsys := vfs.NewMem()
	format(t, fsys)
	o := options(t, fsys)
	o.NowMs = func() int64 { return time.Now().UnixMilli() }
	o.Dial, o.ProbeAfterMs = dial, 2250
	c, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	register(t, c, 1)
	other := kmsg.NewBrokerRegistrationRequest()
	other.Version, other.BrokerID, other.ClusterID, other.IncarnationID = 4, 2, testCluster, [16]byte{2}
	for i, name := range []string{"ONE", "TWO"} {
		listener := kmsg.NewBrokerRegistrationRequestListener()
		listener.Name, listener.Host, listener.Port = name, "other", uint16(1+i)
		other.Listeners = append(other.Listeners, listener)
	}
	other.LogDirs = [][16]byte{{8, 8}}
	for _, f := range features {
		feature := kmsg.NewBrokerRegistrationRequestFeature()
		feature.Name, feature.MinSupportedVersion, feature.MaxSupportedVersion = f.Name, f.Min, f.Max
		other.Features = append(other.Features, feature)
	}
	if _, err := c.Do(ctx, metadata.RegisterBroker(&other)); err != nil {
		t.Fatal(err)
	}
	beat := kmsg.NewBrokerHeartbeatRequest()
	b, _ := c.Image().Broker(2)
	beat.BrokerID, beat.BrokerEpoch, beat.CurrentMetadataOffset = 2, int64(b.Epoch), c.Image().Offset()
	if _, err := c.Do(ctx, metadata.BrokerHeartbeat(&beat)); err != nil {
		t.Fatal(err)
	}
	fenced := make(chan time.Time, 1)
	begin := time.Now()
	c.Subscribe(func(d *metadata.Delta) {
		if b, _ := d.Next.Broker(2); b.Fenced && len(fenced) == 0 {
			fenced <- time.Now()
		}
	})
	if rival {
		other.IncarnationID = [16]byte{3}
		resp, err := c.Do(ctx, metadata.RegisterBroker(&other))
		if err != nil || resp.(*kmsg.BrokerRegistrationResponse).ErrorCode != kerr.DuplicateBrokerRegistration.Code {
			t.Errorf("a rival gets %+v, %v", resp, err)
		}
	}
	if took := (<-fenced).Sub(begin); took < least || took > most {
		t.Errorf("fenced after %v", took)
	}
	<-time.After(time.Hour)
	if own, _ := c.Image().Broker(1); own.Fenced {
		t.Error("the node's own broker was fenced")
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if _, err := c.Do(context.Background(), createTopic("t", 1)); !errors.Is(err, ErrNotController) {
		t.Error(err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

// A paused leader detects from its clock that it has lost leadership. An operation that arrives
// first is rejected, and the node and the cluster continue.
func TestCluster_PausedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stop()
		static, ahead := []int32{1, 2, 3}, make([]atomic.Int64, 4)
		for _, id := range static {
			w.add(id, static, func(_ *FormatOptions, o *Options) {
				o.NowMs = func() int64 { return time.Now().UnixMilli() + ahead[id].Load() }
			})
		}
		for range 3 {
			leader := w.active()
			ahead[leader.id].Add(60_000)
			if _, err := leader.Do(t.Context(), noOp); !errors.Is(err, ErrNotController) {
				t.Errorf("node %d, which has stood still: %v", leader.id, err)
			}
			<-time.After(10 * time.Second)
		}
		leader := w.active()
		registerOn(t, leader)
		if err := w.create(leader, "a"); err != nil {
			t.Fatal(err)
		}
		w.settled("a")
	})
}

// A wall clock jump of an hour either way deposes no leader, fences no broker and delays no
// election. Only timestamps follow it.
func TestCluster_WallClockJumps(t *testing.T) {
	for _, by := range []time.Duration{time.Hour, -time.Hour} {
		t.Run(by.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				defer w.stop()
				var set atomic.Int64
				static := []int32{2, 3, 4} // not 1, which is the broker
				for _, id := range static {
					w.add(id, static, func(_ *FormatOptions, o *Options) {
						o.Machine.SessionTimeoutMs = 9000
						o.MonotonicMs, o.NowMs = o.NowMs, func() int64 { return time.Now().UnixMilli() + set.Load() }
					})
				}
				leader := w.active()
				registerOn(t, leader)
				set.Store(by.Milliseconds())
				<-time.After(2 * time.Second)
				if broker, _ := leader.Image().Broker(1); !leader.Active() || broker.Fenced {
					t.Fatalf("the leader leads: %t, a broker is fenced: %t", leader.Active(), broker.Fenced)
				}
				if err := w.create(leader, "a"); err != nil {
					t.Fatal(err)
				}
				for _, v := range ask[*kmsg.DescribeQuorumResponse](t, leader, describeQuorum()).Topics[0].Partitions[0].CurrentVoters {
					if ago := leader.o.NowMs() - v.LastFetchTimestamp; ago < 0 || ago > 2000 {
						t.Errorf("voter %d has fetched %d ms ago", v.ReplicaID, ago)
					}
				}
				w.isolate(leader.id, true)
				if err := w.create(w.active(), "b"); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}
