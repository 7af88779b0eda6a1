package liveness

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/isr"
	"sluice/replication/metadata"
)

const (
	timeoutMs = 2000
	sessionMs = 9000
	stepMs    = 10
	epoch     = 7
)

type id = metadata.BrokerID

// cluster runs detectors on brokers that are numbered from 1. Broker 1 is the active controller, and carries
// out its own decisions at once. A message takes no time, and a lost one fails after the timeout.
type cluster struct {
	t         *testing.T
	nowMs     int64
	machine   *metadata.Machine
	image     *metadata.Image
	detectors map[id]*Detector
	decisions map[id]Decision
	timeouts  map[int64][]func()
	lateMs    int64 // after which a lost message fails, if not the timeout
	sent      int
	fencings  []id

	stopped  map[id]bool
	closed   map[id]bool // it does not listen as a broker
	applied  map[id]int64
	overdue  map[id][]id
	drops    func(from, to id, toBroker bool) bool
	answerer map[id]id // who has a broker's address instead
}

// newCluster has a partition for each list of replicas, all in sync.
func newCluster(t *testing.T, brokers, voters id, partitions ...[]int32) *cluster {
	c := &cluster{
		t: t, machine: metadata.NewMachine(metadata.Settings{}), detectors: map[id]*Detector{}, decisions: map[id]Decision{}, timeouts: map[int64][]func(){},
		stopped: map[id]bool{}, closed: map[id]bool{}, applied: map[id]int64{}, overdue: map[id][]id{}, answerer: map[id]id{},
	}
	c.heal()
	var ids []id
	for n := range voters {
		ids = append(ids, n+1)
	}
	for n := id(1); n <= brokers; n++ {
		c.replay(&logrecord.RegisterBrokerRecord{BrokerID: int32(n), BrokerEpoch: epoch, EndPoints: []logrecord.Endpoint{{Name: "B", Host: fmt.Sprint("h", n), Port: 9092}}})
		c.detectors[n] = New(Settings{ID: n, TimeoutMs: timeoutMs, SessionMs: sessionMs, Listener: "B"})
		c.detectors[n].SetVoters(ids, 0)
	}
	c.replay(&logrecord.TopicRecord{Name: "t", TopicID: uuid.UUID{1}})
	for i, replicas := range partitions {
		p := logrecord.NewPartitionRecord()
		p.TopicID, p.PartitionID, p.Replicas, p.ISR, p.Leader = uuid.UUID{1}, int32(i), replicas, replicas, replicas[0]
		p.Directories = make([]uuid.UUID, len(replicas))
		c.replay(p)
	}
	c.run(2 * timeoutMs)
	return c
}

var all = []int32{1, 2, 3}

func (c *cluster) replay(r logrecord.ClusterRecord) {
	if err := c.machine.Replay(c.machine.NextOffset(), r); err != nil {
		c.t.Fatal(err)
	}
	c.image = c.machine.Publish(1).Next
}

func (c *cluster) setFenced(n id, fenced bool) {
	change := map[bool]int8{true: 1, false: -1}[fenced]
	c.replay(&logrecord.BrokerRegistrationChangeRecord{BrokerID: int32(n), BrokerEpoch: epoch, Fenced: change})
}

// setISR changes partition 0.
func (c *cluster) setISR(inSync, eligible []int32) {
	change := logrecord.NewPartitionChangeRecord()
	change.TopicID, change.PartitionID, change.ISR, change.EligibleLeaderReplicas = uuid.UUID{1}, 0, inSync, eligible
	c.replay(change)
}

func (c *cluster) heal() { c.drops = func(id, id, bool) bool { return false } }

func (c *cluster) breakLink(a, b id) {
	c.drops = func(from, to id, _ bool) bool { return from == a && to == b || from == b && to == a }
}

func (c *cluster) blockPort(n id) {
	c.drops = func(_, to id, toBroker bool) bool { return to == n && toBroker }
}

func (c *cluster) cutOff(n id) {
	c.drops = func(from, to id, _ bool) bool { return from == n || to == n }
}

// run returns what the controller has decided in the end, such as "2 yields, 3 gone".
func (c *cluster) run(ms int64) string {
	for range ms / stepMs {
		c.nowMs += stepMs
		for _, fail := range c.timeouts[c.nowMs] {
			fail()
		}
		for n := range id(len(c.detectors)) {
			c.step(n + 1)
		}
	}
	var excluded []string
	for n := id(1); int(n) <= len(c.detectors); n++ {
		if slices.ContainsFunc(c.decisions[1].Fenced, func(e metadata.Exclusion) bool { return e.ID == n }) {
			excluded = append(excluded, fmt.Sprint(n, map[bool]string{true: " gone", false: " fenced"}[c.detectors[1].judge.members[n].isMissing(c.nowMs)]))
		} else if c.decisions[n].Verdict.Yield {
			excluded = append(excluded, fmt.Sprint(n, " yields"))
		}
	}
	return strings.Join(excluded, ", ")
}

func (c *cluster) expect(ms int64, want string) {
	c.t.Helper()
	if got := c.run(ms); got != want {
		c.t.Fatalf("after %d ms: got %q, want %q", ms, got, want)
	}
}

func (c *cluster) step(n id) {
	d := c.detectors[n]
	if c.stopped[n] || d.NextMs() > c.nowMs {
		return
	}
	applied, behind := c.applied[n]
	if !behind {
		applied = c.image.Offset()
	}
	before := c.decisions[n].Fenced
	c.decisions[n] = d.Tick(View{
		Image: c.image, MinInSync: func(string) int { return isr.Unset }, Epoch: epoch, Listening: !c.closed[n], AppliedOffset: applied, Overdue: c.overdue[n],
	}, c.nowMs)
	for _, e := range c.decisions[n].Pulses {
		c.deliver(d, e)
	}
	if n == 1 {
		c.carryOut(before, c.decisions[n].Fenced)
	}
}

func (c *cluster) deliver(d *Detector, e Envelope) {
	c.sent++
	other, misrouted := c.answerer[e.To]
	switch {
	case c.stopped[e.To] || c.drops(d.ID, e.To, e.ToBroker):
		atMs := c.nowMs + cmp.Or(c.lateMs, timeoutMs)
		c.timeouts[atMs] = append(c.timeouts[atMs], func() { d.Failed(e, Failure{}, c.nowMs) })
	case !e.ToBroker:
		d.Replied(e, c.detectors[e.To].Receive(c.image, e.Pulse, c.nowMs), c.nowMs)
	case c.closed[e.To]:
		d.Failed(e, Failure{Cause: "refused", Refused: true}, c.nowMs)
	case misrouted:
		d.Replied(e, Answer(other, c.image, e.Pulse), c.nowMs)
	default:
		d.Replied(e, Answer(e.To, c.image, e.Pulse), c.nowMs)
	}
}

func (c *cluster) carryOut(before, now []metadata.Exclusion) {
	for _, e := range before {
		if !slices.ContainsFunc(now, func(still metadata.Exclusion) bool { return still.ID == e.ID }) {
			c.setFenced(e.ID, false)
		}
	}
	for _, e := range now {
		if isUnfenced(c.image, e.ID) {
			c.setFenced(e.ID, true)
			c.fencings = append(c.fencings, e.ID)
		}
	}
}

func TestVerdict(t *testing.T) {
	stop := func(ids ...id) func(*cluster) {
		return func(c *cluster) {
			for _, n := range ids {
				c.stopped[n] = true
			}
		}
	}
	for name, test := range map[string]struct {
		brokers, voters id
		partitions      [][]int32
		fault           func(*cluster)
		want            string
	}{
		"a frozen broker":                  {3, 3, [][]int32{all, {3}}, stop(3), "3 gone"},
		"two of five":                      {5, 5, nil, stop(4, 5), "4 gone, 5 gone"},
		"most brokers":                     {7, 3, nil, stop(4, 5, 6, 7), ""},
		"with a single voter":              {3, 1, nil, stop(3), "3 gone"},
		"a link between plain brokers":     {3, 3, [][]int32{all}, func(c *cluster) { c.breakLink(2, 3) }, "3 fenced"},
		"a link to the controller":         {3, 3, [][]int32{all}, func(c *cluster) { c.breakLink(1, 2) }, "2 gone"},
		"a blocked port":                   {3, 3, [][]int32{all}, func(c *cluster) { c.blockPort(2) }, "2 fenced"},
		"the controller's port":            {3, 3, [][]int32{all}, func(c *cluster) { c.blockPort(1) }, "1 fenced"},
		"a port of a new cluster":          {3, 3, nil, func(c *cluster) { c.blockPort(2) }, "2 fenced"},
		"the address of another broker":    {3, 3, [][]int32{all}, func(c *cluster) { c.answerer[2] = 3 }, "2 fenced"},
		"a partition needs the broker":     {3, 3, [][]int32{all, {2}}, func(c *cluster) { c.blockPort(2) }, "2 yields"},
		"a partition needs the controller": {3, 3, [][]int32{all, {1}}, func(c *cluster) { c.blockPort(1) }, "1 yields"},
		"a partition needs one end":        {3, 3, [][]int32{all, {3}}, func(c *cluster) { c.breakLink(2, 3) }, "2 fenced"},
		"all partitions need the broker":   {3, 3, [][]int32{{2}}, func(c *cluster) { c.blockPort(2) }, ""},
		"two brokers without replication":  {2, 1, nil, func(c *cluster) { c.blockPort(2) }, ""},
		"two brokers with replication":     {2, 1, [][]int32{{1, 2}}, func(c *cluster) { c.blockPort(2) }, "2 fenced"},
		"a broker that starts or stops":    {3, 3, [][]int32{all}, func(c *cluster) { c.closed[2] = true }, ""},
		"a broker reaches no port": {3, 3, [][]int32{all}, func(c *cluster) {
			c.drops = func(from, _ id, toBroker bool) bool { return from == 2 && toBroker }
		}, "2 fenced"},
		"one broker misses one port": {3, 3, [][]int32{all}, func(c *cluster) {
			c.drops = func(from, to id, toBroker bool) bool { return from == 3 && to == 2 && toBroker }
		}, "2 fenced"},
		"one broker misses the controller's port": {3, 3, [][]int32{all}, func(c *cluster) {
			c.drops = func(from, to id, toBroker bool) bool { return from == 2 && to == 1 && toBroker }
		}, "1 fenced"},
		"a leader whose ISR lacks the third replica": {3, 3, [][]int32{all}, func(c *cluster) { c.setISR([]int32{2, 1}, nil); c.blockPort(2) }, "2 yields"},
		"a leader that is left alone":                {3, 3, [][]int32{all}, func(c *cluster) { c.setISR([]int32{2}, []int32{1}); c.blockPort(2) }, "2 fenced"},
		"the only complete replica":                  {3, 3, [][]int32{all}, func(c *cluster) { c.setISR([]int32{2}, nil); c.blockPort(2) }, ""},
		"all broker ports":                           {3, 3, [][]int32{all}, func(c *cluster) { c.drops = func(_, _ id, toBroker bool) bool { return toBroker } }, ""},
		"a broker misses only the voters": {4, 3, nil, func(c *cluster) {
			c.drops = func(from, _ id, toBroker bool) bool { return from == 4 && !toBroker }
		}, ""},
		"the last link of a quorum": {3, 3, [][]int32{all}, func(c *cluster) {
			c.stopped[3] = true
			c.setFenced(3, true)
			c.breakLink(1, 2)
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, test.brokers, test.voters, test.partitions...)
			test.fault(c)
			c.expect(timeoutMs*3/4-stepMs, "")
			c.expect(timeoutMs*3/4, test.want)
			c.expect(10*timeoutMs, test.want)
			if len(c.fencings) != strings.Count(test.want, "fenced")+strings.Count(test.want, "gone") {
				t.Errorf("fenced %v", c.fencings)
			}
		})
	}
}

func TestVerdict_TakesTheLongerTimeout(t *testing.T) {
	c := newCluster(t, 3, 3, all)
	c.detectors[3].TimeoutMs = 8000
	c.run(8000)
	c.stopped[3] = true
	c.expect(7000, "")
	c.expect(2000, "3 gone")
}

func TestVerdict_NamesTheLink(t *testing.T) {
	c := newCluster(t, 3, 3, all)
	c.breakLink(2, 3)
	c.run(2 * timeoutMs)
	if got, want := fmt.Sprint(c.decisions[3].Verdict.Reason, c.detectors[1].Broken(c.image, c.nowMs)),
		"broker 2 does not reach broker 3 at h3:9092: no response"+
			"[broker 2 does not reach broker 3 at h3:9092: no response broker 3 does not reach broker 2 at h2:9092: no response]"; got != want {
		t.Errorf("got %s", got)
	}
	if got := fmt.Sprint(c.decisions[2].LostBrokers, c.decisions[2].LostVoters); got != "[3] [3]" {
		t.Errorf("lost: %s", got)
	}
	c.stopped[3] = true
	c.run(timeoutMs)
	if links := c.detectors[1].Broken(c.image, c.nowMs); len(links) > 0 {
		t.Errorf("a stopped broker has the links %v", links)
	}
}

func TestReturn(t *testing.T) {
	const holdMs = 5 * timeoutMs
	t.Run("a link after its hold, which doubles", func(t *testing.T) {
		c := newCluster(t, 3, 3, all)
		for _, ms := range []int64{holdMs, 2 * holdMs} {
			c.breakLink(2, 3)
			c.expect(2*timeoutMs, "3 fenced")
			c.heal()
			c.expect(ms-timeoutMs/2, "3 fenced")
			c.expect(2*timeoutMs, "")
		}
	})
	t.Run("a link to the controller after its hold", func(t *testing.T) {
		c := newCluster(t, 3, 3, all)
		c.breakLink(1, 2)
		c.run(10 * timeoutMs)
		c.heal()
		c.expect(holdMs-timeoutMs/2, "2 fenced")
		c.expect(2*timeoutMs, "")
	})
	t.Run("a node at once, unless it flaps or is forgiven", func(t *testing.T) {
		c := newCluster(t, 3, 3, all)
		for _, want := range []string{"", "3 fenced"} {
			c.cutOff(3)
			c.expect(2*timeoutMs, "3 gone")
			c.heal()
			c.expect(timeoutMs, want)
		}
		c.detectors[1].Forgive(3)
		c.expect(timeoutMs/4, "")
	})
	t.Run("a node that is gone again much later at once", func(t *testing.T) {
		c := newCluster(t, 3, 3, all)
		for range 2 {
			c.cutOff(3)
			c.run(2 * timeoutMs)
			c.heal()
			c.expect(timeoutMs, "")
			c.run(goneAgainWithin * timeoutMs)
		}
	})
	t.Run("although single pulses are late", func(t *testing.T) {
		c := newCluster(t, 3, 3, all)
		c.breakLink(2, 3)
		c.run(2 * timeoutMs)
		c.heal()
		for range 4 {
			c.run(timeoutMs)
			c.stopped[3], c.lateMs = true, timeoutMs/2
			c.run(timeoutMs / 2)
			c.stopped[3] = false
		}
		c.expect(timeoutMs, "")
	})
	t.Run("when a partition needs it", func(t *testing.T) {
		c := newCluster(t, 3, 3, all)
		c.breakLink(2, 3)
		c.run(2 * timeoutMs)
		c.stopped[2] = true
		c.expect(2*timeoutMs, "2 gone, 3 yields")
	})
	t.Run("when another link is stuck", func(t *testing.T) {
		c := newCluster(t, 3, 3, all)
		c.blockPort(3)
		c.run(2 * timeoutMs)
		c.blockPort(2)
		c.expect(2*timeoutMs, "2 fenced")
	})
	t.Run("by a heartbeat before its first pulse", func(t *testing.T) {
		c := newCluster(t, 4, 3)
		c.setFenced(4, true)
		c.stopped[4] = true
		c.run(2 * timeoutMs)
		c.setFenced(4, false)
		c.expect(timeoutMs/2, "")
	})
}

// Voter 2 misses broker 3, but the controller has fenced broker 2.
func TestVerdict_OfAnotherVoter_EndsWithTheFault(t *testing.T) {
	c := newCluster(t, 3, 3, all, []int32{3})
	c.breakLink(2, 3)
	c.expect(2*timeoutMs, "2 fenced")
	c.heal()
	c.run(timeoutMs * 3 / 2)
	if m := c.detectors[2].judge.members[3]; m.excluded() {
		t.Errorf("as the next controller it would exclude broker 3: %+v", m.verdict)
	}
}

// The links return one after the other.
func TestBlip_ExcludesNobody(t *testing.T) {
	for name, blip := range map[string]func(*cluster){
		"of all links":        func(c *cluster) { c.drops = func(id, id, bool) bool { return true } },
		"of all broker ports": func(c *cluster) { c.drops = func(_, _ id, toBroker bool) bool { return toBroker } },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3, 3, all)
			blip(c)
			c.run(3 * timeoutMs)
			for _, d := range c.detectors { // only the pulses of one link are repeated now
				for _, p := range slices.Concat(d.voters, d.brokers) {
					p.inFlight = p.inFlight && (d.ID == 3 || p.id == 3)
				}
			}
			c.heal()
			c.run(2 * timeoutMs)
			if len(c.fencings) > 0 {
				t.Errorf("fenced %v", c.fencings)
			}
		})
	}
}

func TestPause_BlamesNobodyElse(t *testing.T) {
	for _, paused := range [][]id{{1}, {2}, {1, 2, 3}} {
		c := newCluster(t, 3, 3, all)
		for _, n := range paused {
			c.stopped[n] = true
		}
		c.run(2 * sessionMs)
		c.fencings = nil
		clear(c.stopped)
		for range timeoutMs / stepMs {
			c.run(stepMs)
			if d := c.decisions[paused[0]]; len(c.fencings) > 0 || d.Stale != nil {
				t.Fatalf("after a pause of %v: fenced %v, stale: %v", paused, c.fencings, d.Stale)
			}
		}
	}
}

func TestStale(t *testing.T) {
	for name, test := range map[string]struct {
		fault   func(*cluster)
		afterMs int64
		want    error
	}{
		"fenced, but it follows the metadata": {func(c *cluster) { c.blockPort(4) }, 2 * sessionMs, nil},
		"fenced, and behind":                  {func(c *cluster) { c.breakLink(1, 4); c.applied[4] = 1 }, 2 * timeoutMs, ErrFenced},
		"only behind":                         {func(c *cluster) { c.applied[4] = 1 }, 2 * sessionMs, nil},
		"cut off within its session":          {func(c *cluster) { c.cutOff(4) }, sessionMs - timeoutMs/2, nil},
		"cut off":                             {func(c *cluster) { c.cutOff(4) }, sessionMs + timeoutMs/4, ErrCutOff},
		"only the voters are silent": {func(c *cluster) {
			c.drops = func(_, _ id, toBroker bool) bool { return !toBroker }
		}, 2 * sessionMs, nil},
		"only the brokers are silent": {func(c *cluster) {
			c.drops = func(_, _ id, toBroker bool) bool { return toBroker }
		}, 2 * sessionMs, nil},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 4, 3)
			test.fault(c)
			if c.run(test.afterMs); c.decisions[4].Stale != test.want { //nolint:errorlint // the same value
				t.Errorf("got %v", c.decisions[4].Stale)
			}
		})
	}
}

func TestStale_EndsOnlyWithCurrentMetadata(t *testing.T) {
	c := newCluster(t, 4, 3)
	c.cutOff(4)
	c.applied[4] = 1
	c.run(2 * sessionMs)
	c.stopped[4] = true // its timer is late
	c.run(timeoutMs)
	c.stopped[4] = false
	for step := range 2 * timeoutMs / stepMs {
		if c.run(stepMs); c.decisions[4].Stale == nil {
			t.Fatalf("it admits clients after %d ms", step*stepMs)
		}
		if step == 10 {
			c.drops = func(from, to id, _ bool) bool { return from+to == 5 && from*to == 4 } // only the controller stays silent
		}
	}
	delete(c.applied, 4)
	if c.run(timeoutMs / 2); c.decisions[4].Stale != nil {
		t.Errorf("got %v", c.decisions[4].Stale)
	}
}

func TestManyBrokers(t *testing.T) {
	const brokers = 100
	c := newCluster(t, brokers, 3, []int32{20, 70, 90})
	c.sent = 0
	c.run(timeoutMs)
	if most := pulsesPerTimeout * brokers * (3 + neighbours); c.sent > most {
		t.Errorf("%d pulses in a timeout, want at most %d", c.sent, most)
	}
	c.breakLink(20, 70)
	c.overdue[20] = []id{70}
	c.run(timeoutMs / 2)
	for n := range id(brokers) { // a long wait of each fetch must not displace that link
		c.overdue[20] = append(c.overdue[20], n+1)
	}
	slices.Sort(c.overdue[20])
	c.expect(timeoutMs, "70 fenced")
	if watched := len(c.detectors[20].brokers); watched > neighbours+maxOverdue {
		t.Errorf("it watches %d brokers", watched)
	}
	clear(c.overdue)
	c.expect(10*timeoutMs, "70 fenced")
}

func TestAlone_HasNoTimer(t *testing.T) {
	if c := newCluster(t, 1, 1); c.detectors[1].NextMs() != math.MaxInt64 {
		t.Errorf("the next tick is at %d", c.detectors[1].NextMs())
	}
}

func TestSuccessor(t *testing.T) {
	for name, test := range map[string]struct {
		drops func(from, to id, toBroker bool) bool
		want  id
	}{
		"only the voters reach it":  {func(from, to id, toBroker bool) bool { return from > 3 && to == 1 && !toBroker }, 2},
		"nor the next voter":        {func(from, to id, toBroker bool) bool { return from > 3 && to < 3 && !toBroker }, 3},
		"one broker does not":       {func(from, to id, toBroker bool) bool { return from == 4 && to == 1 && !toBroker }, metadata.NoBroker},
		"the others reach no voter": {func(from, _ id, toBroker bool) bool { return from > 3 && !toBroker }, metadata.NoBroker},
	} {
		c := newCluster(t, 7, 3)
		c.drops = test.drops
		if c.run(timeoutMs); c.decisions[1].Successor != metadata.NoBroker {
			t.Errorf("%s: it resigns too early", name)
		}
		if c.run(timeoutMs); c.decisions[1].Successor != test.want {
			t.Errorf("%s: got %d", name, c.decisions[1].Successor)
		}
		if c.decisions[2].Successor != metadata.NoBroker {
			t.Errorf("%s: voter 2 would resign as soon as it is elected", name)
		}
	}
}

func TestHears(t *testing.T) {
	c := newCluster(t, 3, 3)
	c.stopped[3] = true
	c.run(timeoutMs * 3 / 4)
	d := c.detectors[1]
	if !d.Hears(3, epoch, c.nowMs-stepMs) || d.Hears(3, epoch+1, c.nowMs) || d.Hears(3, epoch, c.nowMs+timeoutMs/4) {
		t.Error("a pause counts as the end, or the end does not")
	}
}
