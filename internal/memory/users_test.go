package memory

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"testing"
)

// A task takes memory in several shares, in their order, and releases it only when it has got all.
type task struct {
	user    string
	needs   []Share
	held    []func()
	waiting *Claim // nil while the task can take a step
}

func (k *task) claimNext(a *Accountant, random *rand.Rand) {
	p, bytes := a.Pool(k.needs[0]).For(k.user), 1+random.Int64N(1<<(16+random.IntN(12)))
	k.needs = k.needs[1:]
	granted := false
	hold := func() {
		granted = true
		k.waiting = nil
		k.held = append(k.held, func() { p.Release(bytes) })
	}
	if p.TryReserve(bytes) {
		hold()
		return
	}
	if claim := p.Claim(bytes, hold); !granted {
		k.waiting = claim
	}
}

func (k *task) end() {
	for _, release := range k.held {
		release()
	}
}

// Tasks of a few users arrive, give up and finish in any order, while other shares take and return the
// node's memory. Whenever a task is left, one can take a step, and none is overtaken for ever.
func TestModel_NoWaitersBlockEachOther(t *testing.T) {
	const arrivals, maxTasks, maxOvertaken = 1500, 20, 700
	order := []Share{Requests, HTTP, Scrapes, Responses, SchemaParsing}
	waits := 0
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		a := NewAccountant(128 * mib)
		var tasks []*task
		arrivedAs := map[*task]int{}
		for len(arrivedAs) < arrivals || len(tasks) > 0 {
			if len(arrivedAs) < arrivals && len(tasks) < maxTasks {
				k := &task{user: []string{"", "a", "a", "a", "b", "c"}[random.IntN(6)]}
				k.needs = slices.DeleteFunc(slices.Clone(order), func(Share) bool { return random.IntN(2) == 0 })
				arrivedAs[k] = len(arrivedAs)
				tasks = append(tasks, k)
			}
			if !slices.ContainsFunc(tasks, func(k *task) bool { return k.waiting == nil }) {
				t.Fatalf("seed %d: all %d tasks wait", seed, len(tasks))
			}
			if len(arrivedAs)-arrivedAs[tasks[0]] > maxOvertaken {
				t.Fatalf("seed %d: a task starves", seed)
			}
			if random.IntN(100) == 0 {
				a.Pool([]Share{Connections, Partitions}[random.IntN(2)]).Set(random.Int64N(100 * mib))
			}
			i := random.IntN(len(tasks))
			switch k := tasks[i]; {
			case k.waiting == nil && len(k.needs) > 0:
				k.claimNext(a, random)
			case k.waiting == nil, i > 0 && random.IntN(50) == 0 && k.waiting.Withdraw():
				k.end()
				tasks = slices.Delete(tasks, i, i+1)
			default:
				waits++
			}
		}
		for _, s := range order {
			if p := a.Pool(s); p.Used() != 0 || p.users.promised != 0 || len(p.users.byName) > 0 || a.held[working].Load() != 0 {
				t.Fatalf("seed %d: %s still has %d bytes and %+v", seed, s, p.Used(), p.users)
			}
		}
	}
	if waits == 0 {
		t.Error("no task has waited")
	}
}

// However the shares and their users compete, they stay within the node, and a newcomer finds room.
func TestModel_GreedyUsersLeaveRoom(t *testing.T) {
	const nodeBytes, step = 256 * mib, 128 << 10
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		a := NewAccountant(nodeBytes)
		greedy := []Share{Requests, HTTP, WaitingFetches, Responses}[:1+random.IntN(4)]
		users := 1 + random.IntN(4)
		for range 5000 {
			a.Pool(greedy[random.IntN(len(greedy))]).For(fmt.Sprint(random.IntN(users))).Claim(step, func() {})
		}
		if held := a.held[working].Load(); held < nodeBytes/6 || held > nodeBytes/2 {
			t.Errorf("seed %d: %d bytes are held", seed, held)
		}
		for _, s := range greedy {
			if quiet := a.Pool(s).For("quiet"); !quiet.TryReserve(step) || quiet.Waiting() > 0 || a.Pool(s).Waiting() == 0 {
				t.Errorf("seed %d: a quiet user is short of %s, or the others are not", seed, s)
			}
		}
	}
}

func TestUsers_HoldThreeQuartersOfWhatTheOthersLeave(t *testing.T) {
	p := NewPool(100)
	try := func(user string, bytes int64, want bool) {
		t.Helper()
		if got := p.For(user).TryReserve(bytes); got != want {
			t.Errorf("%q, %d bytes: %t", user, bytes, got)
		}
	}
	try("a", 200, true)
	p.For("a").Release(200)
	try("", 20, true)
	try("a", 61, false)
	try("a", 50, true)
	claim := p.For("a").Claim(11, func() { t.Error("granted beyond the limit") })
	try("a", 1, false)
	p.For("a").Claim(10, func() {})
	if p.For("a").Waiting() != 2 || !claim.Withdraw() || p.Used() != 80 {
		t.Errorf("%d bytes are used", p.Used())
	}
	try("b", 16, false)
	try("b", 15, true)
}

func TestUserOf(t *testing.T) {
	remote := &net.TCPAddr{IP: net.IP{127, 0, 0, 2}, Port: 9}
	for name, want := range map[string]string{"": "127.0.0.2", "ANONYMOUS": "127.0.0.2", "shop": "User:shop"} {
		if got := UserOf(name, remote); got != want {
			t.Errorf("%q: got %q", name, got)
		}
	}
	if UserOf("", nil) == "" {
		t.Error("a client without an address has no name")
	}
}
