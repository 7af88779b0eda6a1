package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// turnLimit ends the turn of a pod whose machine died, and whose object therefore stays. A turn is
// one check of at most checkTimeout, and a shutdown of seconds.
const turnLimit = 2 * time.Minute

const leaseGroup = "coordination.k8s.io"

// errHasTurn follows the name of the pod for which another must wait.
var errHasTurn = errors.New("is stopping")

// turn lets one pod at a time check and stop. Two pods that checked at once would each count on the
// other. It is a Lease whose holder is "POD/UID"; a turn ends when that pod is gone.
type turn struct {
	api  *api
	name string // of the Lease
	self string // this pod as a holder

	// seenVersion is the last version of the Lease that another pod held, and seenAt is when this pod
	// first read it. Only this pod's clock counts, so clocks need not agree.
	seenVersion string
	seenAt      time.Time
}

func (t *turn) path() string { return t.api.path(leaseGroup, "leases", t.name) }

// take returns the Lease with this pod as its holder, or why the pod must wait.
func (t *turn) take(ctx context.Context) (object, error) {
	lease, err := t.api.get(ctx, t.path())
	if errors.Is(err, errNotFound) { // Argo CD does not apply a chart's Lease
		lease, err = t.api.ensure(ctx, leaseGroup, "leases", "Lease", t.name)
	}
	if err != nil {
		return lease, err
	}
	if err := t.checkHolder(ctx, lease); err != nil {
		return lease, err
	}
	// The time makes each taking a new version.
	now := time.Now().UTC().Format("2006-01-02T15:04:05.000000Z")
	return t.api.patch(ctx, t.path(), lease, map[string]any{"holderIdentity": t.self, "acquireTime": now})
}

// checkHolder fails while another pod has the turn.
func (t *turn) checkHolder(ctx context.Context, lease object) error {
	holder := lease.Spec.HolderIdentity
	if holder == "" || holder == t.self {
		return nil
	}
	if lease.Metadata.ResourceVersion != t.seenVersion {
		t.seenVersion = lease.Metadata.ResourceVersion
		t.seenAt = time.Now()
	}
	name, uid, _ := strings.Cut(holder, "/")
	pod, err := t.api.get(ctx, t.api.path("", "pods", name))
	switch {
	case errors.Is(err, errNotFound):
		return nil
	case err != nil:
		return err
	case pod.Metadata.UID != uid || time.Since(t.seenAt) > turnLimit:
		return nil
	}
	return fmt.Errorf("pod %s %w", name, errHasTurn)
}

// yield gives up the turn that take returned.
func (t *turn) yield(ctx context.Context, lease object) error {
	_, err := t.api.patch(ctx, t.path(), lease, map[string]any{"holderIdentity": nil})
	return err
}
