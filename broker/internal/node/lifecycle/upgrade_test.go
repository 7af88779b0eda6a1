package lifecycle

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/replication/metadata"
)

// rollingCluster refuses an upgrade until its last node has been replaced, one for each request.
type rollingCluster struct{ oldNodes, upgrades int }

func (c *rollingCluster) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	if c.oldNodes > 0 {
		c.oldNodes--
		return &kmsg.UpdateFeaturesResponse{ErrorCode: kerr.InvalidUpdateVersion.Code}, nil
	}
	c.upgrades++
	return &kmsg.UpdateFeaturesResponse{}, nil
}

func TestFeatureUpgrade_WaitsForEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := &rollingCluster{oldNodes: 3}
		u := &FeatureUpgrade{
			Features: []metadata.Feature{{Name: "group.version", Bootstrap: 1}, {Name: "off.by.default"}},
			Image:    func() *metadata.Image { return &metadata.Image{} }, Controller: cluster, Log: zap.NewNop(),
		}
		if u.Try(t.Context()) {
			t.Fatal("a refused upgrade counts as done")
		}
		if err := u.Run(t.Context()); err != nil || cluster.upgrades != 1 {
			t.Errorf("%d upgrades, %v", cluster.upgrades, err)
		}
	})
}
