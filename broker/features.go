package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/node/feature"
	"sluice/replication/fetcher"
	"sluice/replication/metadata"
	"sluice/replication/transport"
)

// Features returns the feature levels (KIP-584) that this build supports.
func Features() []metadata.Feature { return feature.Served() }

// versionedClient keeps a follower's requests within the finalized metadata.version.
type versionedClient struct {
	fetcher.Client
	image func() *metadata.Image
}

func (c versionedClient) Request(ctx context.Context, to transport.Node, request kmsg.Request) (kmsg.Response, error) {
	feature.LimitVersion(request, c.image().FeatureLevel(metadata.FeatureMetadataVersion))
	return c.Client.Request(ctx, to, request)
}
