package tests

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest/newwork"
)

var powerSeeds = flag.Uint64("power-seeds", 2, "runs of each TestPowerFailures_Model")

// Whole brokers lose power three times. Every acknowledged transaction must survive, and new work must
// be right. Package sim cannot show that, because it has no groups and no queues.
func TestPowerFailures_Model(t *testing.T) { playPowerModel(t, false) }

// The disks have ignored the syncs, so each replica of each log is cut at its own point.
func TestPowerFailures_ModelOfCutLogs(t *testing.T) { playPowerModel(t, true) }

func playPowerModel(t *testing.T, cutsLogs bool) {
	t.Parallel()
	for seed := range *powerSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runLossy(t, 1+2*int(seed%2), func(c lossy) {
				m := &powerModel{lossy: c, rng: rand.New(rand.NewPCG(seed, 0)), cutsLogs: cutsLogs}
				m.run()
			})
		})
	}
}

// powerModel adds to the audit of new work the transactions that a failure meets in every state.
type powerModel struct {
	lossy
	rng      *rand.Rand
	cutsLogs bool
	apps     []*powerApp
	all      []*powerTransaction

	// A lost abort can leave no trace to repair it by, so no cut of the transaction log takes one.
	mayHaveAborted bool // since the last point
	keptForAborts  int  // batches of that log
}

type powerApp struct {
	id      string
	version int
	client  *kgo.Client       // nil until it starts, and after an error
	open    *powerTransaction // nil between two
}

type powerTransaction struct {
	app      *powerApp
	name     string
	values   []string // that are acknowledged
	outcome  string   // "committed" or "aborted" once that is acknowledged
	old      bool     // it has begun before logs were last cut
	doubtful bool     // it may be committed although that is not acknowledged
}

var powerLogs = []string{"pairs-0", "pairs-1", newwork.Topic + "-0", newwork.Queue + "-0", transactionLog, groupLog, shareLog}

func (m *powerModel) run() {
	m.CreateTopic("pairs", 2)
	work := m.BeginWork()
	for i := range 4 {
		m.apps = append(m.apps, &powerApp{id: fmt.Sprint("app", i), version: 1 + i%2})
	}
	for range 3 {
		m.mayHaveAborted = true           // as the last repair may have
		points := []powerPoint{m.point()} // the logs are flushed at least up to the first
		for range 10 + m.rng.IntN(60) {
			if m.rng.IntN(25) == 0 {
				m.Audit(work)
				m.mayHaveAborted = true
			}
			_ = m.step(m.apps[m.rng.IntN(len(m.apps))]) // the next step restarts the application
			points = append(points, m.point())
		}
		m.fail(points)
		for _, app := range m.apps {
			m.goOn(app)
		}
		m.Audit(work)
		m.check()
	}
}

// powerPoint has the batches of each log between two steps.
type powerPoint map[string]int

func (m *powerModel) point() powerPoint {
	m.Pass(10 * time.Millisecond)
	if !m.cutsLogs {
		return nil
	}
	p := powerPoint{}
	for _, log := range powerLogs {
		m.CutLog(1, log, func(batches int) int {
			p[log] = batches
			return batches
		})
	}
	if m.mayHaveAborted {
		m.keptForAborts, m.mayHaveAborted = p[transactionLog], false
	}
	return p
}

func (m *powerModel) fail(points []powerPoint) {
	if m.cutsLogs {
		m.cutLogs(points)
	} else {
		m.CutPower(m.rng, m.IDs()...)
	}
	for _, app := range m.apps {
		if m.rng.IntN(2) == 0 {
			m.stop(app)
		}
	}
	m.Must(m.TryStartNodes())
}

// cutLogs cuts each log after one of the steps, or in the middle of one.
func (m *powerModel) cutLogs(points []powerPoint) {
	m.Crash(m.IDs()...)
	inMidStep := m.rng.IntN(3) == 0
	for _, log := range powerLogs {
		survives := m.rng.IntN(3) == 0
		for _, id := range m.IDs() {
			m.CutLog(id, log, func(batches int) int {
				kept := points[m.rng.IntN(len(points))][log]
				if survives {
					return batches
				}
				if inMidStep || log != transactionLog {
					kept = max(kept-m.rng.IntN(3), points[0][log])
				}
				if log == transactionLog {
					kept = max(kept, m.keptForAborts)
				}
				return kept
			})
		}
	}
	for _, t := range m.all {
		t.old = true
	}
}

func (m *powerModel) stop(app *powerApp) {
	if app.client != nil {
		app.client.Close()
	}
	app.client = nil
	app.open = nil
}

func (m *powerModel) step(app *powerApp) error {
	switch choice := m.rng.IntN(10); {
	case choice == 0:
		m.stop(app)
		return nil
	case app.open == nil || choice < 5:
		return m.write(app, m.rng.Int32N(2))
	default:
		return m.end(app, choice < 8)
	}
}

func (m *powerModel) write(app *powerApp, partition int32) (err error) {
	if app.client == nil {
		m.mayHaveAborted = true // the transaction of its predecessor
		app.client = m.producer(app.id, app.version, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	if app.open == nil {
		app.open = &powerTransaction{app: app, name: fmt.Sprint(app.id, "/", len(m.all))}
		m.all = append(m.all, app.open)
		err = app.client.BeginTransaction()
	}
	t := app.open
	value := fmt.Sprint(t.name, "/", len(t.values))
	if err == nil {
		err = app.client.ProduceSync(m.Context(), &kgo.Record{Topic: "pairs", Partition: partition, Value: []byte(value)}).FirstErr()
	}
	if err != nil {
		m.stop(app)
		return err
	}
	t.values = append(t.values, value)
	return nil
}

func (m *powerModel) end(app *powerApp, commit bool) error {
	t := app.open
	app.open = nil
	m.mayHaveAborted = m.mayHaveAborted || !commit
	if err := app.client.EndTransaction(m.Context(), kgo.TransactionEndTry(commit)); err != nil {
		t.doubtful = t.doubtful || commit
		m.stop(app)
		return err
	}
	t.outcome = map[bool]string{true: "committed", false: "aborted"}[commit]
	return nil
}

// goOn ends an old transaction, and commits a new one. That may cost one restart for the loss of the
// producer's own state, and one if the next producer overtakes the check.
func (m *powerModel) goOn(app *powerApp) {
	if app.open != nil {
		_ = m.end(app, m.rng.IntN(2) == 0)
	}
	var err error
	for range 3 {
		err = m.write(app, 0)
		if err == nil {
			err = m.write(app, 1)
		}
		if err == nil {
			err = m.end(app, true)
		}
		if err == nil {
			return
		}
	}
	m.Fatalf("%s cannot commit after two restarts: %v\n%s", app.id, err, m.Warnings())
}

func (m *powerModel) check() {
	read := map[string]int{}
	for _, r := range m.CommittedRecords("pairs") {
		read[string(r.Value)]++
	}
	for _, t := range m.all {
		for _, value := range t.values {
			switch count := read[value]; {
			case count > 1:
				m.Fatalf("%s is read %d times", value, count)
			case count == 0 && t.outcome == "committed" && !t.old:
				m.Fatalf("%s is committed, and is not read\n%s", value, m.Warnings())
			case count == 1 && t.outcome != "committed" && !t.doubtful:
				m.Fatalf("%s of version %d is read, but its transaction is not committed\n%s", value, t.app.version, m.Warnings())
			}
		}
	}
}
