package mirrors

// The audit of a mirror, and the actions on it.

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"sluice/addon/console/call"
	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/broker/web"
	"sluice/protocol/ext/mirror"
)

// stopTimeout leaves time within RequestTimeout to withdraw a stop that is still waiting.
const stopTimeout = call.RequestTimeout - 5*time.Second

type mirrorName struct {
	Name  string `query:"name" json:"-"`
	Shown string `query:"identity" json:"-" doc:"The mirror's identity, as last seen. The request fails if it has another."`
}

type mirrorAudit struct {
	Loses      bool            `json:"loses" doc:"A switch-over now would lose something."`
	Topics     int             `json:"topics"`
	Partitions int             `json:"partitions"`
	Groups     int             `json:"groups"`
	Findings   []mirrorFinding `json:"findings"`
	Omitted    int             `json:"omitted" doc:"Further findings, none more serious."`
}

type mirrorFinding struct {
	Kind     string `json:"kind" doc:"missing, pending, hidden, different or left-out."`
	Text     string `json:"text"`
	Loss     string `json:"loss" doc:"The ID by which a stop accepts it, or empty."`
	Accepted bool   `json:"accepted"`
	Fence    bool   `json:"fence,omitempty" doc:"It is a DENY that a stop with liftFences deletes."`
}

func newMirrorAudit(audit status.Audit) mirrorAudit {
	a := mirrorAudit{Loses: audit.Loses, Topics: audit.Topics, Partitions: audit.Partitions, Groups: audit.Groups, Omitted: audit.Omitted}
	for _, f := range audit.Findings {
		a.Findings = append(a.Findings, mirrorFinding{string(f.Kind), f.String(), f.Loss, f.Accepted, f.Fence})
	}
	return a
}

// supervisedMirror waits for the supervisor's report, without which it is unknown what has switched over.
func supervisedMirror(c *call.Call, q mirrorName) (mirrors.Mirror, error) {
	m, err := mirrors.Describe(c, c.Client, q.Name)
	if errors.Is(err, mirrors.ErrNotFound) {
		return m, web.Errorf(http.StatusNotFound, "%w", err)
	}
	if err == nil && q.Shown != "" && q.Shown != identityOf(m) {
		return m, web.Errorf(http.StatusConflict, "The mirror %s now has another source or other topics than this page shows. Reload the page.", q.Name)
	}
	if err == nil && !m.Supervised {
		m, err = mirrors.Await(c, c.Client, q.Name, func(m mirrors.Mirror) bool { return m.Supervised })
	}
	return m, call.Refusal(err)
}

func verifyMirror(c *call.Call, q mirrorName) (mirrorAudit, error) {
	if _, err := supervisedMirror(c, q); err != nil {
		return mirrorAudit{}, err
	}
	audit, err := mirrors.Verify(c, c.Client, q.Name, false)
	if errors.Is(err, context.DeadlineExceeded) {
		return mirrorAudit{}, web.Errorf(http.StatusGatewayTimeout, "The audit takes longer than the console waits. Run sluice mirror verify %s.", q.Name)
	}
	return newMirrorAudit(audit), call.Refusal(err)
}

func alterMirror(c *call.Call, name mirrorName, change func(mirrors.Mirror) mirrors.Change) (call.Empty, error) {
	m, err := supervisedMirror(c, name)
	if err != nil {
		return call.Empty{}, err
	}
	err = mirrors.Alter(c, c.Client, m, change(m))
	if errors.Is(err, mirrors.ErrStopped) {
		return call.Empty{}, web.Errorf(http.StatusConflict, "%w", err)
	}
	return call.Empty{}, call.Refusal(err)
}

func pauseMirror(c *call.Call, q mirrorName) (call.Empty, error) {
	return alterMirror(c, q, func(mirrors.Mirror) mirrors.Change { return mirrors.Change{Goal: mirror.Pause} })
}

type mirrorResumption struct {
	mirrorName
	Accept []string `json:"accept,omitempty" doc:"The losses of the mirror's failures to go on with."`
}

func resumeMirror(c *call.Call, q mirrorResumption) (call.Empty, error) {
	return alterMirror(c, q.mirrorName, func(m mirrors.Mirror) mirrors.Change {
		change := m.Resumption(false)
		change.Accepted = q.Accept // those that the user has seen, not those of now
		return change
	})
}

type mirrorTopics struct {
	mirrorName
	Topics []string `json:"topics,omitempty" doc:"Patterns for the topics; none for the whole mirror."`
}

func matchingTopics(c *call.Call, q mirrorTopics) (mirrors.Mirror, []string, error) {
	m, err := supervisedMirror(c, q.mirrorName)
	if err != nil {
		return m, nil, err
	}
	topics, err := m.Matching(q.Topics)
	if err != nil {
		return m, nil, call.BadRequest("%v", err)
	}
	return m, topics, nil
}

type mirrorStop struct {
	mirrorTopics
	Force      bool     `json:"force,omitempty" doc:"Stop now, without the records that are not copied yet."`
	Accept     []string `json:"accept,omitempty" doc:"The losses of the audit's findings not to wait for."`
	LiftFences bool     `json:"liftFences,omitempty" doc:"Delete the recent DENYs here that look like fences of the source."`
}

// stopMirror succeeds once the brokers have decided, after which they go on by themselves.
func stopMirror(c *call.Call, q mirrorStop) (call.Empty, error) {
	before, topics, err := matchingTopics(c, q.mirrorTopics)
	if err != nil {
		return call.Empty{}, err
	}
	stop := mirrors.Stop{Topics: topics, Force: q.Force, Accepted: q.Accept, LiftFences: q.LiftFences}
	if err := stop.Check(before); err != nil {
		return call.Empty{}, web.Errorf(http.StatusConflict, "%w", err)
	}
	if err := stop.Begin(c, c.Client, before); err != nil {
		return call.Empty{}, call.Refusal(err)
	}
	waiting, cancel := context.WithTimeout(c, stopTimeout)
	defer cancel()
	last, err := stop.Conduct(waiting, c.Client, q.Name, func(mirrors.Mirror) {})
	if q.Force && err != nil || last.Switch != nil {
		return call.Empty{}, nil
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(c), call.RequestTimeout-stopTimeout) // even if the user has left
	defer cancel()
	after, err := stop.Withdraw(ending, c.Client, before)
	if err != nil || stop.Decided(after) {
		return call.Empty{}, call.Refusal(err)
	}
	reasons := last.Waiting
	for _, f := range last.Failures() {
		reasons = append(reasons, f.Subject+": "+f.Detail)
	}
	return call.Empty{}, web.Errorf(http.StatusConflict, "The mirror has not switched over within %s, and goes on as before. %s", stopTimeout, strings.Join(reasons, "; "))
}

func rejoinMirror(c *call.Call, q mirrorTopics) (call.Empty, error) {
	m, topics, err := matchingTopics(c, q)
	if err != nil {
		return call.Empty{}, err
	}
	_, err = mirrors.Rejoin(c, c.Client, m, topics)
	if errors.Is(err, mirrors.ErrScope) {
		return call.Empty{}, web.Errorf(http.StatusConflict, "%w", err)
	}
	return call.Empty{}, call.Refusal(err)
}
