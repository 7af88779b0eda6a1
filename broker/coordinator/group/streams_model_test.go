package group

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/internal/streams"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

var streamsSeeds = flag.Uint64("streams.seeds", 100, "number of seeds for TestStreams_Model")

type streamsModel struct {
	*streamsHarness
	rng     *rand.Rand
	threads [5]*streamThread // in three processes
}

// Threads join, leave, crash and lose responses, while topics and configs change and the log refuses
// writes, is compacted and is reloaded. No task is ever active twice or twice in one process, replay
// rebuilds the state, and once the faults end every task and standby is running.
func TestStreams_Model(t *testing.T) {
	for seed := range *streamsSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &streamsModel{streamsHarness: newStreamsHarness(t), rng: rand.New(rand.NewPCG(seed, 1071))}
			m.config.AssignmentIntervalMs, m.config.InitialRebalanceDelayMs = 1000*m.rng.Int32N(2), 3000*m.rng.Int32N(2)
			m.skipReplayLaw = true
			for i := range m.threads {
				m.restart(i)
			}
			for step := range 300 {
				m.disturb()
				m.running()
				if step%10 == 0 {
					(&model{consumerHarness: m.consumerHarness, rng: m.rng}).compact()
					if live, replayed := streamsState(m.m), streamsState(m.replayed()); live != replayed {
						t.Fatalf("live state:\n%s\nreplayed:\n%s", live, replayed)
					}
				}
			}
			m.settle()
		})
	}
}

func (m *streamsModel) restart(i int) {
	m.uuids++
	m.threads[i] = &streamThread{id: fmt.Sprint("m", m.uuids), process: fmt.Sprint("p", i%3)}
	if i < 2 {
		m.threads[i].instance = new(fmt.Sprint("i", i))
	}
}

func (m *streamsModel) disturb() {
	i := m.rng.IntN(len(m.threads))
	c := m.threads[i]
	m.logRefuses = m.rng.IntN(8) == 0
	switch m.rng.IntN(30) {
	case 0:
		m.restart(i)
	case 1, 2:
		c.epoch = pick[int32](m.rng, leaveEpoch, staticLeaveEpoch)
		m.send(c.request())
		m.restart(i)
	case 3:
		n := m.layouts[topicA].Partitions + 1
		m.setTopic(topicA, idA, n)
		m.setTopic("changelog", uuid.UUID{1}, pick(m.rng, n, n, n, n, 0, 1))
	case 4:
		m.config.StandbyReplicas = m.rng.IntN(3)
	case 5:
		m.reload()
	case 6, 7, 8:
		m.sleep(pick[int64](m.rng, 1_000, 3_000, 3_000, 25_000))
	case 9, 10:
		m.send(c.request()) // the response is lost
	case 11:
		m.deleteGroup("g")
	default:
		m.step(c)
	}
}

func (m *streamsModel) step(c *streamThread) {
	req := c.request()
	if c.epoch != joinEpoch && m.rng.IntN(4) == 0 {
		req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = nil, nil, nil
	}
	switch resp := m.send(req); resp.ErrorCode {
	case 0:
		c.accept(resp)
	case kerr.CoordinatorNotAvailable.Code, kerr.UnreleasedInstanceID.Code:
	case kerr.FencedMemberEpoch.Code, kerr.UnknownMemberID.Code, kerr.GroupIDNotFound.Code:
		c.epoch, c.owned = joinEpoch, nil
	default:
		m.t.Fatal(*resp.ErrorMessage)
	}
}

// running checks what the members believe they own, and counts their active and standby tasks.
func (m *streamsModel) running() (actives, standbys int) {
	g, _ := m.m.findStreamsGroup("g")
	active, hosted := map[streams.Task]bool{}, map[hostedTask]bool{}
	for _, c := range m.threads {
		if g == nil || g.members[c.id] == nil {
			continue // its commits are fenced
		}
		for r := range c.owned {
			if hosted[hostedTask{r.Task, c.process}] || r.Role == streams.Active && active[r.Task] {
				m.t.Fatalf("%s is a second owner of %v:\n%s", c.id, r, streamsState(m.m))
			}
			if hosted[hostedTask{r.Task, c.process}] = true; r.Role == streams.Active {
				active[r.Task] = true
			}
		}
	}
	return len(active), len(hosted) - len(active)
}

func (m *streamsModel) settle() {
	n := m.layouts[topicA].Partitions
	m.logRefuses = false
	m.setTopic("changelog", uuid.UUID{1}, n)
	for range 70 {
		for _, c := range m.threads {
			m.step(c)
		}
		m.sleep(1_000)
	}
	m.wantGroup("streams Stable 5")
	if actives, standbys := m.running(); actives != int(n)+2 || standbys != int(n)*m.config.StandbyReplicas {
		m.t.Fatalf("%d active and %d standby tasks:\n%s", actives, standbys, streamsState(m.m))
	}
	if timers := m.m.timers.Len(); timers != len(m.threads)+1 {
		m.t.Fatalf("%d timers, want one for each session and one for retention", timers)
	}
}

// streamsState prints the records and indexes of group g.
func streamsState(m *Machine) string {
	g, err := m.findStreamsGroup("g")
	if err != nil {
		return err.Error()
	}
	s := fmt.Sprintln(g.current, g.target, g.topology.record, g.targets, g.static, g.active, g.hosted)
	for _, id := range sortedKeys(g.members) {
		s += fmt.Sprintf("%s %q %v\n", id, logrecord.AppendGroupStateValue(nil, &g.members[id].StreamsMember), g.members[id].Progress)
	}
	return s
}
