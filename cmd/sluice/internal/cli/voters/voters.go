// Package voters connects the commands to the active controller, and words the errors of package
// quorum for them. It has no state.
package voters

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/client"
	"sluice/internal/client/quorum"
)

// The results of a Client.
type (
	Replica = quorum.Replica
	Quorum  = quorum.Quorum
	Lagging = quorum.Lagging
)

// None is quorum.None.
func None(q Quorum, lagging Lagging) bool { return quorum.None(q, lagging) }

// Client sends requests to the active controller.
type Client struct {
	*connect.Client
	Route kmsg.Requestor // the client itself, or one controller's listener
}

// Through returns a client whose requests a broker forwards.
func Through(c *connect.Client) Client { return Client{c, c} }

// Describe reads the quorum.
func (c Client) Describe(ctx context.Context) (Quorum, error) {
	q, err := quorum.Describe(ctx, c.Route)
	if refusal, ok := errors.AsType[*client.Error](err); ok {
		return q, c.Refused(refusal.Attempt, refusal.Err, refusal.Message)
	}
	if errors.Is(err, context.DeadlineExceeded) && c.Unreachable() == "" {
		// The connection works, and a broker holds the request until it finds an active controller.
		return q, exit.With(exit.Unreachable, fmt.Errorf("cannot %s: no active controller responded within %v: %s", quorum.Attempt, c.Timeout(), quorum.NeedsMajority))
	}
	return q, c.Explain(err)
}

// Watch is quorum.Watch through this client.
func (c Client) Watch(ctx context.Context, enough func(Quorum, Lagging) bool) (Quorum, Lagging, error) {
	return quorum.Watch(ctx, c.Describe, enough)
}
