package health

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice/internal/base/units"
)

// RefusalsConfig is the config in which a broker reports its Refusals, as JSON.
const RefusalsConfig = "sluice.refusals"

// maxRefusalFindings is the number of refusals that get a finding of their own.
const maxRefusalFindings = 10

// RefusalKind says what a broker has refused.
type RefusalKind string

// The kinds. Each is also the first word of its finding's code.
const (
	RefusedRecords          RefusalKind = "records"          // Produce, or a producer's request for an ID or about its transaction
	RefusedOffsets          RefusalKind = "offsets"          // OffsetCommit or TxnOffsetCommit
	RefusedAcknowledgements RefusalKind = "acknowledgements" // of a share consumer
	RefusedTopic            RefusalKind = "topic"            // Metadata, for a topic that the client names
	RefusedFetch            RefusalKind = "fetch"            // a consumer's request for records or for a partition's offsets
	RefusedGroup            RefusalKind = "group"            // a consumer's request for its coordinator, its membership or its committed offsets
	RefusedRequest          RefusalKind = "request"          // the broker has closed the connection, as it does for a request that is too large
	RefusedLogin            RefusalKind = "login"            // by SASL or a certificate, or a request without one
	RefusedConnection       RefusalKind = "connection"       // before its first request, so that the client has no ID
)

// Refusals is what a broker has recently refused. The fields of this file may be added to but not changed.
type Refusals struct {
	Latest []Refusal `json:"latest,omitempty"`
	More   int       `json:"more,omitempty"` // left out of Latest
}

// Refusal sums up the requests of one client that failed for one reason.
type Refusal struct {
	Kind     RefusalKind `json:"kind"`
	ClientID string      `json:"clientId"`
	User     string      `json:"user,omitempty"` // empty without a login
	Host     string      `json:"host,omitempty"`
	Topic    string      `json:"topic,omitempty"`
	Group    string      `json:"group,omitempty"`
	Error    string      `json:"error"` // Kafka's name for the code
	Reason   string      `json:"reason"`
	Setting  string      `json:"setting,omitempty"` // the config or the ACL that decides
	Change   string      `json:"change"`
	// Unanswered means that the producer uses acks=0, and so was not told.
	Unanswered bool  `json:"unanswered,omitempty"`
	Count      int64 `json:"count"` // once for each partition of a request
	AgeMs      int64 `json:"ageMs"` // of the last occurrence
}

// checkRefusals reports what clients may have lost without noticing.
func checkRefusals(c Cluster, f *findings) {
	var all []Refusal
	more := 0
	for _, b := range c.Brokers {
		var report Refusals
		if json.Unmarshal([]byte(b.Configs[RefusalsConfig]), &report) != nil {
			continue // not Sluice, an older release, or not readable
		}
		more += report.More
		for _, r := range report.Latest {
			all = addRefusal(all, r)
		}
	}
	// Lost records come first, so that other kinds cannot push them out of the findings. Logins come last,
	// because anyone can fail one.
	rank := func(r Refusal) int {
		switch r.Kind {
		case RefusedRecords:
			return 0
		case RefusedLogin:
			return 2
		default:
			return 1
		}
	}
	slices.SortStableFunc(all, func(a, b Refusal) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Count, a.Count)) })
	shown := all[:min(len(all), maxRefusalFindings)]
	for _, r := range shown {
		f.add(Warning, string(r.Kind)+"-refused", r.problem(), r.Change)
	}
	if more += len(all) - len(shown); more > 0 {
		f.add(Warning, "more-refused", "the brokers report "+units.Count(more, "more refusal"), "search their logs for \"refused a client's request\"")
	}
}

// addRefusal merges r with the same refusal of another broker, or appends it.
func addRefusal(all []Refusal, r Refusal) []Refusal {
	identity := func(r Refusal) Refusal {
		r.Host, r.Reason, r.Count, r.AgeMs = "", "", 0, 0
		return r
	}
	i := slices.IndexFunc(all, func(known Refusal) bool { return identity(known) == identity(r) })
	if i < 0 {
		return append(all, r)
	}
	all[i].Count += r.Count
	all[i].AgeMs = min(all[i].AgeMs, r.AgeMs)
	return all
}

func (r Refusal) problem() string {
	var text strings.Builder
	part := func(format, value string) {
		if value != "" {
			fmt.Fprintf(&text, format, value)
		}
	}
	if r.Kind == RefusedConnection {
		text.WriteString("a client")
	} else {
		fmt.Fprintf(&text, "client %q", r.ClientID)
	}
	part(" of user %q", r.User)
	part(" at %s", r.Host)
	switch r.Kind {
	case RefusedRecords:
		text.WriteString(" could not write")
		part(" to topic %q", r.Topic)
	case RefusedTopic:
		fmt.Fprintf(&text, " could not use topic %q", r.Topic)
	case RefusedFetch:
		text.WriteString(" could not read")
		part(" topic %q", r.Topic)
		part(" in group %q", r.Group)
	case RefusedGroup:
		text.WriteString(" could not use its group")
		part(" %q", r.Group)
	case RefusedLogin:
		text.WriteString(" could not log in")
	case RefusedConnection:
		text.WriteString(" could not connect")
	case RefusedRequest:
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
