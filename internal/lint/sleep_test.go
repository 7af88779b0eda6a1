package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// allowedSleeps counts the sleeps that are a test's input and not a wait for an event.
var allowedSleeps = map[string]int{
	"broker/internal/tests/damaged_fetch_test.go":   2, // in the bubble of runLossCluster
	"broker/internal/tests/share_silent_test.go":    1, // the duration of a job, in brokertest's bubble
	"cmd/sluice/slow_bucket_test.go":                1, // the latency of the bucket
	"compat-tests/clients/application_test.go":      1, // the pace of retries
	"compat-tests/clients/deployment_test.go":       1, // the pace of a producer
	"compat-tests/clients/events_test.go":           3, // the durations of the pauses, and the pace of a coordinator's moves
	"compat-tests/clients/relay_test.go":            1, // the injected delay of a request
	"compat-tests/cluster/link_linux_test.go":       2, // the start and the duration of a measurement
	"compat-tests/cluster/device_linux_test.go":     1, // the pace of a program that fills a disk
	"compat-tests/cluster/failover_clients_test.go": 1, // the time in which all clients must make progress
	"compat-tests/cluster/fleet_audits_test.go":     2, // the pace of large requests, and the time in which nothing may move
	"compat-tests/cluster/hundred_test.go":          1, // a measurement without faults
	"compat-tests/cluster/mirror_linux_test.go":     2, // the pace of a producer, and the injected delay of a packet
	"compat-tests/cluster/steady_linux_test.go":     2, // the durations of the disturbances
	"compat-tests/cluster/vanish_test.go":           3, // the quiet time before a fault, the start of a measurement, and a blip
	"compat-tests/cluster/nemesis_test.go":          1, // the random duration of an injected fault
	"compat-tests/cluster/sqs_ledger_test.go":       2, // the pace of the clients' requests and retries
	"compat-tests/queues/pace_test.go":              1, // the duration of a job
	"compat-tests/registry/bench_test.go":           1, // the idle time before a measurement of memory
	"compat-tests/tiered/bench_store_test.go":       2, // the store's latency and rate
	"compat-tests/tiered/bench_latency_test.go":     2, // the pace of a consumer, and a measurement without load
	"client/queue/tests/work_test.go":               1, // the duration of a job, in brokertest's bubble
}

// TestNoSleepingTests rejects tests that sleep on the real clock. Files that import
// testing/synctest are exempt, because a sleep in a bubble takes no real time.
func TestNoSleepingTests(t *testing.T) {
	dir, fset := root(t), token.NewFileSet()
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && path != "." && (entry.Name()[0] == '.' || entry.Name() == "node_modules") {
			return fs.SkipDir
		}
		if !strings.HasSuffix(path, "_test.go") {
			return nil
		}
		file, err := parser.ParseFile(fset, filepath.Join(dir, path), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		if found := sleeps(file); len(found) > allowedSleeps[path] {
			for _, at := range found {
				t.Errorf("%s sleeps: wait for the event, or use testing/synctest", fset.Position(at))
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

var sleepExpression = regexp.MustCompile(`^(time\.Sleep|<-time\.(After|Tick|NewTimer))\(`)

// sleeps finds time.Sleep calls and receives from a new timer. A receive in a select with other
// cases is a timeout, not a sleep.
func sleeps(file *ast.File) (found []token.Pos) {
	if slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool { return i.Path.Value == `"testing/synctest"` }) {
		return nil
	}
	timeouts := map[ast.Node]bool{}
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.SelectStmt:
			for _, clause := range n.Body.List {
				timeouts[clause.(*ast.CommClause).Comm] = len(n.Body.List) > 1
			}
		case *ast.CallExpr, *ast.UnaryExpr:
			if sleepExpression.MatchString(types.ExprString(n.(ast.Expr))) {
				found = append(found, n.Pos())
			}
		}
		return !timeouts[node]
	})
	return found
}

func TestSleepDetection(t *testing.T) {
	for body, want := range map[string]int{
		"time.Sleep(d)":                                     1,
		"<-time.After(d)":                                   1,
		"_ = <-time.NewTimer(d).C":                          1,
		"select { case <-time.After(d): }":                  1,
		"select { case <-done: <-time.After(d); default: }": 1,
		"select { case <-done: ; case <-time.After(d): }":   0,
		"deadline := time.After(d)":                         0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() { "+body+" }", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(sleeps(file)); got != want {
			t.Errorf("%s: found %d sleeps, want %d", body, got, want)
		}
	}
}
