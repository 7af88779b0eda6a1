package connect

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/client/quorum"
	"sluice/cmd/sluice/internal/cli/exit"
)

// VoterClient sends requests to the active controller.
type VoterClient struct {
	*Client
	Route kmsg.Requestor // the client itself, or one controller's listener
}

// VotersThrough returns a client whose requests a broker forwards.
func VotersThrough(c *Client) VoterClient { return VoterClient{c, c} }

// Describe reads the quorum.
func (c VoterClient) Describe(ctx context.Context) (quorum.Quorum, error) {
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
func (c VoterClient) Watch(ctx context.Context, enough func(quorum.Quorum, quorum.Lagging) bool) (quorum.Quorum, quorum.Lagging, error) {
	return quorum.Watch(ctx, c.Describe, enough)
}
