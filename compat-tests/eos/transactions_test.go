package eos

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/eos/history"
	"sluice/compat-tests/eos/txnclient"
	"sluice/compat-tests/sluicetest"
)

const final = "final" // the reader that reads everything in the end

// slot is a place that a client has: when it has ended, another is launched in it.
type slot struct {
	name, role string
	command    []string
	launches   int
	running    []*sluicetest.Program // more than one while one usurps the other's transactional id
	useful     bool                  // has committed or read something
}

// arena is the broker, its clients, and what is done to them.
type arena struct {
	t        *testing.T
	broker   sluicetest.Broker
	random   *rand.Rand
	dir      string // of the history
	slots    []*slot
	resumeAt map[*sluicetest.Program]time.Time
	done     map[string]int // what has been done how often
}

// TestTransactions_History lets producers of four clients append to lists in transactions, copiers copy them in transactions with their offsets, and
// readers of three clients read, while the broker and the clients are killed and paused, transactions left to time out, and transactional ids usurped.
// Each client records what it did. Then everything is read, once before and once after a last kill of the broker, and the history is judged.
func TestTransactions_History(t *testing.T) {
	a := &arena{t: t, random: newRandom(t), dir: os.Getenv("HISTORY_DIR"), resumeAt: map[*sluicetest.Program]time.Time{}, done: map[string]int{}}
	if a.dir == "" {
		a.dir = t.TempDir()
	}
	a.slots = clients(t)
	a.broker = startBroker(t)
	adm := kadm.NewClient(open(t, a.broker.Bootstrap()))
	if _, err := adm.CreateTopics(t.Context(), txnclient.Partitions, 1, nil, txnclient.Lists, txnclient.Copies); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	for time.Since(start) < *duration {
		a.launchMissing()
		wait(t.Context(), time.Duration(200+a.random.IntN(2500))*time.Millisecond)
		a.resumeDue(false)
		a.disturb()
	}
	a.resumeDue(true)
	a.awaitUse()
	a.settle(adm)
	a.readFinal(adm, final)
	a.broker.Kill()
	a.broker.Launch()
	a.broker.WaitReady()
	a.readFinal(adm, final+"-after-kill")
	a.terminate(func(*slot) bool { return true })
	a.judge(start)
}

// clients installs the programs and gives each its slot.
func clients(t *testing.T) []*slot {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	newer := sluicetest.InstallJava(t, "java/pom.xml", "java/out/4.4.0", "java/HistoryClient.java")
	older := sluicetest.InstallJava(t, "java/pom-3.9.1.xml", "java/out/3.9.1", "java/HistoryClient.java")
	python := sluicetest.InstallPython(t, "python/out", "confluent-kafka==2.17.0")
	script, err := filepath.Abs("python/history_client.py")
	if err != nil {
		t.Fatal(err)
	}
	return []*slot{
		{name: "franz-go-0", role: "writer", command: []string{self}},
		{name: "franz-go-1", role: "writer", command: []string{self}},
		{name: "java-4.4.0", role: "writer", command: sluicetest.Java(newer, "HistoryClient")},
		{name: "java-3.9.1", role: "writer", command: sluicetest.Java(older, "HistoryClient")},
		{name: "librdkafka", role: "writer", command: []string{python, script}},
		{name: "copier-0", role: "copier", command: []string{self}},
		{name: "copier-1", role: "copier", command: []string{self}},
		{name: "franz-go-reader", role: "reader", command: []string{self}},
		{name: "java-reader", role: "reader", command: sluicetest.Java(newer, "HistoryClient")},
		{name: "librdkafka-reader", role: "reader", command: []string{python, script}},
	}
}

func (a *arena) launch(s *slot) {
	s.launches++
	s.running = append(s.running, sluicetest.StartProgram(a.t, sluicetest.Program{
		Name: fmt.Sprintf("%s, launch %d", s.name, s.launches), Command: s.command,
		Env: []string{
			"ROLE=" + s.role, "BOOTSTRAP=" + a.broker.Bootstrap(), "HISTORY=" + historyFile(a.dir, s.name, s.launches), "NAME=" + s.name,
			fmt.Sprintf("LAUNCH=%d", s.launches), fmt.Sprintf("SEED=%d", a.random.Uint32()), "ISOLATION=" + *isolation,
		},
	}))
}

func (a *arena) launchMissing() {
	for _, s := range a.slots {
		s.running = slices.DeleteFunc(s.running, func(p *sluicetest.Program) bool { return !p.Running() })
		if len(s.running) == 0 {
			if s.role == "reader" && s.launches > 0 {
				a.t.Fatalf("%s has ended by itself", s.name)
			}
			a.launch(s)
		}
	}
}

// disturb does one thing to the broker or to a client.
func (a *arena) disturb() {
	clients := slices.DeleteFunc(slices.Clone(a.slots), func(s *slot) bool { return s.role == "reader" })
	victim := clients[a.random.IntN(len(clients))]
	p := victim.running[a.random.IntN(len(victim.running))]
	pause := time.Duration(500+a.random.IntN(8000)) * time.Millisecond
	what := []string{
		"kill broker", "kill broker", "kill broker", "pause broker", "kill client", "kill client", "kill client", "pause client", "pause client", "pause reader", "usurp", "usurp",
	}[a.random.IntN(12)]
	a.done[what]++
	switch what {
	case "kill broker":
		a.broker.Kill()
		a.broker.Launch()
		a.broker.WaitReady()
	case "pause broker":
		a.broker.Pause()
		wait(a.t.Context(), pause)
		a.broker.Resume()
	case "kill client":
		p.Kill()
		delete(a.resumeAt, p)
	case "pause reader":
		readers := slices.DeleteFunc(slices.Clone(a.slots), func(s *slot) bool { return s.role != "reader" })
		a.pause(readers[a.random.IntN(len(readers))].running[0], pause)
	case "pause client":
		a.pause(p, pause)
	case "usurp": // one that was paused comes back when another has its transactional id
		a.pause(p, pause)
		a.launch(victim)
	}
}

func (a *arena) pause(p *sluicetest.Program, d time.Duration) {
	p.Pause()
	a.resumeAt[p] = time.Now().Add(d)
}

func (a *arena) resumeDue(all bool) {
	for p, at := range a.resumeAt {
		if all || time.Now().After(at) {
			p.Resume()
			delete(a.resumeAt, p)
		}
	}
}

func (a *arena) terminate(which func(*slot) bool) {
	for _, s := range a.slots {
		if which(s) {
			for _, p := range s.running {
				p.Terminate(time.Minute)
			}
		}
	}
}

// awaitUse waits until a client has committed or read something in every slot: one that was killed again and again may not have come to it.
func (a *arena) awaitUse() {
	sluicetest.Eventually(a.t, 3*time.Minute, func(context.Context) error {
		a.launchMissing()
		for _, s := range a.slots {
			for launch := 1; launch <= s.launches && !s.useful; launch++ {
				text, err := os.ReadFile(historyFile(a.dir, s.name, launch))
				s.useful = err == nil && (bytes.Contains(text, []byte(" committed ")) || bytes.Contains(text, []byte(" read ")))
			}
			if !s.useful {
				return fmt.Errorf("%s has done nothing", s.name)
			}
		}
		return nil
	})
}

// settle ends the writers, waits until nothing is open any more, and lets the copiers copy the rest.
func (a *arena) settle(adm *kadm.Client) {
	a.terminate(func(s *slot) bool { return s.role == "writer" })
	a.waitStable(adm)
	want := map[int32]int64{} // the offset after the last record that is there
	for partition := range int32(txnclient.Partitions) {
		for _, r := range readCommitted(a.t, a.broker.Bootstrap(), txnclient.Lists, partition) {
			want[partition] = r.Offset + 1
		}
	}
	for _, s := range a.slots {
		if s.role == "copier" && !slices.ContainsFunc(s.running, (*sluicetest.Program).Running) {
			a.launch(s)
		}
	}
	sluicetest.Eventually(a.t, 3*time.Minute, func(ctx context.Context) error {
		offsets, err := adm.FetchOffsets(ctx, txnclient.CopierGroup)
		if err != nil {
			return err
		}
		for partition, end := range want {
			if at, ok := offsets.Lookup(txnclient.Lists, partition); !ok || at.At < end {
				return fmt.Errorf("the copiers are at %d of %d in %s-%d", at.At, end, txnclient.Lists, partition)
			}
		}
		return nil
	})
	a.terminate(func(s *slot) bool { return s.role == "copier" })
	a.waitStable(adm)
}

// waitStable waits until no transaction is open. One that hangs is the history's judge's to find, so there is no failure here.
func (a *arena) waitStable(adm *kadm.Client) {
	for deadline := time.Now().Add(4 * txnclient.TransactionTimeout); time.Now().Before(deadline); wait(a.t.Context(), 100*time.Millisecond) {
		open := false
		for _, e := range a.ends(adm) {
			open = open || e.stable < e.high
		}
		if !open {
			return
		}
	}
}

// end is where a partition ends.
type end struct {
	topic        string
	partition    int32
	stable, high int64 // last stable offset and high watermark, both exclusive
}

// ends asks for the ends of all partitions, until each has a leader that answers.
func (a *arena) ends(adm *kadm.Client) (ends []end) {
	sluicetest.Eventually(a.t, time.Minute, func(ctx context.Context) error {
		stable, err := adm.ListCommittedOffsets(ctx, txnclient.Lists, txnclient.Copies)
		if err == nil {
			err = stable.Error()
		}
		if err != nil {
			return err
		}
		high, err := adm.ListEndOffsets(ctx, txnclient.Lists, txnclient.Copies)
		if err == nil {
			err = high.Error()
		}
		ends = nil
		high.Each(func(o kadm.ListedOffset) {
			at, _ := stable.Lookup(o.Topic, o.Partition)
			ends = append(ends, end{o.Topic, o.Partition, at.Offset, o.Offset})
		})
		return err
	})
	return ends
}

// readFinal reads every partition up to its last stable offset and records that as a reader of the history.
func (a *arena) readFinal(adm *kadm.Client, name string) {
	ctx, cancel := context.WithTimeout(a.t.Context(), 3*time.Minute)
	defer cancel()
	file, err := os.Create(historyFile(a.dir, name, 1))
	if err != nil {
		a.t.Fatal(err)
	}
	defer file.Close()
	c := &txnclient.Client{History: file}
	for _, e := range a.ends(adm) {
		cl := open(a.t, a.broker.Bootstrap(), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{e.topic: {e.partition: kgo.NewOffset().AtStart()}}))
		for next := int64(0); next < e.stable; {
			fetches := cl.PollFetches(ctx)
			if err := fetches.Err0(); err != nil {
				a.t.Fatalf("%s-%d: at %d of %d: %v", e.topic, e.partition, next, e.stable, err)
			}
			fetches.EachRecord(func(r *kgo.Record) {
				next = max(next, r.Offset+1)
				if !r.Attrs.IsControl() {
					c.Note("read %s %s-%d %d %s", name, r.Topic, r.Partition, r.Offset, r.Value)
				}
			})
		}
		c.Note("ended %s %s-%d %d %d", name, e.topic, e.partition, e.stable, e.high)
		cl.Close()
	}
}

// judge reads what was recorded, and says what is wrong with it.
func (a *arena) judge(start time.Time) {
	paths, err := filepath.Glob(filepath.Join(a.dir, "*.history"))
	if err != nil {
		a.t.Fatal(err)
	}
	var files [][]history.Event
	events := 0
	for _, path := range paths {
		file, err := os.Open(path)
		if err != nil {
			a.t.Fatal(err)
		}
		read, err := history.Read(file)
		file.Close()
		if err != nil {
			a.t.Fatalf("%s: %v", path, err)
		}
		files = append(files, read)
		events += len(read)
	}
	anomalies, summary, err := history.Check(files, history.Options{Final: final, ConsumedWhole: []string{txnclient.Lists}})
	if err != nil {
		a.t.Fatal(err)
	}
	for i, anomaly := range anomalies {
		if i == 20 {
			a.t.Errorf("… and %d more", len(anomalies)-i)
			break
		}
		a.t.Error(anomaly)
	}
	a.t.Logf("%v, %v: %d events of %d files; %+v; %d anomalies", time.Since(start).Round(time.Second), a.done, events, len(paths), summary, len(anomalies))
	if a.t.Failed() {
		if kept, err := os.MkdirTemp("", "sluice-history-"); err == nil && os.CopyFS(kept, os.DirFS(a.dir)) == nil {
			a.t.Logf("the history is in %s", kept)
		}
	}
}
