package journal_test

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sluice/protocol/uuid"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

var modelSeeds = flag.Uint64("seeds", 40, "the number of seeds that TestCrashAnywhere plays")

var topics = []string{"a", "b", "c"}

// expected is what one partition must hold after a power failure.
type expected struct {
	id       uuid.UUID
	records  []stored // also the deleted ones, which a crash may bring back
	start    int64
	synced   int64 // the records from start to this offset must be there
	optedOut bool
}

// mismatch compares what a crash has left of the partition.
func (e expected) mismatch(n *node, topic string) error {
	found := n.dir.Journal()
	if e.optedOut && found.Synced && !slices.Contains(found.Unsynced, e.id) {
		return errors.New("it has opted out, and counts as synced")
	}
	var got []stored
	if n.logs[topic] != nil && n.ids[topic] == e.id {
		got = n.read(topic)
		if lost := n.logs[topic].Losses(); lost != nil {
			return fmt.Errorf("the crash is taken for a loss: %v", lost)
		}
	}
	got = slices.DeleteFunc(got, func(s stored) bool { return s.offset < e.start })
	want := slices.DeleteFunc(slices.Clone(e.records), func(s stored) bool { return s.offset < e.start })
	if len(got) > len(want) || !slices.Equal(got, want[:len(got)]) || len(got) < len(want) && want[len(got)].offset < e.synced {
		return fmt.Errorf("it holds %v, want %v at least up to %d", got, want, e.synced)
	}
	return nil
}

// A model plays random operations on a node, and cuts the power before each write of each.
type model struct {
	*node
	random  *rand.Rand
	mem     *vfs.Mem
	disk    *errorfs.FS
	wrap    func(vfs.FS) vfs.FS
	want    map[string]expected
	made    int  // topics and values
	full    bool // the journal has no space
	crashes []*vfs.Mem
	history []string
}

// play returns the first violation of a seed. wrap may harm the node's disk.
func play(seed uint64, wrap func(vfs.FS) vfs.FS) (err error) {
	m := &model{random: rand.New(rand.NewPCG(seed, 0)), mem: vfs.NewMem(), wrap: wrap, want: map[string]expected{}}
	defer func() {
		switch failure := recover().(type) {
		case nil:
		case runtime.Error:
			panic(failure)
		default:
			err = fmt.Errorf("seed %d: %v\nafter %s", seed, failure, strings.Join(m.history, ", "))
		}
	}()
	m.mem.SetRules(vfs.Rules{WindowsSharing: seed%2 == 0, Reserves: seed%3 != 0})
	must(m.mem.MkdirAll(dataDir, 0o755))
	must(m.mem.SyncDir("/"))
	m.boot()
	for range 60 {
		m.step()
	}
	return nil
}

func (m *model) cut() *vfs.Mem {
	if m.random.IntN(3) == 0 {
		return m.mem.CrashClone(vfs.CrashConfig{})
	}
	return m.mem.CrashClone(vfs.CrashConfig{Rand: m.random})
}

// boot starts a node, and makes the model follow what it has found.
func (m *model) boot() {
	m.full = false
	m.disk = errorfs.Wrap(m.mem, func(op errorfs.Op, name string, _ int) error {
		if op.Mutates() && m.random.IntN(3) == 0 {
			m.crashes = append(m.crashes, m.cut())
		}
		if m.full && inJournal(name) && (op == errorfs.OpWrite || op == errorfs.OpCreate) {
			return &fs.PathError{Op: "write", Path: name, Err: syscall.ENOSPC}
		}
		return nil
	})
	m.node = start(m.wrap(m.disk))
	for _, topic := range topics {
		e, known := m.want[topic]
		if m.logs[topic] != nil && m.ids[topic] != e.id { // its deletion was not durable
			m.remove(topic)
		}
		if !known || m.logs[topic] == nil {
			m.recreate(topic)
			continue
		}
		must(e.mismatch(m.node, topic))
		e.records, e.optedOut = m.read(topic), false
		must(m.logs[topic].AwaitSynced())
		m.want[topic] = e
	}
}

func (m *model) recreate(topic string) {
	m.made++
	m.create(topic, m.made)
	m.want[topic] = expected{id: topicID(m.made)}
}

func (m *model) step() {
	topic, before := topics[m.random.IntN(len(topics))], maps.Clone(m.want)
	op := operations[m.random.IntN(len(operations))]
	m.history = append(m.history, op.name+" "+topic)
	e := m.want[topic]
	e.records = slices.Clone(e.records)
	op.do(m, topic, &e)
	if e.id == m.want[topic].id && !op.restarts {
		m.want[topic] = e
	}
	if old := before[topic]; e.synced < old.synced { // a truncation removes one segment after another
		old.synced = e.synced
		before[topic] = old
	}
	for _, crashed := range m.crashes {
		m.check(crashed, before)
	}
	m.crashes = nil
	for topic, e := range m.want {
		if !e.optedOut {
			e.synced = m.logs[topic].Synced()
			m.want[topic] = e
		}
	}
	m.check(m.cut(), m.want)
	e = m.want[topic]
	e.synced, e.optedOut = math.MaxInt64, false // a reader of the running node misses nothing
	must(e.mismatch(m.node, topic))
}

// check demands of each partition the state before or after the operation.
func (m *model) check(crashed *vfs.Mem, before map[string]expected) {
	n := start(crashed)
	demand(!n.dir.Journal().Damaged, "a crash is taken for damage")
	for _, topic := range topics {
		if err := before[topic].mismatch(n, topic); err != nil {
			after := m.want[topic].mismatch(n, topic)
			demand(after == nil, "%s is neither as before (%v) nor as after (%v)", topic, err, after)
		}
	}
}

func appending(maxBytes int) func(*model, string, *expected) {
	return func(m *model, topic string, e *expected) {
		m.made++
		value := fmt.Sprintf("%-*d", m.random.IntN(maxBytes), m.made)
		e.records = append(e.records, stored{m.logs[topic].LogEndOffset(), value})
		m.append(topic, value)
	}
}

func acknowledging(maxBytes int) func(*model, string, *expected) {
	return func(m *model, topic string, e *expected) {
		appending(maxBytes)(m, topic, e)
		must(m.logs[topic].AwaitSynced())
	}
}

// kill ends the process, and keeps the page cache. A log that does not sync must lose nothing.
func (m *model) kill() {
	for topic, e := range m.want {
		if e.optedOut {
			e.synced = m.logs[topic].LogEndOffset()
			m.want[topic] = e
		}
	}
	m.disk.SetInject(errorfs.FailFrom(0, syscall.EIO))
	m.syncer.Fail(syscall.EIO)
	for _, l := range m.logs {
		l.Discard()
	}
	_, _ = m.syncer.Close(), m.dir.Close()
}

var operations = []struct {
	name     string
	restarts bool
	do       func(m *model, topic string, e *expected)
}{
	{name: "append", do: appending(100)},
	{name: "append several", do: func(m *model, topic string, e *expected) {
		for range 6 {
			appending(400)(m, topic, e)
		}
	}},
	{name: "append", do: appending(5000)},
	{name: "append", do: appending(9000)},
	{name: "acknowledge", do: acknowledging(100)},
	{name: "acknowledge", do: acknowledging(100)},
	{name: "acknowledge", do: acknowledging(100)},
	{name: "acknowledge", do: acknowledging(5000)},
	{name: "acknowledge", do: acknowledging(9000)},
	{name: "round", do: func(m *model, _ string, _ *expected) {
		m.syncer.Start()
		m.runQueued()
	}},
	{name: "trim", do: func(m *model, _ string, _ *expected) {
		must(m.syncer.WriteBuffers())
		if err := m.syncer.Trim(); !vfs.Passing(err) {
			must(err)
		}
	}},
	{name: "roll", do: func(m *model, topic string, _ *expected) { must(m.logs[topic].Roll(math.MaxInt64, 1000)) }},
	{name: "flush", do: func(m *model, topic string, _ *expected) { must(m.logs[topic].Flush()) }},
	{name: "truncate", do: func(m *model, topic string, e *expected) {
		to := max(m.logs[topic].LogEndOffset()-m.random.Int64N(4), e.start, m.logs[topic].LogStartOffset())
		must(m.logs[topic].TruncateTo(to))
		e.records = slices.DeleteFunc(e.records, func(s stored) bool { return s.offset >= to })
		e.synced = min(e.synced, to)
	}},
	{name: "start over", do: func(m *model, topic string, e *expected) {
		at := m.logs[topic].LogEndOffset() + 1 + m.random.Int64N(3)
		must(m.logs[topic].TruncateFullyAndStartAt(at))
		e.start = at
	}},
	{name: "compact", do: func(m *model, topic string, e *expected) {
		closed, _ := m.logs[topic].Closed()
		if len(closed) == 0 {
			return
		}
		base := closed[m.random.IntN(len(closed))].BaseOffset()
		extent := m.logs[topic].Extent(base)
		within := func(s stored) bool { return s.offset >= base && s.offset < extent.EndOffset }
		first := slices.IndexFunc(e.records, within)
		if first < 0 || first+1 == len(e.records) || !within(e.records[first+1]) { // the last one stays
			return
		}
		e.records = slices.Delete(e.records, first, first+1)
		must(extent.Rewrite(1000, func(write func([]byte) error) error {
			for _, s := range e.records {
				if within(s) {
					must(write(batchOf(s.offset, s.value)))
				}
			}
			return nil
		}))
	}},
	{name: "purge", do: func(m *model, topic string, e *expected) {
		l := m.logs[topic]
		e.start = max(e.start, l.Synced()-m.random.Int64N(3))
		must(l.AdvanceLogStartOffset(e.start))
		_, err := l.Retain(1000, l.Synced())
		must(err)
	}},
	{name: "recreate", do: func(m *model, topic string, _ *expected) {
		m.remove(topic)
		m.recreate(topic)
	}},
	{name: "opt out or in", do: func(m *model, topic string, e *expected) {
		if e.optedOut {
			m.logs[topic].SetSyncing(true)
			must(m.logs[topic].AwaitSynced())
			m.syncer.Unmark(e.id)
			e.optedOut = false
		} else if m.syncer.Mark([]uuid.UUID{e.id}) == nil {
			m.logs[topic].SetSyncing(false)
			e.optedOut = true
		}
	}},
	{name: "fill or free the disk", do: func(m *model, _ string, _ *expected) { m.full = !m.full && m.random.IntN(2) == 0 }},
	{name: "restart", restarts: true, do: func(m *model, _ string, _ *expected) {
		switch m.random.IntN(4) {
		case 0:
			m.stop(topics...)
		case 1:
			m.mem = m.cut()
		default:
			m.kill()
		}
		m.boot()
	}},
}

// A power failure at any write loses no synced record, and brings back none that is gone.
func TestCrashAnywhere(t *testing.T) {
	for seed := range *modelSeeds {
		if err := play(seed, func(fs vfs.FS) vfs.FS { return fs }); err != nil {
			t.Fatal(err)
		}
	}
}
