// Package health holds the checks of a cluster that `sluice doctor`, the console and the metric
// sluice_findings share. They find failures, and protection that is missing for the next loss. A
// front end gathers a Cluster, with whatever the user may see, and Check derives the findings from
// it without I/O. The package has no state.
//
// To add a check, add a row to the table in checks.go. If it needs more than configs, have the
// nodes report that (package report), or add a field to Broker.
package health

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client/quorum"
	"sluice/client/reassign"
	"sluice/protocol/ext/report"
)

// Severity says how bad a finding is.
type Severity string

// The severities.
const (
	Error   Severity = "error"   // clients do not work, or not all of the time
	Warning Severity = "warning" // clients work for now, but may not after the next loss or restart
)

// Finding is one problem and its fix. The texts are clauses in lower case, without a full stop.
type Finding struct {
	Severity Severity `json:"severity"`
	// Code is a stable identifier for scripts; the messages may change.
	Code    string `json:"code"`
	Problem string `json:"problem"`
	Change  string `json:"change"`
}

// Cluster is what a front end has learned about a cluster.
type Cluster struct {
	Brokers       []Broker // the live ones, as Metadata lists them
	HasController bool
	Topics        []kmsg.MetadataResponseTopic // those that the user may describe
	Moves         reassign.Moves               // nil if they could not be read
	Fenced        []int32                      // the registered brokers that are not live
	Quorum        *quorum.Quorum               // nil if it could not be read
	Now           time.Time                    // on the front end's clock

	members []Member // set by Check
}

// runRecover is the advice after every loss.
const runRecover = "run `sluice recover`, which shows what is lost and its plan"

// Check returns the findings of every check, in the order of the table.
func Check(c Cluster) []Finding {
	c.members = c.Members()
	var all findings
	for _, row := range checks() {
		row.run(c, &all)
	}
	return all
}

type findings []Finding

func (f *findings) add(s Severity, code, problem, change string) {
	*f = append(*f, Finding{s, code, problem, change})
}

// some joins the first few names, each once.
func some(names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > report.MaxNamed {
		return strings.Join(names[:report.MaxNamed], ", ") + " and others"
	}
	return strings.Join(names, ", ")
}

// counted returns "1 partition ONE" or "N partitions MANY".
func counted(n int, one, many string) string {
	if n == 1 {
		return "1 partition " + one
	}
	return fmt.Sprintf("%d partitions %s", n, many)
}

func itoa(id int32) string { return strconv.Itoa(int(id)) }

func milliseconds(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
