package streams

import (
	"cmp"
	"maps"
	"slices"
)

// Assignor is the name of the assignor that Assign implements.
const Assignor = "sticky"

// Member is the assignor's view of a stream thread.
type Member struct {
	Process  string
	Tags     []string       // its value for each rack-aware tag, in the same order for all members
	Previous Set            // its last target
	Offsets  map[Task]int64 // how much state it has on disk
}

// Assign returns each member's target. Active tasks go to processes in proportion to their members,
// and the members' counts differ by at most one. Within that balance a task stays where it is, or
// else goes where its state is. Each stateful task gets up to standbys copies on other processes.
func Assign(shapes map[string]Shape, members []Member, standbys int) []Set {
	if len(members) == 0 {
		return nil
	}
	var tasks, stateful []Task
	for _, id := range slices.Sorted(maps.Keys(shapes)) {
		for partition := range shapes[id].Tasks {
			if tasks = append(tasks, Task{id, partition}); shapes[id].Stateful {
				stateful = append(stateful, Task{id, partition})
			}
		}
	}
	targets := make([]Set, len(members))
	var processes []*host
	threads := map[string][]*host{}
	byID := map[string]*host{}
	for i, m := range members {
		if byID[m.Process] == nil {
			byID[m.Process] = &host{target: Set{}}
			processes = append(processes, byID[m.Process])
		}
		targets[i] = Set{}
		byID[m.Process].members = append(byID[m.Process].members, m)
		threads[m.Process] = append(threads[m.Process], &host{members: members[i : i+1], target: targets[i]})
	}
	distribute(tasks, Active, processes)
	placeStandbys(stateful, min(standbys, len(processes)-1), processes)
	for id, p := range byID {
		distribute(p.tasks[Active], Active, threads[id])
		distribute(p.tasks[Standby], Standby, threads[id])
	}
	return targets
}

// host receives tasks: first a process, then one of its members.
type host struct {
	members []Member
	target  Set
	tasks   [roles][]Task // target, by role
}

func (h *host) take(r Replica) {
	h.target[r] = 0
	h.tasks[r.Role] = append(h.tasks[r.Role], r.Task)
}

// compareLoad compares the number of tasks per member.
func compareLoad(a, b *host) int {
	return cmp.Compare(len(a.target)*len(b.members), len(b.target)*len(a.members))
}

// claim says that a host has a task's state. A lower rank is a stronger claim.
type claim struct {
	Task
	host   *host
	rank   int
	offset int64
}

const (
	heldInSameRole = iota
	heldInOtherRole
	stateOnDisk
)

// claims returns the strongest claims first. Equal claims are in partition order, so that a host
// that cannot keep everything keeps a part of each subtopology.
func claims(role Role, hosts []*host) (list []claim) {
	for _, h := range hosts {
		for _, m := range h.members {
			for r := range m.Previous {
				rank := heldInOtherRole
				if r.Role == role {
					rank = heldInSameRole
				}
				list = append(list, claim{Task: r.Task, host: h, rank: rank})
			}
			for t, offset := range m.Offsets {
				list = append(list, claim{t, h, stateOnDisk, offset})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b claim) int {
		return cmp.Or(a.rank-b.rank, cmp.Compare(b.offset, a.offset), cmp.Compare(a.Partition, b.Partition), a.Compare(b.Task))
	})
	return list
}

// distribute gives each task to one host. A host gets its proportional share, rounded either way.
func distribute(tasks []Task, role Role, hosts []*host) {
	members, spare := 0, len(tasks) // spare is the number of hosts that may still round up
	for _, h := range hosts {
		members += len(h.members)
	}
	share := func(h *host) int { return len(tasks) * len(h.members) / members }
	for _, h := range hosts {
		spare -= share(h)
	}
	full := func(h *host) bool {
		n := len(h.tasks[role])
		return n*members >= len(tasks)*len(h.members) || n == share(h) && spare == 0
	}
	open := make(map[Task]bool, len(tasks))
	for _, t := range tasks {
		open[t] = true
	}
	give := func(h *host, t Task) {
		if h.take(t.As(role)); len(h.tasks[role]) > share(h) {
			spare--
		}
		delete(open, t)
	}
	for _, c := range claims(role, hosts) {
		if open[c.Task] && !full(c.host) {
			give(c.host, c.Task)
		}
	}
	// Deal out the rest in rounds, which spreads each subtopology over the hosts.
	queue := slices.SortedStableFunc(slices.Values(hosts), compareLoad)
	for _, t := range slices.SortedFunc(maps.Keys(open), Task.Compare) {
		for full(queue[0]) {
			queue = queue[1:]
		}
		give(queue[0], t)
		queue = append(queue[1:], queue[0])
	}
}

// placeStandbys adds copies standbys of each task. It prefers the processes that share the fewest
// tag values with the task's other hosts, then those that have its state, then the least loaded.
func placeStandbys(tasks []Task, copies int, processes []*host) {
	if copies == 0 {
		return
	}
	hostsOf, wanted := map[Task][]*host{}, map[Task]int{}
	members, total := 0, len(tasks)*copies
	for _, p := range processes {
		members, total = members+len(p.members), total+len(p.target)
		for _, t := range p.tasks[Active] {
			hostsOf[t] = []*host{p}
		}
	}
	for _, t := range tasks {
		wanted[t] = copies
	}
	give := func(p *host, t Task) {
		p.take(t.As(Standby))
		hostsOf[t] = append(hostsOf[t], p)
		wanted[t]--
	}
	for _, c := range claims(Standby, processes) {
		p, taken := c.host, hostsOf[c.Task]
		if wanted[c.Task] == 0 || slices.Contains(taken, p) || len(p.target)*members >= total*len(p.members) {
			continue
		}
		if n := p.sharedTags(taken); n == 0 || n == bestStandby(processes, taken).sharedTags(taken) {
			give(p, c.Task)
		}
	}
	for _, t := range tasks {
		for wanted[t] > 0 {
			give(bestStandby(processes, hostsOf[t]), t)
		}
	}
}

func bestStandby(processes, taken []*host) (best *host) {
	fewest := 0
	for _, p := range processes {
		if n := p.sharedTags(taken); !slices.Contains(taken, p) && (best == nil || cmp.Or(n-fewest, compareLoad(p, best)) < 0) {
			best, fewest = p, n
		}
	}
	return best
}

func (h *host) sharedTags(others []*host) (n int) {
	for i, value := range h.members[0].Tags {
		for _, other := range others {
			if other.members[0].Tags[i] == value {
				n++
			}
		}
	}
	return n
}
