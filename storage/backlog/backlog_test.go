package backlog

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A disk runs rounds at a rate, in virtual time.
type disk struct {
	*Backlog
	rate    atomic.Int64 // bytes a second
	latency time.Duration
	stopped atomic.Bool
	running sync.WaitGroup
	wake    chan struct{}

	mu           sync.Mutex
	next         Round
	synced, most int64 // most is the largest backlog, in milliseconds of the disk
}

func onDisk(t *testing.T, rate int64, latency time.Duration, test func(d *disk)) {
	synctest.Test(t, func(*testing.T) {
		d := &disk{Backlog: New(), latency: latency, wake: make(chan struct{}, 1)}
		d.rate.Store(rate)
		go d.run()
		test(d)
		d.stopped.Store(true)
		d.running.Wait()
		close(d.wake)
		time.Sleep(time.Hour) // for the last rounds
		if left := d.bytes.Load(); left != 0 {
			t.Errorf("%d bytes are still counted", left)
		}
	})
}

func (d *disk) run() {
	for range d.wake {
		d.mu.Lock()
		r := d.next
		d.next = Round{}
		d.mu.Unlock()
		if r.Bytes == 0 {
			continue
		}
		time.Sleep(d.latency + time.Duration(r.Bytes)*time.Second/time.Duration(d.rate.Load()))
		d.mu.Lock()
		d.synced += r.Bytes
		d.mu.Unlock()
		d.Synced(r)
	}
}

func (d *disk) append(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.next.Bytes == 0 {
		d.next.Since = time.Now()
	}
	d.next.Bytes += bytes
	d.most = max(d.most, d.bytes.Load()*1000/d.rate.Load())
	d.Appended(bytes)
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// during returns the bytes that the disk syncs in a period, and its largest backlog.
func (d *disk) during(period time.Duration) (synced int64, most time.Duration) {
	d.mu.Lock()
	d.synced, d.most = 0, 0
	d.mu.Unlock()
	time.Sleep(period)
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.synced, time.Duration(d.most) * time.Millisecond
}

type waiter struct{ waits, givesUp atomic.Bool }

func (w *waiter) BeforeWait()   { w.waits.Store(true) }
func (w *waiter) GivesUp() bool { return w.givesUp.Load() }

// send appends a batch, and returns how long its admission has taken.
func (d *disk) send(s *Sender, bytes int) time.Duration {
	began := time.Now()
	a := d.Admit(s, bytes, &waiter{})
	d.append(int64(bytes))
	a.Done()
	return time.Since(began)
}

// flood starts connections that each send a batch after every pause.
func (d *disk) flood(connections, bytes int, pause time.Duration) {
	for range connections {
		d.running.Go(func() {
			for s := new(Sender); !d.stopped.Load(); time.Sleep(pause) {
				d.send(s, bytes)
			}
		})
	}
}

func TestBacklog_StaysNearASecondAndKeepsTheDiskBusy(t *testing.T) {
	for name, test := range map[string]struct {
		rate               int64
		latency, pause     time.Duration
		connections, bytes int
	}{
		"one connection":     {10 << 20, 5 * time.Millisecond, time.Millisecond, 1, 1 << 20},
		"many connections":   {10 << 20, 5 * time.Millisecond, time.Millisecond, 200, 1 << 20},
		"many light senders": {2 << 20, 5 * time.Millisecond, time.Second, 1000, 10 << 10},
		"a fast disk":        {2 << 30, time.Millisecond, time.Millisecond, 8, 1 << 20},
		"a distant disk":     {200 << 20, 50 * time.Millisecond, time.Millisecond, 4, 1 << 20},
	} {
		onDisk(t, test.rate, test.latency, func(d *disk) {
			d.flood(test.connections, test.bytes, test.pause)
			if synced, most := d.during(20 * time.Second); synced < 15*test.rate || most > 2500*time.Millisecond {
				t.Errorf("%s: the disk works for %d of 20 s, and is up to %v behind", name, synced/test.rate, most)
			}
		})
	}
}

func TestBacklog_FollowsADiskThatSlowsDown(t *testing.T) {
	onDisk(t, 100<<20, time.Millisecond, func(d *disk) {
		d.flood(2, 1<<20, time.Millisecond)
		time.Sleep(10 * time.Second)
		d.rate.Store(10 << 20)
		time.Sleep(30 * time.Second)
		if _, most := d.during(20 * time.Second); most > 2500*time.Millisecond {
			t.Errorf("the disk is up to %v behind", most)
		}
	})
}

func TestAdmit_NeverWaitsForADiskThatKeepsUp(t *testing.T) {
	onDisk(t, 1<<30, 5*time.Millisecond, func(d *disk) {
		d.flood(1, 1<<20, 2*time.Millisecond)
		time.Sleep(time.Second) // the first limit is low
		for s, i := new(Sender), 0; i < 1000; i++ {
			if waited := d.send(s, 1<<20); waited > 0 {
				t.Fatalf("batch %d waits %v", i, waited)
			}
			time.Sleep(5 * time.Millisecond)
		}
	})
}

func TestAdmit_FavorsThoseWhoSendLittle(t *testing.T) {
	// While the backlog is above its second limit, even the lightest sender waits for a round. Whether it
	// meets such a moment depends on the order in which the goroutines run.
	for bytes, want := range map[int]struct {
		longest time.Duration
		atOnce  int
	}{100: {2 * target, 20}, 100 << 10: {5 * time.Second, 0}} {
		onDisk(t, 4<<20, 5*time.Millisecond, func(d *disk) {
			d.flood(100, 1<<20, time.Millisecond) // each waits 25 s for its turn
			atOnce := 0
			for s, i := new(Sender), 0; i < 30; i++ {
				time.Sleep(time.Second)
				if waited := d.send(s, bytes); waited > want.longest {
					t.Errorf("a batch of %d bytes waits %v", bytes, waited)
				} else if waited == 0 {
					atOnce++
				}
			}
			if atOnce < want.atOnce {
				t.Errorf("only %d of 30 batches of %d bytes are admitted at once", atOnce, bytes)
			}
		})
	}
}

func TestAdmit_GetsItsTurnWhileFollowersFillTheBacklog(t *testing.T) {
	onDisk(t, 1<<20, 0, func(d *disk) {
		d.running.Go(func() {
			for ; !d.stopped.Load(); time.Sleep(2 * time.Second) {
				d.append(2 << 20)
			}
		})
		d.append(4 << 20)
		if waited := d.send(new(Sender), 1<<20); waited == 0 || waited > time.Minute {
			t.Errorf("it waits %v", waited)
		}
	})
}

func TestAdmit_EndsEarlyOnAStalledDisk(t *testing.T) {
	for _, givesUp := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b, w, began := New(), &waiter{}, time.Now()
			b.Appended(minLimit)
			time.AfterFunc(time.Second, func() { w.givesUp.Store(givesUp) })
			a := b.Admit(new(Sender), minLimit, w)
			a.Done()
			if stalled := time.Since(began) >= maxStall; !a.Early || !w.waits.Load() || stalled == givesUp || b.bytes.Load() != minLimit {
				t.Errorf("gives up %t: %+v after %v, with %d bytes left", givesUp, a, time.Since(began), b.bytes.Load())
			}
		})
	}
}

// No round follows an append that has failed.
func TestDone_PassesTheRoomOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New()
		time.AfterFunc(time.Second, b.Admit(new(Sender), minLimit, &waiter{}).Done)
		if b.Admit(new(Sender), minLimit, &waiter{}).Early {
			t.Error("the second batch waits in vain")
		}
	})
}
