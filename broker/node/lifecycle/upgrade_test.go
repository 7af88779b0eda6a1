package lifecycle

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/service"
	"sluice/internal/clock"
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
		frame := service.New(service.Options{Clock: clock.System(), Log: zap.NewNop()})
		frame.Start(service.Service{Step: u.Step})
		time.Sleep(time.Hour)
		frame.Stop(t.Context())
		if cluster.upgrades != 1 {
			t.Errorf("%d upgrades", cluster.upgrades)
		}
	})
}
