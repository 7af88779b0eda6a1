package restore

// noderpc.Claim: the controller's part in beginning a term (package term).

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/tier"
	"sluice/broker/backend"
	"sluice/broker/peer/noderpc"
	"sluice/internal/retry"
	"sluice/replication/metadata"
)

// imagePause is how often a broker looks for a committed claim in its own metadata.
const imagePause = 2 * time.Millisecond

type claimCall struct {
	Old  string `json:"old"`
	Next string `json:"next"`
}

func (c *claimCall) operation() metadata.Op {
	return metadata.SwapTopicConfig(catalog.Topic, tier.ClaimConfig, c.Old, c.Next)
}

// ClaimSwapper returns a broker's tier.Options.SwapClaim.
func ClaimSwapper(controller backend.Channel, image func() *metadata.Image) func(ctx context.Context, old, next string) error {
	return func(ctx context.Context, old, next string) error {
		payload, _ := json.Marshal(call{Claim: &claimCall{old, next}}) // cannot fail for these types
		_, err := noderpc.Sender(controller.Request).Call(ctx, noderpc.Claim, payload)
		switch {
		case errors.Is(err, kerr.UnsupportedVersion):
			return tier.ErrNoClaims
		case err == nil && old == next:
			return nil
		case err != nil && !errors.Is(err, kerr.InvalidUpdateVersion):
			return err
		}
		return retry.Every(imagePause).Until(ctx, func() bool { return tier.StoredClaim(image()) != old })
	}
}
