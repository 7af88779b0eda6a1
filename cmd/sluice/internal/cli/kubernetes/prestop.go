package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/client/stopcheck"
)

const (
	// stopNowAnnotation is the operator's way to release a pod that is held.
	stopNowAnnotation = "sluice/stop-now"
	checkTimeout      = 45 * time.Second
)

// preStop holds a terminating pod until its node can stop. The node serves meanwhile, because the
// kubelet sends SIGTERM only after the hook.
type preStop struct {
	api    *api
	set    string // names the StatefulSet and its Lease
	id     int32  // the pod's ordinal, which is the node's id
	voters int32  // the pods below this ordinal are the controllers
	log    io.Writer

	// check returns nil if the node can stop.
	check func(context.Context) error
	// drain empties the brokers from an id on. It may fail because it needs more time.
	drain func(ctx context.Context, first int32) error
	// serves reports whether the pod's own broker accepts connections.
	serves func(context.Context) bool

	turn turn
}

// run returns once the pod may stop, or when ctx ends.
func (p *preStop) run(ctx context.Context) error {
	p.turn = turn{api: p.api, path: p.api.path("coordination.k8s.io", "leases", p.set)}
	err := retry(ctx, p.log, func() error {
		reason, err := p.attempt(ctx)
		if err == nil {
			fmt.Fprintln(p.log, "stopping:", reason)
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
	pod, err := p.api.get(ctx, p.api.path("", "pods", fmt.Sprint(p.set, "-", p.id)))
	var set object
	if err == nil {
		set, err = p.api.get(ctx, p.api.path("apps", "statefulsets", p.set))
	}
	switch {
	case errors.Is(err, errNotFound):
		return "the pod or its StatefulSet is deleted", nil
	case errors.Is(err, errDenied):
		return p.attemptWithoutAPI(ctx)
	case err != nil:
		return "", err
	case !pod.terminating():
		return "the kubelet restarts the container", nil
	case pod.Metadata.Annotations[stopNowAnnotation] == "true":
		return "the pod has the annotation " + stopNowAnnotation, nil
	case set.terminating() || set.Spec.Replicas == 0:
		return "the whole cluster stops", nil
	}
	if p.id >= set.Spec.Replicas {
		if set.Spec.Replicas < p.voters {
			return "", fmt.Errorf("the first %d pods are the controllers: scale the StatefulSet back up", p.voters)
		}
		if err := p.drain(ctx, set.Spec.Replicas); err != nil {
			return "", err
		}
	}
	p.turn.self = fmt.Sprint(p.set, "-", p.id, "/", pod.Metadata.UID)
	return p.checkInTurn(ctx)
}

// checkInTurn checks before it takes the turn, so that a pod that must wait does not keep the turn
// from one that can stop. Only the second check counts: it follows the previous pod's stop.
func (p *preStop) checkInTurn(ctx context.Context) (reason string, err error) {
	if _, err := p.decide(ctx); err != nil {
		return "", err
	}
	lease, err := p.turn.take(ctx)
	if err != nil {
		return "", err
	}
	reason, err = p.decide(ctx)
	if err != nil {
		return "", errors.Join(err, p.turn.yield(ctx, lease))
	}
	return reason, nil
}

// decide lets a node go that never joined, or that belongs to a cluster that never formed. Otherwise
// no update could repair a wrong configuration.
func (p *preStop) decide(ctx context.Context) (reason string, err error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	err = p.check(ctx)
	switch {
	case errors.Is(err, stopcheck.ErrUnknownNode):
		return "the node is not part of the cluster", nil
	case exit.Code(err) == exit.Unreachable && !p.serves(ctx):
		return "neither the cluster nor this broker responds", nil
	}
	return "every partition keeps its minimum ISR, and the quorum its majority", err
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
