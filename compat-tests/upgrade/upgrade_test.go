// Package upgrade checks that data written by each release opens whole in the current build.
// `make test-full PART=upgrade` builds the releases from git history and lists them in $SLUICE_RELEASES.
package upgrade

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// timeout bounds each wait for the cluster. Only a failing test reaches it.
const timeout = 2 * time.Minute

type release struct{ revision, binary string }

// first reports whether this is the first release, which has no queues, users, ACLs, quotas or
// snapshots.
func (r release) first() bool { return strings.HasPrefix(r.revision, "960d8cc") }

// lacksServices reports whether the release has no tiered storage, schema registry or SQS endpoint.
func (r release) lacksServices() bool { return r.first() || strings.HasPrefix(r.revision, "38aacca") }

// lacksMirrors reports whether the release has no mirrors or __sluice_state, and no terms, forks, start
// marks or copies in its bucket.
func (r release) lacksMirrors() bool {
	return r.lacksServices() || strings.HasPrefix(r.revision, "b3d8959f")
}

// lacksHistory reports whether the release has no sluice-compaction files, and no heartbeats, grace marks
// or history of states in its bucket.
func (r release) lacksHistory() bool {
	return r.lacksMirrors() || strings.HasPrefix(r.revision, "0e160d25")
}

// lacksUnfinishedMarks reports whether the release has no marks of unfinished restores and queues, no
// term in its heartbeats, and no cuts or choice of purges in its mirrors.
func (r release) lacksUnfinishedMarks() bool {
	return r.lacksHistory() || strings.HasPrefix(r.revision, "71eb59c6")
}

// lacksJournal reports whether the release has no journal, and skips no schema IDs when a mirror starts.
func (r release) lacksJournal() bool {
	return r.lacksUnfinishedMarks() || slices.ContainsFunc([]string{"7b7b91e5", "be6d9d59", "1d22ac96", "917ad776"}, func(revision string) bool {
		return strings.HasPrefix(r.revision, revision)
	})
}

// isTooOldAPeer reports whether a rolling upgrade cannot start from the release.
func (r release) isTooOldAPeer() bool { return r.revision != os.Getenv("RELEASE") }

// lacksIDEpochs reports whether the release goes on with the next IDs after a loss. Later ones skip
// idsPerLoss schema IDs.
func (r release) lacksIDEpochs() bool { return r.lacksHistory() }

const idsPerLoss = 1_000_000

// current is the build under test.
func current(t *testing.T) release { return release{"current", sluicetest.Binary(t)} }

// releases parses $SLUICE_RELEASES, a list of REVISION=BINARY.
func releases(t *testing.T) []release {
	t.Helper()
	var all []release
	for pair := range strings.FieldsSeq(os.Getenv("SLUICE_RELEASES")) {
		revision, binary, _ := strings.Cut(pair, "=")
		all = append(all, release{revision, binary})
	}
	if len(all) == 0 {
		t.Fatal("$SLUICE_RELEASES is not set: run `make test-full PART=upgrade`")
	}
	return all
}

func TestReleaseDataOpensWhole(t *testing.T) {
	t.Parallel()
	for _, r := range releases(t) {
		for layout, create := range map[string]func(*testing.T, release) *nodes{
			"one node": oneNode, "three static voters": threeNodes(false), "three dynamic voters": threeNodes(true),
		} {
			for ending, signal := range map[string]os.Signal{"clean": syscall.SIGTERM, "killed": syscall.SIGKILL} {
				t.Run(r.revision+"/"+layout+"/"+ending, func(t *testing.T) {
					t.Parallel()
					testUpgrade(t, create(t, r), r, signal)
				})
			}
		}
	}
}

func testUpgrade(t *testing.T, nodes *nodes, r release, signal os.Signal) {
	nodes.Launch()
	nodes.WaitReady()
	c := connect(t, nodes)
	work := sluicetest.BeginWork(t, nodes.forWork(r))
	var checks []func()
	for _, write := range r.workloads() {
		checks = append(checks, write(c))
	}
	if !r.lacksMirrors() {
		c.skippedIDs = idsPerLoss // a workload has a mirror that copies no schemas
	}
	if !r.lacksJournal() {
		c.skippedIDs += idsPerLoss // the release has skipped them for that mirror, and again for its forced stop
	}
	// Brokers apply metadata in order, so one that knows this topic has every change of the workloads.
	c.createTopic("last-change", 1)
	before := c.awaitState()

	nodes.upgrade(t, signal)
	c.wantState(before)
	for _, check := range checks {
		check()
	}
	work.Audit()
}
