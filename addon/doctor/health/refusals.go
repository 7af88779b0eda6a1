package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice/internal/units"
	"sluice/protocol/ext/report"
)

// maxRefusalFindings is the number of refusals that get a finding of their own.
const maxRefusalFindings = 10

// checkRefusals reports what clients may have lost without noticing.
func checkRefusals(c Cluster, f *findings) {
	var all []report.Refusal
	more := 0
	for _, b := range c.Brokers {
		reported := report.OfRefusals.In(b.Configs)
		more += reported.More
		for _, r := range reported.Latest {
			all = addRefusal(all, r)
		}
	}
	// Lost records and stopped producers come first, so that other kinds cannot push them out of the findings.
	// Logins come last, because anyone can fail one.
	rank := func(r report.Refusal) int {
		switch r.Kind {
		case report.RefusedRecords, report.RefusedTransaction, report.RefusedSchema:
			return 0
		case report.RefusedLogin:
			return 2
		default:
			return 1
		}
	}
	slices.SortStableFunc(all, func(a, b report.Refusal) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Count, a.Count))
	})
	ended := slices.DeleteFunc(slices.Clone(all), func(r report.Refusal) bool { return !r.Ended })
	all = slices.DeleteFunc(all, func(r report.Refusal) bool { return r.Ended })
	shown := all[:min(len(all), maxRefusalFindings)]
	for _, r := range shown {
		f.add(Warning, string(r.Kind)+"-refused", describeRefusal(r), r.Change)
	}
	addEnded(ended, f)
	if more += len(all) - len(shown); more > 0 {
		f.add(Warning, "more-refused", "the brokers report "+units.Count(more, "more refusal"), "search their logs for \"refused a client's request\"")
	}
}

// addEnded sums up each kind of refusal that an outage has caused. Their own advice, to start the brokers, is out of date.
func addEnded(ended []report.Refusal, f *findings) {
	byKind := map[report.RefusalKind][]report.Refusal{}
	for _, r := range ended {
		byKind[r.Kind] = append(byKind[r.Kind], r)
	}
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		same := byKind[kind]
		last := slices.MinFunc(same, func(a, b report.Refusal) int { return cmp.Compare(a.AgeMs, b.AgeMs) })
		problem := "during an earlier outage, " + describeRefusal(last)
		if len(same) > 1 {
			problem += "; the log has " + units.Count(len(same)-1, "more such refusal")
		}
		f.add(Warning, string(kind)+"-refused", problem, "this has ended; check that the clients have retried, or have reported the error")
	}
}

// addRefusal merges r with the same refusal of another broker, or appends it.
func addRefusal(all []report.Refusal, r report.Refusal) []report.Refusal {
	identity := func(r report.Refusal) report.Refusal {
		r.Host, r.Reason, r.Count, r.AgeMs, r.Ended = "", "", 0, 0, false
		return r
	}
	i := slices.IndexFunc(all, func(known report.Refusal) bool { return identity(known) == identity(r) })
	if i < 0 {
		return append(all, r)
	}
	all[i].Count += r.Count
	all[i].Ended = all[i].Ended && r.Ended
	all[i].AgeMs = min(all[i].AgeMs, r.AgeMs)
	return all
}

func describeRefusal(r report.Refusal) string {
	var text strings.Builder
	part := func(format, value string) {
		if value != "" {
			fmt.Fprintf(&text, format, value)
		}
	}
	switch r.Kind {
	case report.RefusedConnection:
		text.WriteString("a client")
	case report.RefusedTransaction:
		text.WriteString("a transaction")
	default:
		fmt.Fprintf(&text, "client %q", r.ClientID)
	}
	part(" of user %q", r.User)
	part(" at %s", r.Host)
	switch r.Kind {
	case report.RefusedRecords:
		text.WriteString(" could not write")
		part(" to topic %q", r.Topic)
	case report.RefusedTransaction:
		text.WriteString(" was aborted")
	case report.RefusedTopic:
		fmt.Fprintf(&text, " could not use topic %q", r.Topic)
	case report.RefusedFetch:
		text.WriteString(" could not read")
		part(" topic %q", r.Topic)
		part(" in group %q", r.Group)
	case report.RefusedGroup:
		text.WriteString(" could not use its group")
		part(" %q", r.Group)
	case report.RefusedSchema:
		text.WriteString(" was refused by the schema registry")
		part(" in subject %q", r.Subject)
	case report.RefusedLogin:
		text.WriteString(" could not log in")
	case report.RefusedConnection:
		text.WriteString(" could not connect")
	case report.RefusedRequest:
		text.WriteString(" was disconnected for a request")
	default:
		fmt.Fprintf(&text, " could not store %s", r.Kind)
		part(" for topic %q", r.Topic)
		part(" in group %q", r.Group)
	}
	fmt.Fprintf(&text, " (%s, %s, last %s ago): %s", r.Error, units.Count(int(r.Count), "time"), milliseconds(r.AgeMs).Truncate(time.Second), r.Reason)
	part("; %s decides", r.Setting)
	if r.Unanswered {
		text.WriteString("; with acks=0 the producer was not told")
	}
	return text.String()
}
