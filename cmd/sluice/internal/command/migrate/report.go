package migrate

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
)

type severity string

const (
	blocker severity = "blocker" // Sluice would not start, or would lose data or a safeguard
	warning severity = "warning" // behavior or availability changes
	ignored severity = "ignored" // a config has no effect
)

var mostSevereFirst = []severity{blocker, warning, ignored}

// resourcesShown limits the resources per finding in text output. JSON lists all of them.
const resourcesShown = 5

type report struct {
	Blockers int       `json:"blockers"`
	Findings []finding `json:"findings"`
	// Ways are the keys of ways that fit the cluster, the better first.
	Ways []string `json:"ways"`

	seen map[[2]string]bool // by resource and subject
}

// ways has the advice for each way of migrating.
var ways = map[string]string{
	"replace": "replace the nodes one by one: clients keep their addresses, and nothing is copied",
	"mirror":  "copy it into a new cluster with `sluice mirror create`, and then change the clients' bootstrap address",
}

type finding struct {
	Severity  severity `json:"severity"`
	Subject   string   `json:"subject"` // a config key, a feature or an aspect of the cluster
	Message   string   `json:"message"`
	Resources []string `json:"resources"`
}

// add records the first finding about a resource's subject, so specific checks must run before
// general ones. Equal findings of several resources are merged.
func (r *report) add(level severity, resource, subject, message string) {
	key := [2]string{resource, subject}
	if r.seen[key] {
		return
	}
	r.seen[key] = true
	f := finding{level, subject, message, []string{resource}}
	i, found := slices.BinarySearchFunc(r.Findings, f, compareFindings)
	if found {
		r.Findings[i].Resources = append(r.Findings[i].Resources, resource)
		return
	}
	r.Findings = slices.Insert(r.Findings, i, f)
	if level == blocker {
		r.Blockers++
	}
}

func compareFindings(a, b finding) int {
	return cmp.Or(slices.Index(mostSevereFirst, a.Severity)-slices.Index(mostSevereFirst, b.Severity),
		strings.Compare(a.Subject, b.Subject), strings.Compare(a.Message, b.Message))
}

func (r *report) write(w io.Writer) error {
	for _, f := range r.Findings {
		resources := units.Some(f.Resources, resourcesShown)
		fmt.Fprintf(w, "%s  %s (%s)\n         %s\n", f.Severity, output.Clean(f.Subject), output.Clean(resources), output.Clean(f.Message))
	}
	_, err := fmt.Fprintf(w, "blockers: %d, other findings: %d\n", r.Blockers, len(r.Findings)-r.Blockers)
	if r.Blockers > 0 {
		fmt.Fprintln(w, "The blockers apply to replacing nodes.")
	}
	for _, way := range r.Ways {
		fmt.Fprintf(w, "You can %s.\n", ways[way])
	}
	if len(r.Ways) == 0 {
		fmt.Fprintln(w, "A mirror needs Kafka 2.1 or later.")
	}
	return err
}
