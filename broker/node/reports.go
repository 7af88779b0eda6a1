package node

// The tables of what a node tells clients (package report) and other nodes (package noderpc).

import (
	"fmt"
	"maps"
	"slices"

	"sluice/broker/api/autocreate"
	"sluice/broker/coordinator"
	"sluice/broker/peer/noderpc"
	"sluice/broker/security/authn"
	"sluice/protocol/ext/report"
)

// Reports returns the reports of the node and its add-ons.
func (n *Node) Reports() report.Table { return n.reports }

func (n *Node) reportTable() report.Table {
	identity := report.Table{
		report.InstanceID.From(func() string { return n.options.InstanceID }),
		report.Version.From(func() string { return n.options.Version }),
		report.AdminAddress.From(n.options.AdminAddress),
	}
	state := report.Table{
		report.OfServices.From(n.reportServices),
		report.OfContacts.From(n.reportContacts),
	}
	if n.static.IsBroker {
		state = append(state,
			report.OfRefusals.From(func() report.Refusals { return n.refusals.Recent().Fit() }),
			report.OfScrubber.From(n.reportScrubber),
			report.OfQueueFailures.From(n.reportQueueFailures),
			report.OfOversizeOperations.From(n.reportOversizeOperations),
			report.OfStaleOffsets.From(n.reportStaleOffsets),
			report.OfMemory.From(n.reportMemory),
			report.OfSCRAMLogins.From(func() []string { return authn.SCRAMLogins(n.sasl) }),
			report.OfBuiltInRetention.From(func() bool { return n.settings.Broker().RetentionIsBuiltIn(nil) }),
			report.OfGrowingTopics.From(func() []string { return autocreate.GrowingTopics(n.settings.Broker()) }),
			report.OfStrays.From(n.reportStrays),
			report.OfUnderMinISR.From(func() report.UnderMinISR { return n.inspected.UnderMinISR() }),
		)
		if fetching := n.options.Test.Fetching; fetching != nil {
			state = append(state,
				report.OfFetchers.From(fetching.Report),
				report.OfStartedShares.From(func() map[string][]string { return n.shares.Started() }),
			)
		}
		for _, a := range n.addons {
			state = append(state, a.Reports...)
		}
	}
	state = append(state, report.OfNode.From(n.reportSelf)) // it has the time, so it follows the slow rows
	return append(identity, func(wanted []string) map[string]string {
		// A controller listener serves while the start is still creating what these rows read.
		if !n.isOpen.Load() {
			return nil
		}
		if n.diskBlocked() { // other rows would wait for the disk, and this one tells of it
			return report.Table{report.OfNode.From(n.reportSelf)}.Describe(wanted)
		}
		return state.Describe(wanted)
	})
}

// ForgetRefusals empties the report of refusals, so that a test sees only its own.
func (n *Node) ForgetRefusals() {
	if n.role != nil {
		n.refusals.Clear()
	}
}

// callTable returns a new table of the calls that a node of any role serves.
func (n *Node) callTable() noderpc.Table {
	calls := noderpc.Table{noderpc.Health: n.serveHealth}
	for _, a := range n.addons {
		maps.Copy(calls, a.Calls)
	}
	return calls
}

func (n *Node) reportServices() []report.Service {
	all := []report.Service{}
	for _, s := range n.services.Statuses() {
		all = append(all, report.Service(s))
	}
	return all
}

// maxListedFindings keeps the scrubber's report far below report.MaxBytes.
const maxListedFindings = 20

func (n *Node) reportScrubber() report.Scrubber {
	stats := n.scrubber.Stats()
	damaged := n.replicas.TooDamagedToOpen()
	for _, f := range stats.Damaged { // a partition's files are adjacent
		damaged = append(damaged, fmt.Sprintf("%s-%d", f.Topic, f.Partition))
	}
	damaged = slices.Compact(damaged)
	r := report.Scrubber{Damaged: len(damaged), FirstDamaged: damaged[:min(len(damaged), maxListedFindings)], Diverged: len(stats.Diverged)}
	for _, d := range stats.Diverged[:min(len(stats.Diverged), maxListedFindings)] {
		r.FirstDiverged = append(r.FirstDiverged, report.Divergence{
			Topic: d.Topic, Partition: d.Partition, Broker: int32(d.Broker), Other: int32(d.Other), Offset: d.Offset, OpenTransaction: d.Open,
		})
	}
	return r
}

func (n *Node) reportOversizeOperations() []report.OversizeOperation {
	all := []report.OversizeOperation{}
	for _, recent := range []func() (coordinator.Refusal, bool){n.groups.RecentRefusal, n.transactions.RecentRefusal, n.shareStates.RecentRefusal} {
		if r, ok := recent(); ok {
			all = append(all, report.OversizeOperation{Topic: r.Topic, Partition: r.Partition, Bytes: r.Bytes, MaxBytes: r.MaxBytes, Setting: r.Setting})
		}
	}
	return all
}
