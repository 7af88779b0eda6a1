package console

// The audit of a mirror, and the actions on it.

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/broker/web"
	"sluice/protocol/ext/mirror"
)

// stopTimeout leaves time within requestTimeout to withdraw a stop that is still waiting.
const stopTimeout = requestTimeout - 5*time.Second

type mirrorName struct {
	Name string `query:"name" json:"-"`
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
}

func newMirrorAudit(audit status.Audit) mirrorAudit {
	a := mirrorAudit{Loses: audit.Loses, Topics: audit.Topics, Partitions: audit.Partitions, Groups: audit.Groups, Omitted: audit.Omitted}
	for _, f := range audit.Findings {
		a.Findings = append(a.Findings, mirrorFinding{string(f.Kind), f.String(), f.Loss, f.Accepted})
	}
	return a
}

// supervisedMirror waits for the supervisor's report, without which it is unknown what has switched over.
func (c *call) supervisedMirror(name string) (mirrors.Mirror, error) {
	m, err := mirrors.Describe(c, c.client, name)
	if errors.Is(err, mirrors.ErrNotFound) {
		return m, web.Errorf(http.StatusNotFound, "%w", err)
	}
	if err == nil && !m.Supervised {
		m, err = mirrors.Await(c, c.client, name, func(m mirrors.Mirror) bool { return m.Supervised })
	}
	return m, refusal(err)
}

func (c *call) verifyMirror(q mirrorName) (mirrorAudit, error) {
	if _, err := c.supervisedMirror(q.Name); err != nil {
		return mirrorAudit{}, err
	}
	audit, err := mirrors.Verify(c, c.client, q.Name, false)
	if errors.Is(err, context.DeadlineExceeded) {
		return mirrorAudit{}, web.Errorf(http.StatusGatewayTimeout, "The audit takes longer than the console waits. Run sluice mirror verify %s.", q.Name)
	}
	return newMirrorAudit(audit), refusal(err)
}

func (c *call) alterMirror(name string, change func(mirrors.Mirror) mirrors.Change) (empty, error) {
	m, err := c.supervisedMirror(name)
	if err != nil {
		return empty{}, err
	}
	err = mirrors.Alter(c, c.client, m, change(m))
	if errors.Is(err, mirrors.ErrStopped) {
		return empty{}, web.Errorf(http.StatusConflict, "%w", err)
	}
	return empty{}, refusal(err)
}

func (c *call) pauseMirror(q mirrorName) (empty, error) {
	return c.alterMirror(q.Name, func(mirrors.Mirror) mirrors.Change { return mirrors.Change{Goal: mirror.Pause} })
}

type mirrorResumption struct {
	mirrorName
	Accept []string `json:"accept,omitempty" doc:"The losses of the mirror's failures to go on with."`
}

func (c *call) resumeMirror(q mirrorResumption) (empty, error) {
	return c.alterMirror(q.Name, func(m mirrors.Mirror) mirrors.Change {
		change := m.Resumption(false)
		change.Accepted = q.Accept // those that the user has seen, not those of now
		return change
	})
}

type mirrorTopics struct {
	mirrorName
	Topics []string `json:"topics,omitempty" doc:"Patterns for the topics; none for the whole mirror."`
}

func (c *call) matchingTopics(q mirrorTopics) (mirrors.Mirror, []string, error) {
	m, err := c.supervisedMirror(q.Name)
	if err != nil {
		return m, nil, err
	}
	topics, err := m.Matching(q.Topics)
	if err != nil {
		return m, nil, badRequest("%v", err)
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
func (c *call) stopMirror(q mirrorStop) (empty, error) {
	before, topics, err := c.matchingTopics(q.mirrorTopics)
	if err != nil {
		return empty{}, err
	}
	stop := mirrors.Stop{Topics: topics, Force: q.Force, Accepted: q.Accept, LiftFences: q.LiftFences}
	if err := stop.Check(before); err != nil {
		return empty{}, web.Errorf(http.StatusConflict, "%w", err)
	}
	if err := stop.Begin(c, c.client, before); err != nil {
		return empty{}, refusal(err)
	}
	waiting, cancel := context.WithTimeout(c, stopTimeout)
	defer cancel()
	last, err := stop.Conduct(waiting, c.client, q.Name, func(mirrors.Mirror) {})
	if q.Force && err != nil || last.Switch != nil {
		return empty{}, nil
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(c), requestTimeout-stopTimeout) // even if the user has left
	defer cancel()
	after, err := stop.Withdraw(ending, c.client, before)
	if err != nil || stop.Decided(after) {
		return empty{}, refusal(err)
	}
	reasons := last.Waiting
	for _, f := range last.Failures() {
		reasons = append(reasons, f.Subject+": "+f.Detail)
	}
	return empty{}, web.Errorf(http.StatusConflict, "The mirror has not switched over within %s, and goes on as before. %s", stopTimeout, strings.Join(reasons, "; "))
}

func (c *call) rejoinMirror(q mirrorTopics) (empty, error) {
	m, topics, err := c.matchingTopics(q)
	if err != nil {
		return empty{}, err
	}
	_, err = mirrors.Rejoin(c, c.client, m, topics)
	if errors.Is(err, mirrors.ErrScope) {
		return empty{}, web.Errorf(http.StatusConflict, "%w", err)
	}
	return empty{}, refusal(err)
}
