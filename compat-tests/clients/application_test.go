package clients

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// libraries are the programs of TestEvents. Each has an idempotent producer and a read_committed
// group consumer of one topic, and never replaces them. Timeouts and retries are the library's defaults.
//
// A program's environment has BOOTSTRAP, TOPIC, PARTITIONS and optionally TRANSACTIONAL_ID and GROUP_PROTOCOL.
// It prints "read KEY" for each record that it consumes. It reads these commands from its standard
// input, and prints "ok" or "failed REASON" when one has completed:
//
//	start FIRST COUNT BYTES   sends random values with the keys from FIRST on, each to partition KEY % PARTITIONS
//	wait                      waits for the records of the start commands since the last wait
//	begin, commit, abort      a transaction
var libraries = []client{
	javaProgram("java", "Events", "4.4.0", "1.7.36"),
	installedAs("confluent-kafka", "librdkafka", "confluent_events.py"),
	goProgram("franz-go"),
	goProgram("sarama"),
	installedAs("kafkajs", "kafkajs", "events.js"),
	installedAs("aiokafka", "aiokafka", "aiokafka_events.py"),
	kip848(javaProgram("java", "Events", "4.4.0", "1.7.36")),
	kip848(installedAs("confluent-kafka", "librdkafka", "confluent_events.py")),
	kip848(goProgram("franz-go")),
}

// installedAs returns a client that runs a script with the installation of a row of the matrix.
func installedAs(row, name, script string) client {
	c := matrixRow(row)
	c.name, c.command = name, []string{c.command[0], script}
	return c
}

func goProgram(name string) client {
	return client{name: name, install: []string{"go", "build", "-buildvcs=false", "-o", "out/", "./golang"}, command: []string{"out/golang", name}}
}

// patience is how long a client may take before it counts as stopped. It exceeds the libraries'
// request and session timeouts.
const patience = 2 * time.Minute

var errNoReply = errors.New("no reply")

// An application is a running program of libraries. Its name is also that of its topic and group.
// One goroutine at a time may use it.
type application struct {
	*sluicetest.Program
	t       *testing.T
	input   *os.File
	replies chan error // holds the reply to the last command
	read    sync.Map   // the keys that the consumer has printed

	transactional bool
	// allowed has the symptoms of knownSymptoms. It is empty before the event, and while recording.
	allowed outcome
	// hung is set once a command gets no reply. A late reply would be taken for the next command's.
	hung    bool
	nextKey int
	// The log must have each key of acknowledged, and no key of withdrawn, which were rejected or
	// aborted. The keys of other failed writes are in neither.
	acknowledged, withdrawn []string
	inFlight                []string // keys that were started, and for which the next write waits too
	skippable               []string // keys written before the consumer found its position in a new log
	outcome                 outcome  // the symptoms so far
}

func startApplication(t *testing.T, c client, bootstrap []string, e event) *application {
	stdin, input, err := os.Pipe()
	check(t, err)
	defer stdin.Close()
	output, stdout, err := os.Pipe()
	check(t, err)
	defer stdout.Close()
	t.Cleanup(func() { input.Close() })

	env := []string{"BOOTSTRAP=" + strings.Join(bootstrap, ","), "TOPIC=" + c.name, fmt.Sprint("PARTITIONS=", e.partitions)}
	env = append(env, c.env...)
	if e.transactional {
		env = append(env, "TRANSACTIONAL_ID="+c.name)
	}
	a := &application{t: t, input: input, replies: make(chan error, 1), transactional: e.transactional}
	a.Program = sluicetest.StartProgram(t, sluicetest.Program{Name: c.name, Dir: c.dir, Command: c.command, Env: env, Stdin: stdin, Stdout: stdout})
	go a.listen(output)
	return a
}

func (a *application) listen(output *os.File) {
	defer output.Close()
	for lines := bufio.NewScanner(output); lines.Scan(); {
		switch word, rest, _ := strings.Cut(lines.Text(), " "); word {
		case "read":
			a.read.Store(rest, true)
		case "ok":
			a.replies <- nil
		case "failed":
			a.replies <- errors.New(rest)
		}
	}
}

// limit returns how long the test waits before it notes a stop. An allowed stop needs no certainty.
func (a *application) limit(stop symptom) time.Duration {
	if slices.Contains(a.allowed, stop) {
		return 3 * time.Second
	}
	return patience
}

// do runs commands until one fails.
func (a *application) do(commands ...string) error {
	if a.hung {
		return errNoReply
	}
	for _, command := range commands {
		if _, err := fmt.Fprintln(a.input, command); err != nil {
			return err
		}
		select {
		case err := <-a.replies:
			if err != nil {
				return fmt.Errorf("%s: %w", command, err)
			}
		case <-time.After(a.limit(producerStops)):
			a.hung = true
			return fmt.Errorf("%s: %w", command, errNoReply)
		}
	}
	return nil
}

// newRecords returns unused keys, and the command that starts to send them.
func (a *application) newRecords(count, bytes int) (keys []string, send string) {
	send = fmt.Sprintf("start %d %d %d", a.nextKey, count, bytes)
	for range count {
		keys = append(keys, fmt.Sprint(a.nextKey))
		a.nextKey++
	}
	return keys, send
}

// write produces valid records, and reports whether all were acknowledged.
func (a *application) write(count, bytes int) bool { return a.writeSeveral(1, count, bytes) }

// writeSeveral is write for several sends, with one wait and at most one transaction.
func (a *application) writeSeveral(sends, count, bytes int) bool {
	keys := a.inFlight
	a.inFlight = nil
	var commands []string
	for range sends {
		sent, send := a.newRecords(count, bytes)
		keys = append(keys, sent...)
		commands = append(commands, send)
	}
	commands = append(commands, "wait")
	if a.transactional {
		commands = slices.Concat([]string{"begin"}, commands, []string{"commit"})
	}
	if err := a.do(commands...); err != nil {
		a.note(writeFails, err)
		return false
	}
	a.acknowledged = append(a.acknowledged, keys...)
	return true
}

// pipelining has the libraries that send a partition's next batch before they have the response to the last.
var pipelining = []string{"java", "librdkafka", "franz-go"}

// sendAhead starts several writes to each partition while their responses are lost. It returns when the
// broker has stored as many as the library sends ahead, which the consumer shows by reading them.
func (a *application) sendAhead(partitions int) {
	const writes = 3
	for i := range writes {
		keys, send := a.newRecords(partitions, smallValue)
		a.inFlight = append(a.inFlight, keys...)
		if err := a.do(send); err != nil {
			a.t.Errorf("%s: %v", a.Name, err)
		}
		if i > 0 && !slices.Contains(pipelining, strings.TrimSuffix(a.Name, "-848")) {
			continue
		}
		// A write can take several of the five requests that may be in flight, so the last one may stay unsent.
		limit := patience
		if i == writes-1 {
			limit = time.Second
		}
		stored := func() bool { return slices.ContainsFunc(keys, func(key string) bool { return a.hasRead(key) }) }
		if !within(limit, stored) && limit == patience {
			a.t.Errorf("%s has only %d writes in flight", a.Name, i)
		}
	}
}

// within reports whether a condition comes true before the limit.
func within(limit time.Duration, condition func() bool) bool {
	deadline := time.Now().Add(limit)
	for poll := time.Tick(20 * time.Millisecond); !condition(); <-poll {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// keepWriting notes a stop unless three more writes succeed.
func (a *application) keepWriting(count int) {
	deadline := time.Now().Add(a.limit(producerStops))
	backoff := 100 * time.Millisecond
	for successes := 0; successes < 3; {
		switch ok := a.write(count, smallValue); {
		case ok:
			successes++
		case a.hung || time.Now().Add(backoff).After(deadline):
			a.note(producerStops, fmt.Sprint(successes, " writes have succeeded"))
			return
		default:
			time.Sleep(backoff)
			backoff *= 2
		}
	}
}

// awaitRead notes a stop unless the consumer reads the keys.
func (a *application) awaitRead(keys []string) {
	if !within(a.limit(consumerStops), func() bool { return a.hasRead(keys...) }) {
		a.note(consumerStops, "it has not read all keys up to "+keys[len(keys)-1])
	}
}

func (a *application) hasRead(keys ...string) bool {
	for _, key := range keys {
		if _, ok := a.read.Load(key); !ok {
			return false
		}
	}
	return true
}

// audit compares what the application has reported with how often the log has each key.
func (a *application) audit(log map[string]int) {
	for _, key := range a.acknowledged {
		if log[key] == 0 {
			a.note(recordLost, key)
		}
	}
	for _, key := range a.withdrawn {
		if log[key] > 0 || a.hasRead(key) {
			a.note(withdrawnVisible, key)
		}
	}
	for key, copies := range log {
		if copies > 1 {
			a.note(recordDuplicated, key)
		}
		if !a.hasRead(key) && !slices.Contains(a.skippable, key) {
			a.note(recordUnread, key)
		}
	}
}

func TestAudit(t *testing.T) {
	for want, log := range map[symptom]map[string]int{
		recordLost:       {},
		recordDuplicated: {"acknowledged": 2},
		recordUnread:     {"acknowledged": 1, "failed": 1},
		withdrawnVisible: {"acknowledged": 1, "aborted": 1},
	} {
		a := &application{Program: &sluicetest.Program{}, t: t, acknowledged: []string{"acknowledged"}, withdrawn: []string{"aborted"}}
		a.read.Store("acknowledged", true)
		a.audit(log)
		if !slices.Contains(a.outcome, want) {
			t.Errorf("the log %v gives %v, want %s", log, a.outcome, want)
		}
	}
}

// note adds a symptom to the outcome, and logs its first occurrence.
func (a *application) note(s symptom, detail any) {
	if !slices.Contains(a.outcome, s) {
		a.outcome = append(a.outcome, s)
		a.t.Logf("%s: %s: %v", a.Name, s, detail)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
