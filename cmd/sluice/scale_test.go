package main

// The part "scale" runs every command, console route and periodic job in a cluster with N of each
// thing, and in one with 10 N. It compares work that can be counted, so a busy machine does not fail it.

import (
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice/addon/mirror/mirrors"
	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/cmd/sluice/internal/standin/kafkatool"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

var scaleN = flag.Int("scale.n", 0, "run TestScale with `N` and 10 N of each thing")

// work is what the process has done, which has both the clients and the brokers.
type work struct {
	allocations, bytes int64
	requests           map[string]int64 // by requestKind
}

// requestKind separates a mirror's requests by API. A mirror repeats some of each kind on a timer, so their
// sum grows with the time that a step takes. A request for each thing makes one kind grow.
func requestKind(clientID, api string) string {
	if clientID == "sluice-mirror" {
		return "the mirror's " + api
	}
	return "requests"
}

func allocated() work {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return work{allocations: int64(m.Mallocs), bytes: int64(m.TotalAlloc)}
}

func (w work) minus(o work) work {
	requests := map[string]int64{}
	for kind, count := range w.requests {
		if count != o.requests[kind] {
			requests[kind] = count - o.requests[kind]
		}
	}
	return work{w.allocations - o.allocations, w.bytes - o.bytes, requests}
}

func (w work) String() string {
	return fmt.Sprintf("%d allocations, %d KiB, %v", w.allocations, w.bytes>>10, w.requests)
}

// maxGrowth lies between the 10 of linear work and the 100 of quadratic work.
const maxGrowth = 20

// grewTooFast compares the work at n with that at 10 n. The allowance for each of the 10 n things
// covers the periodic jobs that happen to run meanwhile.
func grewTooFast(small, large work, n int) bool {
	const allocationsEach, bytesEach = 200, 32 << 10
	things := 10 * int64(n)
	return large.allocations > maxGrowth*small.allocations+allocationsEach*things || large.bytes > maxGrowth*small.bytes+bytesEach*things
}

// asksForEach reports whether the 9 n further things have cost about a request each.
func asksForEach(small, large work, n int) bool {
	further := slices.Collect(maps.Values(large.minus(small).requests))
	return slices.ContainsFunc(further, func(count int64) bool { return count > 6*int64(n) })
}

func needScale(t *testing.T) int {
	if *scaleN == 0 {
		t.Skip("make test-full PART=scale runs it")
	}
	return *scaleN
}

func TestScale_CommandsAndRoutes(t *testing.T) {
	n, steps := needScale(t), readScaleScript(t)
	var small, large []work
	t.Run("small", func(t *testing.T) { small = runScaleScript(t, steps, n) })
	t.Run("large", func(t *testing.T) { large = runScaleScript(t, steps, 10*n) })
	for i, s := range steps[:min(len(small), len(large))] {
		if s.unjudged || s.verb == "exempt" || s.verb == "job" {
			continue
		}
		report := fmt.Sprintf("%s:%d: %.70s\n\t%v\n\t%v", scaleScript, s.line, s.text, small[i], large[i])
		switch {
		case grewTooFast(small[i], large[i], n):
			t.Errorf("grows faster than the cluster: %s", report)
		case asksForEach(small[i], large[i], n) && !s.perItem:
			t.Errorf("sends a request for each thing: %s", report)
		default:
			t.Log(report)
		}
	}
}

// scaleRun is one run of the script.
type scaleRun struct {
	t        *testing.T
	n        int
	dir      string
	clusters map[string]*brokertest.Cluster
	current  *brokertest.Cluster
	output   string // of the last step

	mu       sync.Mutex
	requests map[string]int64 // of clients, to all clusters, by requestKind; mu guards it
}

func runScaleScript(t *testing.T, steps []scaleStep, n int) (done []work) {
	r := &scaleRun{t: t, n: n, dir: t.TempDir(), clusters: map[string]*brokertest.Cluster{}, requests: map[string]int64{}}
	t.Setenv("SLUICE_CONTEXT", "")
	t.Setenv("XDG_CONFIG_HOME", r.dir)
	for _, variable := range numbered("PASSWORD_USER_", n) { // an exported file names them
		t.Setenv(variable, "secret")
	}
	for _, s := range steps {
		before, began := r.work(), time.Now()
		err := r.run(s, r.expand(s.text))
		// On a busy machine the console gives up on a slow broker. Only the last attempt counts.
		for attempt := 0; attempt < 3 && err != nil && s.verb == http.MethodGet && !s.mayFail; attempt++ {
			before = r.work()
			err = r.run(s, r.expand(s.text))
		}
		done = append(done, r.work().minus(before))
		if took := time.Since(began); took > 5*time.Second {
			t.Logf("%s:%d: %.70s took %v", scaleScript, s.line, s.text, took.Round(time.Second))
		}
		if err != nil && !s.mayFail {
			t.Errorf("%s:%d: %.70s: %.500v", scaleScript, s.line, s.text, err)
		}
	}
	return done
}

func (r *scaleRun) work() work {
	w := allocated()
	r.mu.Lock()
	defer r.mu.Unlock()
	w.requests = maps.Clone(r.requests)
	return w
}

func (r *scaleRun) expand(text string) (words []string) {
	names := []string{"{n}", strconv.Itoa(r.n), "{2n}", strconv.Itoa(2 * r.n), "{last}", strconv.Itoa(r.n - 1), "{dir}", r.dir}
	for name, c := range r.clusters {
		if strings.Contains(text, "{"+name+"}") {
			names = append(names, "{"+name+"}", c.Nodes[0].Address())
		}
	}
	for word := range strings.FieldsSeq(strings.NewReplacer(names...).Replace(text)) {
		if prefix, many := strings.CutSuffix(word, "{i}"); many {
			words = append(words, numbered(prefix, r.n)...)
		} else {
			words = append(words, word)
		}
	}
	return words
}

func (r *scaleRun) run(s scaleStep, words []string) (err error) {
	switch {
	case s.verb == "exempt", s.verb == "job":
	case s.verb == "start":
		r.start(words[1], words[2:])
	case s.verb == "use":
		r.use(words[1])
	case s.verb == "stop":
		r.current.Stop()
	case s.verb == "fill":
		scaleFixture{r.current, r.n, slices.Contains(words, "tiered")}.fill()
	case s.verb == "await":
		least, _ := strconv.Atoi(words[2])
		awaitMetric(r.current, words[1], least)
	case s.verb == "until":
		brokertest.Until(r.t, s.text, func(context.Context) (bool, error) {
			err := r.command(words[2:])
			return strings.Contains(r.output, words[1]), err
		})
	case s.verb == "write":
		return os.WriteFile(words[1], []byte(strings.Join(words[2:], " ")), 0o600)
	case s.verb == "save":
		return os.WriteFile(words[1], []byte(r.output), 0o600)
	case s.isRoute():
		url := "http://" + r.current.Nodes[0].AdminAddress()
		if strings.HasPrefix(words[1], "/console/") {
			url += "/api/v1"
		}
		r.output, err = call(r.t.Context(), http.DefaultClient, s.verb, url+words[1], strings.Join(words[2:], " "))
	default:
		return r.command(words)
	}
	return err
}

// start takes the number of nodes, "bucket" or "disk", and broker configs.
func (r *scaleRun) start(name string, words []string) {
	nodes, _ := strconv.Atoi(words[0])
	bucket := ""
	if slices.Contains(words, "bucket") {
		bucket = filepath.Join(r.dir, "bucket")
	}
	config := scaleConfig(bucket, slices.DeleteFunc(slices.Clone(words), func(w string) bool { return !strings.Contains(w, "=") })...)
	if slices.Contains(words, "disk") {
		config.DataDir = filepath.Join(r.dir, name)
	}
	c := brokertest.StartOnLoopback(r.t, nodes, config)
	r.clusters[name] = c
	r.use(name)
	requests, err := c.Controls.Trace(r.t.Context(), broker.TraceFilter{})
	c.Must(err)
	go func() {
		for request := range requests {
			r.mu.Lock()
			r.requests[requestKind(request.ClientID, request.API)] += 1 + request.Dropped
			r.mu.Unlock()
		}
	}()
}

func (r *scaleRun) use(name string) {
	r.current = r.clusters[name]
	r.t.Setenv("SLUICE_BOOTSTRAP", r.current.Nodes[0].Address())
	r.t.Setenv("SLUICE_SCHEMA_REGISTRY_URL", r.current.Nodes[0].SchemaRegistryURL())
}

// commandTimeout ends a command that hangs.
const commandTimeout = 5 * time.Minute

func (r *scaleRun) command(args []string) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), commandTimeout)
	defer cancel()
	var out, errs strings.Builder
	defer func() { r.output = out.String() }()
	process := kafkatool.Process{In: strings.NewReader("line\n"), Out: &out, Err: &errs, Start: time.Now(), Sluice: execute}
	if code, isTool := kafkatool.Run(ctx, args, process); isTool {
		if code != 0 {
			return fmt.Errorf("exit code %d: %s", code, &errs)
		}
		return nil
	}
	root := newRootCommand()
	if cmd, _, err := root.Find(args); err == nil && cmd.Flags().Lookup("admin") != nil && cmd.Name() != "wait" {
		args = append(args, "--admin", r.current.Nodes[0].AdminAddress())
	}
	root.SetArgs(args)
	root.SetIn(process.In)
	root.SetOut(&out)
	root.SetErr(io.Discard)
	return root.ExecuteContext(ctx)
}

// idlePeriod is longer than the interval of every periodic job, once TestScale_PeriodicJobs has
// shortened those of an hour or more.
const idlePeriod = 11 * time.Minute

// idleWork returns what a full cluster, and another that mirrors it, do by themselves in virtual time.
func idleWork(t *testing.T, n int, jobs []string) (done work) {
	bucket := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.Start(t, 3, scaleConfig(bucket, "default.replication.factor=2", "sluice.balance.enable=true",
			"sluice.scrub.interval.ms=300000", "metadata.log.max.snapshot.interval.ms=300000",
			"transaction.remove.expired.transaction.cleanup.interval.ms=300000"))
		scaleFixture{c, n, true}.fill()
		target := brokertest.Start(t, 1, broker.Config{Network: c.Network, Listen: "target:19092", Admin: "127.0.0.1:0"})
		c.Must(mirrors.Create(c.Context(), target.Kafka, "m", definition.Source{Seeds: c.Addresses()}, mirror.Spec{Topics: []string{"wide", "topic-.*"}}))

		before := allocated()
		c.Pass(idlePeriod)
		done = allocated().minus(before)

		running := strings.Join(slices.Concat(metricLines(c, "sluice_service_failing"), metricLines(target, "sluice_service_failing")), "\n")
		for _, job := range jobs {
			if !strings.Contains(running, `"`+job+`"} 0`) {
				t.Errorf("%s is off or failing:\n%s", job, running)
			}
		}
	})
	return done
}

// Time alone runs every job, also those that are no service, such as retention, compaction and expiry.
func TestScale_PeriodicJobs(t *testing.T) {
	n := needScale(t)
	var jobs []string
	for _, s := range readScaleScript(t) {
		if name, isJob := strings.CutPrefix(s.text, "job "); isJob {
			jobs = append(jobs, name)
		}
	}
	// Heartbeats and replica fetches cost the same at any size, and would hide the growth.
	fixed := idleWork(t, 1, jobs)
	small, large := idleWork(t, n, jobs).minus(fixed), idleWork(t, 10*n, jobs).minus(fixed)
	t.Logf("\n\t%v\n\t%v", small, large)
	if grewTooFast(small, large, n) {
		t.Error("the periodic jobs grow faster than the cluster; compare the -memprofile of two sizes")
	}
}
