package status

import (
	"slices"
	"strings"

	"sluice/protocol/ext/report"
)

// Kind says what a finding means for a switch-over.
type Kind string

// The kinds, the most serious first.
const (
	Missing   Kind = "missing"   // a switch-over now would lose something
	Pending   Kind = "pending"   // it would lose nothing, but a planned stop waits for this
	Hidden    Kind = "hidden"    // the source does not show it to the mirror's login
	Different Kind = "different" // applications may behave otherwise here
	LeftOut   Kind = "left-out"  // the mirror does not copy it
)

var kinds = []Kind{Missing, Pending, Hidden, Different, LeftOut}

// Finding is one difference between the two clusters. Subject and Detail form a sentence.
type Finding struct {
	Kind    Kind   `json:"kind"`
	Subject string `json:"subject"` // such as "topic orders", "orders-0" or "group billing"
	Detail  string `json:"detail"`
	// Loss is set if waiting will not end the finding, and the operator can accept it.
	Loss     string `json:"loss,omitempty"`
	Accepted bool   `json:"accepted,omitempty"`
	// OnlyHere marks a topic, group, schema or ACL that the source does not show, as after a drill.
	OnlyHere bool `json:"onlyHere,omitempty"`
	// Fence marks a DENY that a stop deletes if it is asked to lift the fences.
	Fence bool `json:"fence,omitempty"`
	// Pinned makes Limited keep the finding. The caller bounds the number of such findings.
	Pinned bool `json:"-"`
	// Busy marks a partition whose copy has passed the end that the audit read on the source.
	Busy bool `json:"busy,omitempty"`
}

// Found returns a finding with a formatted detail.
func (k Kind) Found(subject, format string, args ...any) Finding {
	return Finding{Kind: k, Subject: subject, Detail: State("").Because(format, args...).Detail}
}

// Losing returns the finding with an ID for its subject and the facts that determine its loss.
func (f Finding) Losing(facts ...any) Finding {
	f.Loss = Condition{State: Stopping}.Losing(f.Subject, facts).Loss
	return f
}

// Blocks reports whether a planned stop waits for the finding to end.
func (f Finding) Blocks() bool { return (f.Kind == Missing || f.Kind == Pending) && !f.Accepted }

func (f Finding) String() string { return f.Subject + " " + f.Detail }

// Audit is a comparison of the two clusters.
type Audit struct {
	AtMs int64 `json:"atMs"`
	// Loses means that a finding is Missing, accepted or not.
	Loses bool `json:"loses"`
	// These count what was compared.
	Topics     int   `json:"topics"`
	Partitions int   `json:"partitions"`
	Groups     int   `json:"groups"`
	Records    int64 `json:"records"`
	// Findings has the most serious first, and lacks Omitted of the last ones.
	Findings []Finding `json:"findings"`
	Omitted  int       `json:"omitted,omitempty"`
}

// With returns the audit with more findings. It keeps one of equal findings, because the supervisor and the
// comparison can both report a failure.
func (a Audit) With(findings ...Finding) Audit {
	all, seen := slices.Concat(a.Findings, findings), map[Finding]bool{}
	a.Findings = []Finding{}
	for _, f := range all {
		if !seen[f] {
			seen[f] = true
			a.Findings = append(a.Findings, f)
		}
	}
	slices.SortStableFunc(a.Findings, func(x, y Finding) int { return slices.Index(kinds, x.Kind) - slices.Index(kinds, y.Kind) })
	a.Loses = len(a.Findings) > 0 && a.Findings[0].Kind == Missing
	return a
}

// CountingBusy returns the audit with one finding in place of several Busy ones. A healthy standby
// has one for each partition that receives records.
func (a Audit) CountingBusy() Audit {
	isBusy := func(f Finding) bool { return f.Busy }
	others := slices.DeleteFunc(slices.Clone(a.Findings), isBusy)
	count := len(a.Findings) - len(others)
	if count < 2 {
		return a
	}
	first := a.Findings[slices.IndexFunc(a.Findings, isBusy)]
	a.Findings = others
	return a.With(Pending.Found("partitions", "that have passed the source's end as it was read, which is usual under load: %d, such as %s", count, first.Subject))
}

// Limited returns the audit with its first limit findings, and the pinned ones.
func (a Audit) Limited(limit int) Audit {
	if len(a.Findings) > limit {
		pinned := slices.DeleteFunc(slices.Clone(a.Findings[limit:]), func(f Finding) bool { return !f.Pinned })
		a.Omitted += len(a.Findings) - limit - len(pinned)
		a.Findings = slices.Concat(a.Findings[:limit], pinned)
	}
	return a
}

// AuditRequest asks the supervising broker for an audit. It travels as a name in DescribeConfigs, and the
// response has the report OfAudit.
type AuditRequest struct {
	Mirror string
	// ID is the caller's choice, without dots. The first request with it begins an audit, and later ones poll.
	ID      string
	Records bool // compare the content too
}

// AuditResponse is the state of a requested audit.
type AuditResponse struct {
	Supervises bool   `json:"supervises"`      // false on every other broker
	Audit      *Audit `json:"audit,omitempty"` // nil until it is complete
}

// OfAudit is the response to the Key of an AuditRequest. It uses the configs of OfMirrors, so a request
// gets only one of the two.
var OfAudit = report.LongJSON[AuditResponse](OfMirrors.Name())

const auditPrefix, withRecords = "sluice.mirror.audit.", "records"

// Key returns the name that DescribeConfigs asks for.
func (r AuditRequest) Key() string {
	key := auditPrefix + r.Mirror + "." + r.ID
	if r.Records {
		key += "." + withRecords
	}
	return key
}

// ParseAuditKey is the inverse of Key.
func ParseAuditKey(key string) (_ AuditRequest, valid bool) {
	const maxBytes = 200
	rest, found := strings.CutPrefix(key, auditPrefix)
	if !found || len(key) > maxBytes {
		return AuditRequest{}, false
	}
	name, rest, _ := strings.Cut(rest, ".")
	id, option, _ := strings.Cut(rest, ".")
	r := AuditRequest{Mirror: name, ID: id, Records: option == withRecords}
	return r, id != "" && r.Key() == key
}
