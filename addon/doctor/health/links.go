package health

import (
	"fmt"
	"slices"

	"sluice/protocol/ext/report"
)

// brokenLinks returns each link once, although every voter reports it.
func (c Cluster) brokenLinks() (links []report.BrokenLink) {
	for _, m := range c.members {
		for _, l := range m.BrokenLinks {
			if !slices.ContainsFunc(links, func(known report.BrokenLink) bool { return known.From == l.From && known.To == l.To }) {
				links = append(links, l)
			}
		}
	}
	return links
}

// checkLinks finds running brokers that do not reach each other. It is only a warning if one end is fenced,
// because the others then do the work.
func checkLinks(c Cluster, f *findings) {
	for _, l := range c.brokenLinks() {
		severity, effect := Error, "so work that needs both of them waits"
		if i := slices.IndexFunc(c.Fenced, l.Joins); i >= 0 {
			severity, effect = Warning, fmt.Sprintf("so broker %d is fenced", c.Fenced[i])
		}
		f.add(severity, "broker-unreachable",
			fmt.Sprintf("broker %d does not reach broker %d at %s (%s), %s", l.From, l.To, l.Address, l.Cause, effect),
			fmt.Sprintf("let the other brokers reach that address and port, or correct advertised.listeners of broker %d and restart it", l.To))
	}
}
