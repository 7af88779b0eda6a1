package mirroring

// Audits on request. Each runs beside the passes with clients of its own, so that one of all records delays
// nothing, and a paused or stopped mirror can have one too.

import (
	"context"
	"sync"

	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
)

const (
	// A mirror runs one audit with records and one without at a time. It keeps a few results for their callers.
	keptAudits  = 4
	maxFindings = 2000
)

// audits are the requested ones of a supervisor.
type audits struct {
	workers sync.WaitGroup

	mu      sync.Mutex
	closed  bool          // by wait; no audit begins afterwards
	running map[bool]bool // by AuditRequest.Records
	done    []finishedAudit
}

type finishedAudit struct {
	request status.AuditRequest
	audit   *status.Audit
}

// Audit begins an audit or returns its result. It does not block. A caller whose audit is lost, as in a
// hand-over, begins another with the next poll.
func (s *Supervisors) Audit(request status.AuditRequest) status.AuditResponse {
	current := s.find(request.Mirror)
	if current == nil {
		return status.AuditResponse{}
	}
	return status.AuditResponse{Supervises: true, Audit: current.audits.poll(request, func() *status.Audit { return current.verify(request.Records) })}
}

func (a *audits) poll(request status.AuditRequest, run func() *status.Audit) *status.Audit {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, finished := range a.done {
		if finished.request == request {
			return finished.audit
		}
	}
	if a.closed || a.running[request.Records] {
		return nil
	}
	if a.running == nil {
		a.running = map[bool]bool{}
	}
	a.running[request.Records] = true
	a.workers.Go(func() {
		audit := run()
		a.mu.Lock()
		defer a.mu.Unlock()
		a.running[request.Records] = false
		if audit != nil {
			a.done = append(a.done[max(0, len(a.done)+1-keptAudits):], finishedAudit{request, audit})
		}
	})
	return nil
}

func (a *audits) wait() {
	a.mu.Lock()
	a.closed = true
	a.mu.Unlock()
	a.workers.Wait()
}

// verify returns nil if the supervisor has not finished a pass, or is closed meanwhile.
func (s *supervisor) verify(records bool) *status.Audit {
	s.mu.Lock()
	overview, seen := s.overview, s.seen
	s.mu.Unlock()
	if overview == nil {
		return nil
	}
	p := newPass(s.o, s.definition, &memory{seen: seen})
	audit, subject, err := p.verify(s.ctx, overview.Problems, records)
	if err != nil {
		audit = status.Audit{AtMs: s.o.Clock.NowMs()}.With(uncompared(subject, err))
	}
	if s.ctx.Err() != nil {
		return nil
	}
	return new(audit.Limited(maxFindings))
}

// verify returns an error, with its subject, if it can compare nothing.
func (p *pass) verify(ctx context.Context, problems []status.Problem, records bool) (audit status.Audit, subject string, err error) {
	if err := p.definition.Spec.Check(); err != nil {
		return audit, "its definition", err
	}
	p.local, p.registry, err = p.o.Clients(ctx)
	if err != nil {
		return audit, localSubject, err
	}
	defer p.local.Close()
	p.source, err = p.o.connectMirror(ctx, p.definition)
	if err != nil {
		return audit, "its definition", err
	}
	defer p.source.Close()
	bounded, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	if err := p.load(bounded); err != nil {
		return audit, localSubject, err
	}
	if err := p.readSource(bounded); err != nil {
		return audit, status.SourceSubject, err
	}
	if err := p.view.askByName(bounded, p.source, namesOf(p.auditedTopics())); err != nil {
		return audit, status.SourceSubject, atSource(err)
	}
	if p.stored.Cluster != "" && p.stored.Cluster != p.view.cluster {
		return audit, status.SourceSubject, otherCluster(p.view.cluster, p.stored.Cluster)
	}
	result := p.auditData(bounded, problems)
	audit = result.audit.With(plan.Accept(p.auditSettings(bounded), p.definition.Accepted)...)
	audit = audit.With(p.auditPurges(bounded, result.topics)...)
	if records {
		audit = p.auditRecords(ctx, audit, result.topics)
	}
	return audit, "", nil
}
