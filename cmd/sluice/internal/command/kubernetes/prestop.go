package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"sluice/addon/doctor/stopcheck"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

const (
	// stopNowAnnotation is the operator's way to release a pod that is held.
	stopNowAnnotation = "sluice/stop-now"
	checkTimeout      = 45 * time.Second
	// watchInterval is the time between two looks at the pod and its StatefulSet during a drain.
	watchInterval = 10 * time.Second
)

// preStop holds a terminating pod until its node can stop. The node serves meanwhile, because the
// kubelet sends SIGTERM only after the hook.
//
// Only the cluster's need for the node holds the pod to the end. Each step that can fail for another
// reason has a streak, and the hook goes on without the step once that is hopeless.
type preStop struct {
	api    *api
	set    string // names the StatefulSet and its Lease
	id     int32  // the pod's ordinal, which is the node's id
	voters int32  // the pods below this ordinal are the controllers
	log    io.Writer

	// check returns nil if the node can stop, a refusal if it cannot, and another error if it cannot tell.
	check func(context.Context, stopcheck.Query) error
	// drain empties the brokers from an id on.
	drain func(ctx context.Context, first int32) error
	// serves reports whether the pod's own broker accepts connections.
	serves func(context.Context) bool

	turn turn
	// undrained is why the node still has work although its pod will not return, or else nil. Each
	// attempt that reads the StatefulSet sets it.
	undrained error

	reading, draining, checking, taking streak
}

// refusal says why the cluster needs a node.
type refusal string

func (r refusal) Error() string { return string(r) }

// run returns once the pod may stop, or when ctx ends.
func (p *preStop) run(ctx context.Context) error {
	p.turn = turn{api: p.api, name: p.set}
	err := retryAloud(ctx, p.log, func() error {
		reason, err := p.attempt(ctx)
		if err == nil {
			fmt.Fprintln(p.log, "stopping:", output.CleanLines(reason))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("stopping at the end of the grace period, although: %w", err)
	}
	return nil
}

// attempt returns why the pod may stop, or else an error that says why not yet.
func (p *preStop) attempt(ctx context.Context) (reason string, err error) {
	pod, set, err := p.read(ctx)
	p.reading.note(err != nil)
	switch {
	case errors.Is(err, errNotFound):
		return "the pod or its StatefulSet is deleted", nil
	case errors.Is(err, errDenied):
		return p.attemptWithoutAPI(ctx)
	case p.reading.hopeless():
		return p.decide(ctx)
	case err != nil:
		return "", err
	}
	if reason := released(pod, set); reason != "" {
		return reason, nil
	}
	p.undrained = p.leave(ctx, set.Spec.Replicas)
	p.draining.note(p.undrained != nil)
	if p.undrained != nil && !p.draining.hopeless() {
		return "", p.undrained
	}
	p.turn.self = fmt.Sprint(p.set, "-", p.id, "/", pod.Metadata.UID)
	return p.checkInTurn(ctx)
}

func (p *preStop) read(ctx context.Context) (pod, set object, err error) {
	pod, err = p.api.get(ctx, p.api.path("", "pods", fmt.Sprint(p.set, "-", p.id)))
	if err == nil {
		set, err = p.api.get(ctx, p.api.path("apps", "statefulsets", p.set))
	}
	return pod, set, err
}

// released returns why the pod may stop whatever the cluster needs, or "".
func released(pod, set object) string {
	switch {
	case !pod.terminating():
		return "the kubelet restarts the container"
	case pod.Metadata.Annotations[stopNowAnnotation] == "true":
		return "the pod has the annotation " + stopNowAnnotation
	case set.terminating() || set.Spec.Replicas == 0:
		return "the whole cluster stops"
	}
	return ""
}

// leave drains the brokers that a scale-down removes, if this is one of them. A drain can take hours,
// so a second goroutine, which only reads from the API server, ends it when its reason is gone.
func (p *preStop) leave(ctx context.Context, replicas int32) error {
	switch {
	case p.id < replicas:
		return nil
	case replicas < p.voters:
		return fmt.Errorf("the first %d pods are the controllers: scale the StatefulSet back up", p.voters)
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watcher.Go(func() {
		p.awaitChange(ctx, replicas)
		cancel()
	})
	return p.drain(ctx, replicas)
}

// awaitChange returns when the pod is released or deleted, the StatefulSet is scaled again, or ctx ends.
func (p *preStop) awaitChange(ctx context.Context, replicas int32) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(watchInterval):
		}
		pod, set, err := p.read(ctx)
		changed := err == nil && (released(pod, set) != "" || set.Spec.Replicas != replicas)
		if changed || errors.Is(err, errNotFound) || errors.Is(err, errDenied) {
			return
		}
	}
}

// checkInTurn checks before it takes the turn, so that a pod that must wait does not keep the turn
// from one that can stop. Only the second check counts: it follows the previous pod's stop.
func (p *preStop) checkInTurn(ctx context.Context) (reason string, err error) {
	reason, err = p.decide(ctx)
	if err != nil {
		return "", err
	}
	lease, err := p.turn.take(ctx)
	p.taking.note(err != nil && !errors.Is(err, errHasTurn) && !errors.Is(err, errConflict))
	switch {
	case errors.Is(err, errDenied), p.taking.hopeless():
		return fmt.Sprintf("%s; the pod could not take its turn: %v", reason, err), nil
	case err != nil:
		return "", err
	}
	reason, err = p.decide(ctx)
	if err != nil {
		return "", errors.Join(err, p.turn.yield(ctx, lease))
	}
	return reason, nil
}

// decide lets a node go that never joined, that belongs to a cluster that never formed, or that cannot
// be checked, as with a wrong password. Otherwise no update could repair a wrong configuration.
//
// It accepts an outage that waiting cannot prevent, because a restart ends it. An undrained node does
// not restart, so it stops only if the cluster is known to work without it.
func (p *preStop) decide(ctx context.Context) (reason string, err error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	// The pod's successor has other files, and may be the update that repairs a certificate.
	err = p.check(ctx, stopcheck.Query{Nodes: []int32{p.id}, AllowUnavoidable: p.undrained == nil, SkipRestartCheck: true})
	p.checking.note(err != nil && !errors.As(err, new(refusal)))
	const safe = "every partition keeps its minimum ISR, and the quorum its majority"
	switch {
	case errors.Is(err, stopcheck.ErrUnknownNode):
		return "the node is not part of the cluster", nil
	case exit.Code(err) == exit.Unreachable && !p.serves(ctx):
		return "neither the cluster nor this broker responds", nil
	case p.undrained != nil && err != nil:
		return "", errors.Join(err, p.undrained)
	case p.undrained != nil:
		return fmt.Sprintf("%s, but the node is not drained: %v", safe, p.undrained), nil
	case p.checking.hopeless():
		return fmt.Sprintf("the check has failed for %v: %v", patience, err), nil
	}
	return safe, err
}

// attemptWithoutAPI handles an uninstall, which deletes the service account under the pods. It also
// deletes their DNS names, so an unreachable cluster confirms it. A cluster that still responds may
// only have lost its Role, and keeps the protection of the check.
func (p *preStop) attemptWithoutAPI(ctx context.Context) (reason string, err error) {
	reason, err = p.decide(ctx)
	if exit.Code(err) == exit.Unreachable {
		return "the release is uninstalled", nil
	}
	return reason, err
}
