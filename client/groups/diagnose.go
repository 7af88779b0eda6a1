package groups

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Diagnosis says why a group is behind.
type Diagnosis struct {
	// Causes is empty if the group keeps up, or if the evidence shows no cause.
	Causes []Cause
	Rates  *Rates // nil without an earlier description
	// CatchUp is the time until the lag is gone at these rates. It is 0 unless the group is behind
	// and gaining.
	CatchUp time.Duration
}

// Cause is one reason for a group's lag, in whole sentences.
type Cause struct {
	// Code is a stable identifier for scripts; the sentences may change.
	Code    string `json:"code"`
	Problem string `json:"problem"`
	Advice  string `json:"advice"`
}

// Rates are in offsets per second, over the evidence's period. Consumed is Unknown if the samples
// suggest an offset reset.
type Rates struct{ Produced, Consumed float64 }

const (
	// markerLag is the lag that a consumer can keep although it has read everything, because some
	// clients do not commit past a transaction marker.
	markerLag = 1
	// A group rebalances repeatedly if it has done so repeatedRebalances times, not counting those
	// within rebalanceBurst of the last one counted: members that start together cause several.
	repeatedRebalances = 3
	rebalanceBurst     = 10 * time.Second
)

// Diagnose explains the group's lag, which must be set. It does no I/O.
func (g *Group) Diagnose(e Evidence) Diagnosis {
	if e.Period < MinPeriod {
		e.Earlier = nil
	}
	d := diagnoser{Group: g, Evidence: e, Rates: g.rates(e)}
	if d.Rates != nil && g.looksReset(e) {
		d.Rates.Consumed = Unknown
	}
	for _, p := range g.Partitions {
		if p.Lag > 0 || e.Leaderless[p.Name()] {
			d.unexplained = append(d.unexplained, p)
		}
	}
	if len(d.unexplained) == 0 {
		return d.Diagnosis
	}
	// Each partition is explained by the first step that applies, so the steps go from the causes
	// that would stop any consumer to those within the consumers.
	d.offline()
	if d.noMembers() {
		return d.Diagnosis
	}
	d.openTransactions()
	d.rebalancing()
	d.throttling()
	if g.State == "Stable" {
		d.unassigned()
		d.stuck()
		d.pace()
	}
	return d.Diagnosis
}

// rates compares the partitions whose lag is known both now and earlier. The consumed records are
// derived from the lag, because a share group has no single position.
func (g *Group) rates(e Evidence) *Rates {
	var produced, growth, compared int64
	for _, p := range g.Partitions {
		if then, known := e.Earlier[p.Name()]; known && then.Lag >= 0 && then.End >= 0 && p.Lag >= 0 && p.End >= then.End {
			produced += p.End - then.End
			growth += p.Lag - then.Lag
			compared++
		}
	}
	if compared == 0 {
		return nil
	}
	return &Rates{float64(produced) / e.Period.Seconds(), float64(max(0, produced-growth)) / e.Period.Seconds()}
}

type diagnoser struct {
	*Group
	Evidence
	Diagnosis
	unexplained []Partition // those that lag and that no step has taken yet
}

func (d *diagnoser) add(code, problem, advice string) {
	d.Causes = append(d.Causes, Cause{code, problem, advice})
}

// take removes the partitions that a cause explains, and returns them, largest lag first.
func (d *diagnoser) take(explains func(Partition) bool) (taken []Partition) {
	var rest []Partition
	for _, p := range d.unexplained {
		if explains(p) {
			taken = append(taken, p)
		} else {
			rest = append(rest, p)
		}
	}
	d.unexplained = rest
	slices.SortStableFunc(taken, func(a, b Partition) int { return cmp.Compare(b.Lag, a.Lag) })
	return taken
}

func (d *diagnoser) offline() {
	if found := d.take(func(p Partition) bool { return d.Leaderless[p.Name()] }); found != nil {
		d.add("no-leader", fmt.Sprintf("No broker leads %s.", names(found)), "Start the brokers that have the replicas.")
	}
}

func (d *diagnoser) noMembers() bool {
	if len(d.Members) > 0 {
		return false
	}
	if queue := d.RedrivenQueue(); queue != "" {
		d.add("queue-redrive", fmt.Sprintf("The group belongs to queue %q, and records which of its dead letters have been redriven or purged.", queue),
			"Leave the group alone, and look at the queue's dead letters.")
		return true
	}
	d.add("no-members", "The group has no members, so nothing reads its records.",
		"Start its consumers, or delete the group if it is no longer used. Consumers that assign partitions themselves are not listed as members.")
	d.rebalancing() // members that crash in a loop are absent most of the time
	return true
}

func (d *diagnoser) openTransactions() {
	found := d.take(func(p Partition) bool {
		stable, open := d.LastStable[p.Name()]
		// A group beyond the last stable offset reads uncommitted records. One that has moved lately
		// only waits for the next of many short transactions.
		waiting := stable - p.Next()
		then, known := d.Earlier[p.Name()]
		return open && waiting >= 0 && waiting <= markerLag && (!known || then.Committed == p.Committed || d.stall(p) > 0)
	})
	if found != nil {
		d.add("open-transaction",
			fmt.Sprintf("An open transaction holds back %s: read_committed consumers cannot pass offset %s of %s.",
				names(found), grouped(d.LastStable[found[0].Name()]), names(found[:1])),
			"Wait for its producer to commit, or abort the transaction.")
	}
}

func (d *diagnoser) rebalancing() {
	count, counted := 0, time.Duration(0)
	for _, r := range d.Rebalances {
		if count == 0 || counted-r.Ago >= rebalanceBurst {
			count++
			counted = r.Ago
		}
	}
	switch {
	case count >= repeatedRebalances:
		last := d.Rebalances[len(d.Rebalances)-1]
		d.add("repeated-rebalances",
			fmt.Sprintf("The group has rebalanced %d times in %s. The last cause: %s.", len(d.Rebalances), about(d.Rebalances[0].Ago), last.Cause),
			"Look for consumers that crash, or that take longer than max.poll.interval.ms for a batch.")
	case d.State != "Stable" && len(d.Members) > 0:
		d.add("rebalancing", "The group is rebalancing, and its members pause on the partitions that move.",
			"If this lasts, look for a member that has stopped polling. The broker logs the cause of each rebalance.")
	}
}

func (d *diagnoser) throttling() {
	at := slices.IndexFunc(d.Members, func(m Member) bool { return slices.Contains(d.Throttled, m.ClientID) })
	if at >= 0 {
		d.add("throttled", fmt.Sprintf("A quota throttles the client %q.", d.Members[at].ClientID),
			"Raise its consumer_byte_rate or request_percentage.")
	}
}

func (d *diagnoser) unassigned() {
	if d.Type == Share {
		return
	}
	if found := d.take(func(p Partition) bool { return p.Owner == nil }); found != nil {
		d.add("unassigned", fmt.Sprintf("No member is assigned %s.", names(found)),
			"Subscribe to the topic again, or delete the group's offsets in it.")
	}
}

// stuckFor returns how long the group has made no progress in a partition, or 0 if it is not stuck.
func (d *diagnoser) stuckFor(p Partition) time.Duration {
	then, known := d.Earlier[p.Name()]
	if d.Type == Share { // it finishes records beyond its start offset
		if known && then.Lag > 0 && p.Lag-then.Lag >= p.End-then.End {
			return d.Period
		}
		return 0
	}
	if known && then.Lag > markerLag && then.Committed == p.Committed {
		return d.Period
	}
	return d.stall(p)
}

func (d *diagnoser) stuck() {
	unmoved := func(p Partition) bool { return d.stuckFor(p) > 0 }
	if found := d.take(func(p Partition) bool { return unmoved(p) && p.Committed == Unknown }); found != nil {
		d.add("no-commits", fmt.Sprintf("The group has never committed an offset in %s.", names(found)),
			"Unless the consumers store their offsets elsewhere, check that they commit and that they get past the first record.")
	}
	found := d.take(unmoved)
	if found == nil {
		return
	}
	worst, who := found[0], "the consumers"
	if worst.Owner != nil {
		who = fmt.Sprintf("the client %q", worst.Owner.ClientID)
	}
	shortest := d.stuckFor(worst)
	for _, p := range found {
		shortest = min(shortest, d.stuckFor(p))
	}
	d.add("stuck", fmt.Sprintf("The group has made no progress in %s for at least %s.", names(found), about(shortest)),
		fmt.Sprintf("Check the log of %s, and the record at offset %s of %s.", who, grouped(worst.Next()), names(found[:1])))
}

// pace compares the consumers with the producers in the partitions that are moving.
func (d *diagnoser) pace() {
	moving := Group{Partitions: d.unexplained}
	rates, lag := moving.rates(d.Evidence), float64(moving.Lag())
	// The lag of a group that keeps up is what arrives between two commits.
	if rates == nil || lag <= rates.Produced*MinPeriod.Seconds()+float64(markerLag*len(moving.Partitions)) {
		return
	}
	comparison := fmt.Sprintf("The group reads %s records per second, and the producers write %s.", rate(rates.Consumed), rate(rates.Produced))
	advice := "Add members, or make them faster."
	if d.Type != Share && len(d.Members) >= len(d.Partitions) {
		advice = "Make the members faster, or add partitions and members: each partition already has a member of its own."
	}
	if rates.Consumed <= rates.Produced {
		d.add("slower-than-producers", comparison+" It will not catch up at these rates.", advice)
		return
	}
	const longest = 10 * 365 * 24 * time.Hour // keeps the conversion in range
	d.CatchUp = time.Duration(min(lag/(rates.Consumed-rates.Produced)*float64(time.Second), float64(longest)))
	d.add("catching-up", fmt.Sprintf("%s It will catch up in about %s.", comparison, about(d.CatchUp)), "To catch up sooner: "+strings.ToLower(advice[:1])+advice[1:])
}

// names lists the first few partitions.
func names(partitions []Partition) string {
	const shown = 3
	var parts []string
	for _, p := range partitions[:min(shown, len(partitions))] {
		parts = append(parts, fmt.Sprintf("%s-%d", p.Topic, p.Partition))
	}
	if len(partitions) > shown {
		return fmt.Sprintf("%s and %s more", strings.Join(parts, ", "), grouped(int64(len(partitions)-shown)))
	}
	return strings.Join(parts, ", ")
}

// grouped formats a number that is not negative as 1,234.
func grouped(n int64) string {
	if n < 1000 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}

func rate(perSecond float64) string {
	if perSecond < 10 {
		return strconv.FormatFloat(math.Round(perSecond*10)/10, 'f', -1, 64)
	}
	return grouped(int64(math.Round(perSecond)))
}

// about rounds a duration to the largest unit that it has at least twice.
func about(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return grouped(int64(math.Round(d.Hours()/24))) + " d"
	case d >= 2*time.Hour:
		return fmt.Sprintf("%.0f h", d.Hours())
	case d >= 2*time.Minute:
		return fmt.Sprintf("%.0f min", d.Minutes())
	}
	return fmt.Sprintf("%.0f s", max(1, d.Seconds()))
}
