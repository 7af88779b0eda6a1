package service

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/internal/clock"
	"sluice/internal/wake"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

func caughtUp(context.Context) error { return nil }

func newFrame(t *testing.T, c clock.Clock) (*Frame, *observer.ObservedLogs) {
	core, logs := observer.New(zap.InfoLevel)
	f := New(Options{CatchUp: caughtUp, Clock: c, Log: zap.New(core)})
	t.Cleanup(func() { f.Stop(context.Background()) })
	return f, logs
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestStep_IsDueAfterItsTimeOrSignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodeClock, signal := clock.NewAdjustable(), wake.NewSignal()
		f, _ := newFrame(t, nodeClock)
		plan := []Due{After(time.Hour), On(signal), After(time.Hour).OrOn(signal), {}}
		var steps atomic.Int32
		f.Start(Service{Delay: time.Minute, Step: func(context.Context) (Due, error) {
			return plan[steps.Add(1)-1], nil
		}})
		for i, event := range []struct {
			do   func()
			want int32
		}{
			{func() {}, 0},
			{func() { nodeClock.Advance(time.Minute) }, 1},
			{func() { nodeClock.Advance(time.Hour) }, 2},
			{func() { nodeClock.Advance(time.Hour) }, 2},
			{signal.Notify, 3},
			{signal.Notify, 4},
			{func() { nodeClock.Advance(time.Hour) }, 4},
		} {
			synctest.Wait()
			event.do()
			synctest.Wait()
			if steps.Load() != event.want {
				t.Fatalf("%d steps after event %d, want %d", steps.Load(), i, event.want)
			}
		}
	})
}

func TestFailure_IsRetriedReportedAndLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, logs := newFrame(t, clock.System())
		began := time.Now()
		var steps atomic.Int32
		f.Start(Service{Name: "flaky", Step: func(context.Context) (Due, error) {
			steps.Add(1)
			if time.Since(began) < 15*time.Minute {
				return Due{}, errors.New(strings.Repeat("é", 1000))
			}
			return Due{}, nil
		}})
		pass(0)
		if logs.Len() != 0 {
			t.Errorf("a single failure is logged: %v", logs.All())
		}
		pass(time.Minute)
		want := []Status{{Name: "flaky", Error: strings.Repeat("é", maxErrorRunes), FailingMs: 60_000}}
		if got := f.Statuses(); !slices.Equal(got, want) || steps.Load() < 8 || steps.Load() > 11 {
			t.Errorf("%d steps in a minute, statuses %v", steps.Load(), got)
		}
		pass(time.Hour)
		if got := f.Statuses(); !slices.Equal(got, []Status{{Name: "flaky"}}) {
			t.Errorf("statuses after the recovery: %v", got)
		}
		if logs.FilterMessageSnippet("is failing").Len() != 2 || logs.FilterMessageSnippet("has recovered").Len() != 1 {
			t.Errorf("want the failure, one reminder and the recovery: %v", logs.All())
		}
	})
}

func TestStop_EndsServicesInReverse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, logs := newFrame(t, clock.System())
		var ended []string
		start := func(name string, lingers time.Duration) {
			f.Start(Service{End: func() { ended = append(ended, name) }, Step: func(ctx context.Context) (Due, error) {
				<-ctx.Done()
				time.Sleep(lingers)
				return Due{}, ctx.Err()
			}})
		}
		start("first", 0)
		start("second", time.Second)
		synctest.Wait()
		f.Stop(t.Context())
		start("late", 0)
		f.Stop(t.Context())
		if !slices.Equal(ended, []string{"second", "first"}) || len(f.Statuses()) > 0 || logs.Len() > 0 {
			t.Errorf("ended %v, statuses %v, logged %v", ended, f.Statuses(), logs.All())
		}
	})
}

func TestStop_LeavesAStuckStepBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := newFrame(t, clock.System())
		disk, ended := make(chan struct{}), make(chan struct{})
		defer close(disk)
		f.Start(Service{End: func() { close(ended) }, Step: func(context.Context) (Due, error) { return Due{}, nil }})
		f.Start(Service{Step: func(context.Context) (Due, error) {
			<-disk
			return Due{}, nil
		}})
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		f.Stop(ctx)
		select {
		case <-ended:
		case <-time.After(time.Hour):
			t.Error("the service before the stuck one goes on")
		}
	})
}

// handOver is a cluster whose metadata says only which node has the turn, or that none has.
type handOver struct {
	t      *testing.T
	mu     sync.Mutex
	random *rand.Rand
	log    []*metadata.Image // what the controller has committed
	owners sync.Map          // of each image
	quorum bool              // whether CatchUp can succeed
}

type member struct {
	*handOver
	id      metadata.BrokerID
	frame   *Frame
	applied int  // the length of the part of the log that the frame has seen
	mustSee int  // the length of the log when the node last gained the turn
	working bool // in a step
	inTurn  bool // a step has run since the last End
	steps   int
}

func (h *handOver) commitLocked(owner metadata.BrokerID) {
	image := new(metadata.Image)
	h.owners.Store(image, owner)
	h.log = append(h.log, image)
}

func (h *handOver) placement(image *metadata.Image, self metadata.BrokerID) bool {
	owner, _ := h.owners.Load(image)
	return owner == self
}

func (m *member) applyLocked(upTo int) {
	for ; m.applied < upTo; m.applied++ {
		had := m.applied > 0 && m.placement(m.log[m.applied-1], m.id)
		if !had && m.placement(m.log[m.applied], m.id) {
			m.mustSee = len(m.log)
		}
		m.frame.Apply(m.log[m.applied])
	}
}

func (m *member) catchUp(context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.quorum {
		return errors.New("no quorum")
	}
	m.applyLocked(len(m.log))
	return nil
}

func (m *member) step(ctx context.Context) (Due, error) {
	m.mu.Lock()
	switch {
	case m.working:
		m.t.Errorf("two steps overlap on node %d", m.id)
	case ctx.Err() == nil && !m.placement(m.log[m.applied-1], m.id):
		m.t.Errorf("node %d steps without the turn", m.id)
	case ctx.Err() == nil && m.applied < m.mustSee:
		m.t.Errorf("node %d steps at %d, before it has caught up to %d", m.id, m.applied, m.mustSee)
	}
	m.working = true
	m.inTurn = true
	m.steps++
	lasts, fails := time.Duration(m.random.IntN(3000))*time.Millisecond, m.random.IntN(4) == 0
	m.mu.Unlock()

	time.Sleep(lasts) // it is slow to notice a cancellation
	m.mu.Lock()
	defer m.mu.Unlock()
	m.working = false
	if fails {
		return Due{}, errors.New("failed")
	}
	return After(time.Second), nil
}

func (m *member) end() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.working {
		m.t.Errorf("a turn ends during a step on node %d", m.id)
	}
	m.inTurn = false
}

// TestHandOver moves a turn between nodes that apply the metadata late. A node steps only with the turn,
// after it has caught up, and never twice at once. In the end exactly the owner works.
func TestHandOver(t *testing.T) {
	for seed := range uint64(200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { playHandOver(t, seed) })
		})
	}
}

func playHandOver(t *testing.T, seed uint64) {
	const nodes = 3
	h := &handOver{t: t, random: rand.New(rand.NewPCG(seed, 1)), quorum: true}
	var members []*member
	for id := range metadata.BrokerID(nodes) {
		m := &member{handOver: h, id: id}
		m.frame = New(Options{Self: id, CatchUp: m.catchUp, Clock: clock.System(), Log: zap.NewNop()})
		m.frame.Start(Service{Where: h.placement, Step: m.step, End: m.end})
		t.Cleanup(func() { m.frame.Stop(context.Background()) })
		members = append(members, m)
	}
	events := rand.New(rand.NewPCG(seed, 2))
	for range 100 {
		h.mu.Lock()
		switch m := members[events.IntN(nodes)]; events.IntN(4) {
		case 0:
			h.commitLocked(metadata.BrokerID(events.IntN(nodes + 1)))
		case 1:
			h.quorum = !h.quorum
		default:
			m.applyLocked(m.applied + events.IntN(len(h.log)-m.applied+1))
		}
		h.mu.Unlock()
		pass(time.Duration(events.IntN(1000)) * time.Millisecond)
	}

	h.mu.Lock()
	h.quorum = true
	h.commitLocked(1)
	for _, m := range members {
		m.applyLocked(len(h.log))
		m.steps = 0
	}
	h.mu.Unlock()
	pass(time.Minute)
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range members {
		owns := m.id == 1
		if m.inTurn != owns || m.steps > 0 != owns || len(m.frame.Statuses()) > 0 != owns {
			t.Errorf("node %d in the end: in a turn %v, %d steps, statuses %v", m.id, m.inTurn, m.steps, m.frame.Statuses())
		}
	}
}

func TestOneBroker_PassesOverThoseThatCannot(t *testing.T) {
	m := metadata.NewMachine(metadata.Settings{})
	for id, rack := range []string{"kafka", "unable", "fenced", "able", "able"} {
		registration := &logrecord.RegisterBrokerRecord{BrokerID: int32(id), Rack: &rack, Fenced: rack == "fenced"}
		if rack != "kafka" {
			registration.Features = []logrecord.FeatureRange{{Name: owntopic.SealFeature}}
		}
		if err := m.Replay(int64(id), registration); err != nil {
			t.Fatal(err)
		}
	}
	image := m.Publish(metadata.NoBroker).Next
	ifAble := OneBrokerThat(func(b *metadata.Broker) bool { return b.Rack == "able" || b.Rack == "fenced" })
	for id := range metadata.BrokerID(5) {
		if OneBroker(image, id) != (id == 1) || ifAble(image, id) != (id == 3) {
			t.Errorf("broker %d has the turn: %t, and among the able: %t", id, OneBroker(image, id), ifAble(image, id))
		}
	}
}
